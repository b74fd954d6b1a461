/** During a rolling upgrade, the totals of the previous release work with either client and either node. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { MAIN } from "../../program.ts";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../old-build.ts";
import { TestCluster } from "../test-cluster.ts";

const ROWS = [
  ["a", { kind: "x", n: 0.1 }],
  ["b", { kind: "x", n: 0.2 }],
  ["c", { kind: "y", n: 6 }],
];
const WANTED = {
  count: 3,
  countBy: { x: 2, y: 1 },
  sum: 6.3,
  min: 0.1,
  max: { x: 0.2, y: 6 },
  average: { x: 0.15, y: 6 },
};
const NEW_CALLS = [
  (query) => query.totals({ all: { count: true }, sum: { sum: "n" } }),
  (query) => query.countBy("kind", { top: 1 }),
  (query) => query.sum("n", { by: { field: "n", ranges: [1] } }),
];

async function totalsOf(bucket): Promise<object> {
  const query = bucket.find({ scan: true });
  const [sum, count, countBy, min, max, average] = await Promise.all([
    query.sum("n"),
    query.count(),
    query.countBy("kind"),
    query.min("n"),
    query.max("n", { by: "kind" }),
    query.average("n", { by: "kind" }),
  ]);
  return JSON.parse(JSON.stringify({ count, countBy, sum, min, max, average }));
}

test.skipIf(!isInHistory(PREVIOUS_RELEASE))("earlier totals work, and new ones name the cause", async () => {
  using build = unpackBuild(PREVIOUS_RELEASE);
  const previous = await import(join(build.main, "../client.ts"));
  const cluster = await TestCluster.start({ nodes: 2, founders: 1, shards: 1, workers: 0, program: build.main });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.restart(1, MAIN);
  const at = (node: number) => ({ nodes: [`127.0.0.1:${cluster.clientPorts[node]}`], timeoutMs: 60_000 });
  // A client sends its queries to the leader.
  for (const [leader, cause] of [/the node runs 0\.11\.0/, /upgrade/].entries()) {
    await cluster.handOver(leader);
    await using db = await connect(at(leader));
    await using oldDb = await previous.connect(at(leader));
    await db.bucket("0").putMany(ROWS);
    for (const one of [db, oldDb]) {
      expect(await totalsOf(one.bucket("0"))).toEqual(WANTED);
      expect(await one.transaction((tx) => totalsOf(tx.bucket("0")))).toEqual(WANTED);
    }
    for (const call of NEW_CALLS) {
      await expect(call(db.bucket("0").find({ scan: true }))).rejects.toThrow(cause);
      await expect(db.transaction((tx) => call(tx.bucket("0").find({ scan: true })))).rejects.toThrow(cause);
    }
  }
});
