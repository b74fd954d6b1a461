/** A replica overwrites values that it cannot read. Its counts are right when it leads afterwards. */
import { afterEach, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { flipBit } from "../../cli/shard-directory.ts";
import { LONG_CONNECT_TIMEOUTS } from "../../long-timeouts.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

const KEYS = Array.from({ length: 400 }, (_, n) => `k${1000 + n}`);
let cluster: TestCluster | undefined;

afterEach(() => cluster?.stop());

test("a repaired replica counts no entry of a damaged value", async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1, flags: ["--compression", "none"] });
  await cluster.handOver(0);
  await using db = await connect({ nodes: [cluster.targets.split(",")[0]], ...LONG_CONNECT_TIMEOUTS });
  const docs = db.bucket("0");
  await docs.indexes.create("byColor", { fields: { color: "string" } });
  await docs.putMany(KEYS.map((key, n) => [key, { n, color: "red" }]));
  const start = '{"n":200,';
  const tableOfReplica = () =>
    readdirSync(cluster.dataOf(2), { recursive: true, encoding: "utf8" })
      .map((name) => join(cluster.dataOf(2), name))
      .find((file) => file.endsWith(".sst") && readFileSync(file).includes(start));
  await cluster.caughtUp(0);
  const replica = await cluster.client([2]);
  await replica.command("FLUSH");
  replica.close();
  await cluster.kill(2);
  flipBit(tableOfReplica(), readFileSync(tableOfReplica()).indexOf(start));
  await docs.putMany(KEYS.slice(0, 200).map((key) => [key, { color: "blue" }]));
  await Promise.all(KEYS.slice(200).map((key) => docs.delete(key)));
  await cluster.restart(2);
  await cluster.caughtUp(0);
  await cluster.handOver(2);
  await until(async () => (await docs.indexes.verify("byColor")).ok);
  const counts = await Promise.all(["red", "blue"].map((color) => docs.find({ where: { color } }).count()));
  expect(counts).toEqual([0, 200]);
});
