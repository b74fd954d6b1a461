/** The directory in which a suite installs, builds and runs its foreign clients. */
import { existsSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { cleanedUp, scratchDirectory } from "../../bench/support/processes.ts";

export interface Client {
  readonly name: string;
  readonly child: Bun.Subprocess;
  /** The lines that the client has printed. A suite removes those that it has judged. */
  readonly lines: string[];
}

export class Workspace implements Disposable {
  readonly path: string;
  readonly python: string;
  readonly #owned = new DisposableStack();

  /** A directory that is named stays, with its installed libraries, for the next run. */
  constructor(kept: string | undefined) {
    this.path = kept === undefined ? this.#owned.use(scratchDirectory()).path : resolve(kept);
    this.python = this.file("venv/bin/python");
    mkdirSync(this.path, { recursive: true });
  }

  file(name: string): string {
    return join(this.path, name);
  }

  /** Runs a program to its end, and throws if it fails. `go install` puts its programs here, and on the path. */
  async run(...command: string[]): Promise<void> {
    const go = { GOBIN: this.path, GOFLAGS: "-mod=mod", CGO_ENABLED: "0" };
    const env = { ...process.env, ...go, PATH: `${this.path}:${process.env.PATH}` };
    const child = Bun.spawn(command, { cwd: this.path, env, stdout: "inherit", stderr: "inherit" });
    using _ = cleanedUp(() => child.kill());
    const code = await child.exited;
    if (code !== 0) throw new Error(`${command.slice(0, 3).join(" ")} ended with ${code}`);
  }

  async installPython(...packages: string[]): Promise<void> {
    if (!existsSync(this.python)) await this.run("python3", "-m", "venv", "venv");
    await this.run(this.python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", ...packages);
  }

  /** Starts each command with the ports as its last arguments. The clients run until they are disposed of. */
  startClients(commands: Record<string, string[]>, ports: readonly number[]): Client[] & Disposable {
    const running = this.#owned.use(new DisposableStack());
    const clients = Object.entries(commands).map(([name, command]) => {
      const child = Bun.spawn([...command, ...ports.map(String)], { cwd: this.path, stdout: "pipe", stderr: "ignore" });
      running.use(cleanedUp(() => child.kill("SIGKILL")));
      const lines: string[] = [];
      createInterface({ input: Readable.fromWeb(child.stdout) }).on("line", (line) => lines.push(line));
      return { name, child, lines };
    });
    return Object.assign(clients, { [Symbol.dispose]: () => running.dispose() });
  }

  [Symbol.dispose](): void {
    this.#owned.dispose();
  }
}
