/** What `tune` does with the best number of shards of a running database. The trials have fixed rates. */
import { expect, spyOn, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as machine from "../../../src/cli/tune/machine.ts";
import * as trial from "../../../src/cli/tune/trial.ts";
import { cli, serve } from "../import/served-database.ts";
import { temporaryDirectory } from "../run-main.ts";

test("it prints the command, grows with --apply, and never tries fewer shards", async () => {
  using directory = temporaryDirectory();
  const [file, path] = [join(directory.path, "node.toml"), join(directory.path, "data")];
  await using server = await serve({ path });
  writeFileSync(file, `data = ${JSON.stringify(path)}\ncores = 4\nclient = "${server.address}"\n`);
  using _ = spyOn(machine, "describeMachine").mockResolvedValue("");
  using trials = spyOn(trial, "runTrial").mockImplementation(async (_, { shards }) => ({
    rate: shards === 2 ? 200 : 100,
    p99Micros: 1,
  }));
  using log = spyOn(console, "log").mockImplementation(() => {});
  const tune = async (...more: string[]) => {
    const { code } = await cli("tune", "--config", file, "--only", "shards", ...more);
    return [code, (await server.database.growth.status()).shardCount];
  };
  expect(await tune("--apply", "--dry-run")).toEqual([2, 1]);
  expect(await tune()).toEqual([0, 1]);
  expect(log.mock.calls.join()).toContain("cluster shards 2");
  // The settings name the database. A variable may be left from work on another one.
  await using other = await serve({ path: ":memory:", shards: 1 });
  process.env["ENVELOPEDB_TARGET"] = other.address;
  const applied = await tune("--apply").finally(() => delete process.env["ENVELOPEDB_TARGET"]);
  expect([applied, (await other.database.growth.status()).shardCount]).toEqual([[0, 2], 1]);
  expect(readFileSync(file, "utf8")).not.toMatch(/^shards/m);
  trials.mockClear();
  expect(await tune("--apply")).toEqual([0, 2]);
  expect(new Set(trials.mock.calls.map(([, { shards }]) => shards))).toEqual(new Set([2, 4]));
});
