/** After real damage the stored value decides every hit, and a count believes only entries that cannot be stale. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { serve } from "../../cli/import/served-database.ts";
import { runMain, temporaryDirectory } from "../../cli/run-main.ts";
import { flipBit } from "../../cli/shard-directory.ts";
import { until } from "../../until.ts";
import { counted } from "./counted-steps.ts";

const KEYS = Array.from({ length: 400 }, (_, n) => `k${1000 + n}`);
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

const opened = (path: string) => serve({ path, shards: 2, compression: "none", log: SILENT });

function filesOf(path: string, ending: string): string[] {
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(ending)).map((name) => join(path, name));
}

/** All documents are red. The damage lies `offset` bytes behind the start of the value with this number. */
async function writeAndDamage(path: string, settings: object, number: number, offset: number): Promise<void> {
  {
    await using server = await opened(path);
    await server.database.buckets.create("docs", { placement: "single", ...settings });
    const docs = server.database.bucket("docs");
    await docs.indexes.create("byColor", { fields: { color: "string" } });
    await docs.putMany(KEYS.map((key, n) => [key, { n, color: "red" }]));
    expect(await counted(() => docs.find({ where: { color: "red" } }).count())).toMatchObject({ lookUpCount: 0 });
    await server.ask("FLUSH");
  }
  const start = `{"n":${number},`;
  const table = filesOf(path, ".sst").find((file) => readFileSync(file).includes(start));
  flipBit(table, readFileSync(table).indexOf(start) + offset);
}

/** Every way to query finds the blue documents, and no red one. Returns the documents that a count looks up. */
async function expectBlue(server, blueKeys: readonly string[]): Promise<number> {
  await using client = await connect({ nodes: [server.address] });
  for (const docs of [server.database.bucket("docs"), client.bucket("docs")]) {
    for (const [color, keys] of Object.entries({ red: [], blue: blueKeys })) {
      expect(await docs.find({ where: { color } }).count()).toBe(keys.length);
      for (const keysOnly of [false, true]) {
        const { entries } = await docs.find({ where: { color }, keysOnly, limit: 1000 });
        expect(entries.map(({ key }) => key)).toEqual(keys);
      }
    }
    expect([...(await docs.find({}).countBy("color"))]).toEqual([["blue", blueKeys.length]]);
  }
  const docs = client.bucket("docs");
  return (await counted(() => docs.find({ where: { color: "blue" } }).count())).lookUpCount;
}

async function paintBlue(server, keys: readonly string[]): Promise<void> {
  await server.database.bucket("docs").putMany(keys.map((key) => [key, { color: "blue" }]));
}

test.each(["overwritten", "deleted"])("the entries of damaged values that were %s never count", async (way) => {
  using directory = temporaryDirectory();
  const [path, salvaged, backup] = ["data", "salvaged", "backup"].map((name) => join(directory.path, name));
  await writeAndDamage(path, {}, 200, 2);
  const blueKeys = way === "deleted" ? KEYS.slice(0, 5) : KEYS;
  {
    await using server = await opened(path);
    const docs = server.database.bucket("docs");
    await expect(docs.get(KEYS[200])).rejects.toMatchObject({ code: "CORRUPTION" });
    await paintBlue(server, blueKeys);
    await Promise.all(KEYS.slice(blueKeys.length).map((key) => docs.delete(key)));
    expect(await expectBlue(server, blueKeys)).toBe(blueKeys.length);
    await until(() => filesOf(path, ".quarantine").length === 0);
    expect((await docs.indexes.verify("byColor")).stale).toBeGreaterThan(0);
    await server.ask("FLUSH");
    await server.ask("MERGE");
  }
  expect((await runMain(["verify", path])).out).toContain("are stale");
  await runMain(["salvage", path, salvaged]);
  {
    await using server = await opened(salvaged);
    await expectBlue(server, blueKeys);
  }
  await using server = await opened(path);
  expect(await expectBlue(server, blueKeys)).toBe(blueKeys.length);

  expect(await server.cli("backup", backup)).toMatchObject({ code: 0 });
  await using restored = await opened(join(directory.path, "restored"));
  expect(await restored.cli("restore", backup)).toMatchObject({ code: 0 });
  expect(await expectBlue(restored, blueKeys)).toBe(0);

  await server.database.buckets.move("docs", "spread");
  expect(await expectBlue(server, blueKeys)).toBe(0);
});

test("entries follow the writes of a bucket whose feed of changes is damaged", async () => {
  using directory = temporaryDirectory();
  // The head of the feed follows the last value.
  await writeAndDamage(directory.path, { changes: "1h" }, KEYS.length - 1, 60);
  await using server = await opened(directory.path);
  await paintBlue(server, KEYS);
  await expectBlue(server, KEYS);
});
