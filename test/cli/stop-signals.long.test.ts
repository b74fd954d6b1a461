/** One request to stop may reach a process several times; a second request ends it at once. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "./run-main.ts";

const ROOT = join(import.meta.dir, "../..");
const COMMAND = join(import.meta.dir, "patient-command.ts");
const SAME_REQUEST_MS = 1_000;
const GROUP_ROUNDS = 4;

/** Reads on until the text has come. */
async function until(
  reader: { read(): Promise<{ done: boolean; value?: Uint8Array | undefined }> },
  text: string,
): Promise<void> {
  for (let seen = ""; !seen.includes(text); ) {
    const { done, value } = await reader.read();
    if (done) throw new Error(`ended without "${text}": ${seen}`);
    seen += new TextDecoder().decode(value);
  }
}

test("signals that come together are one request, a later one ends the process at once", async () => {
  const child = Bun.spawn([process.execPath, COMMAND], { stdout: "pipe", stderr: "inherit" });
  const output = child.stdout.getReader();
  await until(output, "started\n");
  child.kill("SIGINT");
  await until(output, "stopping: SIGINT\n");
  const stoppingSince = performance.now();
  child.kill("SIGINT");
  child.kill("SIGTERM");
  await Bun.sleep(SAME_REQUEST_MS / 4);
  expect(child.exitCode).toBeNull();
  await Bun.sleep(stoppingSince + 1.5 * SAME_REQUEST_MS - performance.now());
  expect(child.exitCode).toBeNull();
  child.kill("SIGTERM");
  expect(await child.exited).toBe(128 + 15);
});

test("`bun run node` stops in order when its whole process group is signalled", async () => {
  for (let round = 0; round < GROUP_ROUNDS; round++) {
    using directory = temporaryDirectory();
    const ports = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
    const command = [process.execPath, "run", "node", "--data", join(directory.path, "data"), ...ports];
    const errors = join(directory.path, "errors");
    const child = Bun.spawn(command, { cwd: ROOT, stdout: "pipe", stderr: Bun.file(errors), detached: true });
    await until(child.stdout.getReader(), "ready on");
    process.kill(-child.pid, "SIGTERM");
    await child.exited;
    while (!readFileSync(errors, "utf8").includes('"msg":"stopped"')) {
      // The wrapper may end before the node; a node that was stopped hard never writes that line.
      if (!isGroupAlive(child.pid)) break;
      await Bun.sleep(20);
    }
    expect(readFileSync(errors, "utf8")).toContain('"msg":"stopped"');
  }
});

function isGroupAlive(group: number): boolean {
  try {
    process.kill(-group, 0);
    return true;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw cause;
  }
}
