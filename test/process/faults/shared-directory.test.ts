/**
 * Two servers on one directory of a mount without flock, each in a process namespace of its own, as containers on one volume are:
 * one of them serves, and what was acknowledged is there whatever happens to it. Linux only, as root.
 */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { MAIN } from "../test-cluster.ts";
import { atFullScale } from "../../scale.ts";

const WITHOUT_FLOCK = join(import.meta.dir, "without-flock.ts");
const NAMESPACE = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
const hasNamespaces = Bun.which("unshare") !== null && Bun.spawnSync([...NAMESPACE, "true"]).exitCode === 0;
const PORTS = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
const REPLY_MS_MAX = 20_000;

const started: Container[] = [];
afterAll(() => Promise.all(started.map((container) => container.kill())));

/** A server that is process 1 where it lives. */
class Container {
  readonly #child;
  readonly errors: Promise<string>;

  constructor(data: string, workers: number) {
    const node = [process.execPath, "--preload", WITHOUT_FLOCK, MAIN, "node", "--data", data, ...PORTS];
    const command = [...NAMESPACE, ...node, "--workers", String(workers)];
    this.#child = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
    this.errors = new Response(this.#child.stderr).text();
    started.push(this);
  }

  /** Its address, once it serves. */
  async ready(): Promise<string> {
    const { value } = await this.#child.stdout.getReader().read();
    const address = /ready on (\S+)/.exec(new TextDecoder().decode(value))?.[1];
    if (address === undefined) throw new Error(await this.errors);
    return address;
  }

  get exited(): Promise<number> {
    return this.#child.exited;
  }

  signal(signal: NodeJS.Signals): void {
    const children = Bun.spawnSync(["cat", `/proc/${this.#child.pid}/task/${this.#child.pid}/children`]);
    process.kill(Number(children.stdout.toString().trim().split(" ")[0]), signal);
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }
}

function connectTo(address: string): Promise<RespClient> {
  return RespClient.connect({
    targets: parseTargets(address),
    connectTimeoutMs: REPLY_MS_MAX,
    replyTimeoutMs: REPLY_MS_MAX,
    protocol: 2,
    bucket: null,
    onPush: () => undefined,
  });
}

/** Adds elements until the server does not answer any more; returns the keys that it has acknowledged. */
async function writeUntilLost(address: string, prefix: string): Promise<string[]> {
  const client = await connectTo(address);
  const acknowledged: string[] = [];
  try {
    for (let i = 0; ; i++) {
      const key = `${prefix}-${i}`;
      const reply = await client.command("SET", key, "1");
      if (reply.kind === "error") return acknowledged;
      acknowledged.push(key);
    }
  } catch {
    return acknowledged;
  } finally {
    client.close();
  }
}

test.concurrent.if(hasNamespaces).each([...atFullScale(0), 1])(
  "a second container is refused, and takes over from one that is frozen (%p workers)",
  async (workers) => {
    using directory = temporaryDirectory();
    const first = new Container(directory.path, workers);
    const firstAddress = await first.ready();
    const early = writeUntilLost(firstAddress, "first");
    const refused = new Container(directory.path, workers);
    expect(await refused.exited).toBe(1);
    expect(await refused.errors).toContain("DIRECTORY_IN_USE");

    first.signal("SIGSTOP");
    const second = new Container(directory.path, workers);
    const secondAddress = await second.ready();
    first.signal("SIGCONT");
    expect(await first.exited).toBe(1);
    expect(await first.errors).toContain("another process has taken the directory over");
    const acknowledged = await early;
    expect(acknowledged.length).toBeGreaterThan(0);

    const late = writeUntilLost(secondAddress, "second");
    await Bun.sleep(200);
    await second.kill();
    acknowledged.push(...(await late));
    const third = new Container(directory.path, workers);
    const client = await connectTo(await third.ready());
    for (const key of acknowledged)
      expect([key, await client.command("EXISTS", key)]).toEqual([key, { kind: "integer", value: 1n }]);
    client.close();
    await third.kill();
  },
);
