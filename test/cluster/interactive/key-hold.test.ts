import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";

test("a hold reports that it has its locks, so that a contended script keeps them", () => {
  const cluster = new SimulatedCluster(1, { shardCount: 1, hasModules: false });
  const hold = cluster.nodes.n1.coordinator.interactive.hold([{ bucket: "0", key: utf8("k"), isExclusive: true }], 50);
  for (const isCommitting of [false, true])
    expect(cluster.call("n1", (_, done) => hold.take(isCommitting, done))).toBe(true);
});
