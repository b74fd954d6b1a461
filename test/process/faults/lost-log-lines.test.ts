/** Whatever becomes of its log lines, a node serves, and it stops in order. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { until } from "../../until.ts";
import { PROGRAM } from "../../program.ts";

const PORTS = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
/** More than a pipe holds. */
const LINE_COUNT = 3_000;

/** Where standard error of a node goes, as bash says it. */
const PLACES = {
  "a full disk": "2>/dev/full",
  "a closed pipe": "2> >(exec true)",
  "a pipe that nobody reads": "2> >(exec sleep 30)",
};

test.concurrent.each(Object.entries(PLACES))("a node whose log goes to %s serves", async (_, redirection) => {
  using directory = temporaryDirectory();
  const command = [...PROGRAM, "node", "--data", directory.path, "--log-level", "debug", ...PORTS];
  const node = Bun.spawn(["bash", "-c", `exec "$@" ${redirection}`, "bash", ...command], { stdout: "pipe" });
  const { value } = await node.stdout.getReader().read();
  const address = /ready on (\S+)/.exec(new TextDecoder().decode(value))?.[1] ?? "";
  const client = await RespClient.connect({
    targets: parseTargets(address),
    connectTimeoutMs: 5_000,
    replyTimeoutMs: 10_000,
    protocol: 2,
    bucket: null,
    onPush: () => undefined,
  });
  for (let i = 0; i < 10; i++)
    expect(await client.command("INCR", "k")).toEqual({ kind: "integer", value: BigInt(i + 1) });
  client.close();
  node.kill("SIGTERM");
  expect(await node.exited).toBe(0);
});

test("a process that logs more than anybody reads is not held up, and says afterwards what was lost", async () => {
  using directory = temporaryDirectory();
  const log = join(import.meta.dir, "../../../src/env/pino-log.ts");
  const script = `
    const { pinoLog } = require(${JSON.stringify(log)});
    const out = pinoLog("info", {});
    for (let i = 0; i < ${LINE_COUNT}; i++) out.info("x".repeat(1_000), { i });
    process.stdout.write("logged\\n");
    setInterval(() => out.info("later"), 100);`;
  const errors = join(directory.path, "errors");
  const lateReader = `exec "$@" 2> >(for _ in {1..600}; do [ -e ${errors} ] && break; sleep 0.1; done; exec cat >${errors})`;
  const command = ["bash", "-c", lateReader, "bash", process.execPath, "-e", script];
  const child = Bun.spawn(command, { stdout: "pipe" });
  const { value } = await child.stdout.getReader().read();
  expect(new TextDecoder().decode(value)).toBe("logged\n");
  // The reader begins when its file exists.
  await Bun.write(errors, "");
  await until(() => readFileSync(errors, "utf8").includes("log lines were lost"));
  child.kill("SIGKILL");
  const lines = readFileSync(errors, "utf8").split("\n").slice(0, -1);
  const entries = lines.map((line): Record<string, unknown> => JSON.parse(line));
  const lossAt = entries.findIndex(({ msg }) => msg === "log lines were lost");
  const seen = entries.slice(0, lossAt).filter(({ i }) => i !== undefined);
  expect(seen.map(({ i }) => i)).toEqual(Array.from({ length: seen.length }, (_, i) => i));
  expect(entries[lossAt]?.["lineCount"]).toBeGreaterThanOrEqual(LINE_COUNT - seen.length);
});
