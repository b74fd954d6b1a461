/** Groups and the first shard of a bucket on real nodes: unique indexes, restores, `ifAbsent`, `doctor` and `bench`. */
import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { runMain } from "../../cli/run-main.ts";
import { PROGRAM } from "../../program.ts";
import { until } from "../../until.ts";
import { type ClusterShape, TestCluster, TWELVE_CORES } from "../test-cluster.ts";

const FOUR_SHARDS = { nodes: 1, shards: 4, workers: 0 };
const GROUP = { a: {}, b: { quotaKeys: 9 }, c: {}, ledger: { integrity: "ledger" }, queues: { queues: true } };

const clusters: TestCluster[] = [];
afterEach(() => Promise.all(clusters.splice(0).map((cluster) => cluster.stop())));

async function start(shape: ClusterShape) {
  const cluster = await TestCluster.start(shape);
  clusters.push(cluster);
  const db = await connect({ nodes: [cluster.targets] });
  return {
    db,
    targets: cluster.targets,
    directory: join(cluster.dataOf(0), "..", "backups"),
    tool: (...words: string[]) => runMain([...words, "--target", cluster.targets]),
    list: async () => Object.fromEntries((await db.buckets.list()).map((one) => [one.name, one])),
    [Symbol.asyncDispose]: () => db.close(),
  };
}

test("a unique index keeps a bucket with keys in shard 0, and a restore keeps the widths", async () => {
  await using source = await start(TWELVE_CORES);
  await using target = await start(TWELVE_CORES);
  const { db } = source;
  for (const name of ["plain", "unique", "moved"]) await db.buckets.create(name);
  await db.buckets.create("asked", { placement: "spread" });
  await db.buckets.move("moved", "spread");
  await db.bucket("unique").put("ann", { a: 1, b: 1, c: 1 });
  await Promise.all(
    [..."abc"].map((field) =>
      db.bucket("unique").indexes.create(field, { fields: { [field]: "number" }, unique: true }),
    ),
  );
  expect(await source.tool("backup", source.directory)).toMatchObject({ code: 0 });
  expect(await target.tool("restore", source.directory)).toMatchObject({ code: 0 });
  for (const { list } of [source, target]) {
    const buckets = await list();
    expect(buckets).toMatchObject({
      plain: { width: 1 },
      unique: { placement: "single", shard: 0 },
      moved: { width: 4 },
      asked: { width: 4 },
    });
    expect(buckets.plain.placement).toBeUndefined();
  }
});

test("doctor reports a group that moves have separated, and a restore brings it together", async () => {
  await using source = await start(FOUR_SHARDS);
  await using target = await start(TWELVE_CORES);
  const { db, tool, directory } = source;
  for (const [name, settings] of Object.entries(GROUP)) await db.buckets.create(name, { ...settings, group: "shop" });
  const printed = async (): Promise<string> => JSON.stringify(await tool("doctor"));
  expect(await printed()).not.toContain("lies apart");
  await db.buckets.move("a", { shard: 0 });
  await db.buckets.move("c", "spread");
  expect(await printed()).toMatch(
    /group shop lies apart: 'a' in shard 0; 'b', 'ledger', 'queues' in shard 3; 'c' in several.*SHARD 3/,
  );
  expect(await tool("backup", directory)).toMatchObject({ code: 0 });
  for (const { tool, list } of [source, target]) {
    expect(await tool("restore", directory, "--replace", "--force")).toMatchObject({ code: 0 });
    const buckets = await list();
    for (const name of Object.keys(GROUP))
      expect(buckets[name]).toMatchObject({ group: "shop", placement: "single", shard: buckets.a.shard });
  }
});

test("bench spreads its scratch bucket", async () => {
  await using node = await start(TWELVE_CORES);
  expect(await node.tool("bench", "--scratch", "--ops", "200", "--keys", "100")).toMatchObject({ code: 0 });
  const flags = ["--target", node.targets, "--scratch", "--seconds", "600", "--keys", "100", "--clients", "1"];
  await using _bench = Bun.spawn([...PROGRAM, "bench", ...flags], { stdout: "ignore", stderr: "ignore" });
  const scratch = await until(async () => (await node.db.buckets.list()).find(({ name }) => name.startsWith("bench-")));
  expect(scratch.width).toBe(4);
});

test("no advice separates a group, or names a move that is refused", async () => {
  await using node = await start(FOUR_SHARDS);
  const { db } = node;
  const printed = async (): Promise<string> => JSON.stringify(await node.tool("doctor"));
  await expect(db.buckets.create("a", { group: false })).rejects.toThrow("group is a name");
  for (const name of ["old", "new"]) await db.buckets.create(name, { group: "shop" });
  const { left } = await db.growth.plan(5);
  expect(left.filter(({ reason }) => reason.includes("group shop")).map(({ move }) => move)).toEqual([null, null]);
  await db.buckets.move("old", { shard: 0 });
  expect(await printed()).toContain("BUCKET MOVE new SHARD 0");
  await db.buckets.drop("new");
  for (const shard of [1, 2]) {
    await db.buckets.create(`ledger${shard}`, { group: "shop", integrity: "ledger" });
    await db.buckets.move("old", { shard });
  }
  await db.buckets.drop("old");
  expect(await printed()).toContain("only a restore");
});
