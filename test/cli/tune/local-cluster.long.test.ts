/** `node cluster` starts a local cluster, and `tune` knows it. The trials are faked, so that more shards win. */
import { expect, spyOn, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as trial from "../../../src/cli/tune/trial.ts";
import { commandOf } from "../../program.ts";
import { MAIN } from "../../process/test-cluster.ts";
import { until } from "../../until.ts";
import { follow, freeBasePort } from "../cluster/followed-cluster.ts";
import { cli } from "../import/served-database.ts";
import { temporaryDirectory } from "../run-main.ts";

/** Runs the words as a shell reads them. */
function start(words) {
  const child = Bun.spawn(["sh", "-c", `exec "$@" ${words}`, "sh", ...commandOf(MAIN)], { stderr: "inherit" });
  const stop = () => {
    child.kill();
    return child.exited;
  };
  return { exited: child.exited, until: follow(child.stdout).until, stop, [Symbol.asyncDispose]: stop };
}

test("tune starts from the shards of a local cluster, and its commands work as printed", async () => {
  using directory = temporaryDirectory();
  const data = join(directory.path, "data");
  const config = join(directory.path, "my settings.toml");
  writeFileSync(config, `cores = 8\ndata = ${JSON.stringify(data)}\n`);
  const base = await freeBasePort();
  await using cluster = start(`node cluster --nodes 2 --base-port ${base} --data '${data}'`);
  await cluster.until(new RegExp(`:${base + 1}`));
  await until(() => readFileSync(join(data, "n1/node.meta"), "latin1").includes(`:${base + 100}`));

  using trials = spyOn(trial, "runTrial").mockImplementation(async (_, { shards }) => ({
    rate: shards === 2 ? 200 : 100,
    p99Micros: 1,
  }));
  using log = spyOn(console, "log").mockImplementation(() => {});
  expect(await cli("tune", "--config", config, "--only", "shards,workers")).toMatchObject({ code: 0 });
  const out = log.mock.calls.join("\n");
  expect(out).toContain("shards, now 1");
  expect(trials.mock.calls.map(([, { workers }]) => workers)).not.toContain(0);

  const [grow, restart] = [...out.matchAll(/bun run (.*)/g)].map(([, words]) => words);
  await using growth = start(grow);
  expect(await growth.exited).toBe(0);
  await cluster.stop();
  await using restarted = start(restart);
  await restarted.until(new RegExp(`:${base + 1}`));
  await restarted.until(/2 shards/);
});
