/** A node whose own promise is broken ends: it must not serve on after a failed assertion. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { MAIN } from "../test-cluster.ts";

const PLANTED_DEFECT = join(import.meta.dir, "planted-defect.ts");
const END_MS_MAX = 15_000;
const PORTS = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];

test.each(["timer", "promise"])("a node ends with exit code 1 when an assertion fails in a %s", async (place) => {
  using directory = temporaryDirectory();
  const command = [process.execPath, "--preload", PLANTED_DEFECT, MAIN, "node", "--data", directory.path, ...PORTS];
  const env = { ...process.env, EDB_TEST_DEFECT: place };
  const node = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "pipe", env });
  const errors = new Response(node.stderr).text();
  const output = node.stdout.getReader();
  const { value } = await output.read();
  expect(new TextDecoder().decode(value)).toContain("ready on");
  node.kill("SIGUSR2");
  const tooLong = setTimeout(() => node.kill("SIGKILL"), END_MS_MAX);
  expect(await node.exited).toBe(1);
  clearTimeout(tooLong);
  expect(await errors).toContain("AssertionError: planted defect");
});
