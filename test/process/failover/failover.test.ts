/** A short form of bench/cluster/failover.ts, with RESP, REST and gRPC clients. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { TestCluster } from "../test-cluster.ts";
import { createBuckets, playRound } from "./fault-round.ts";

test("clients of surviving nodes get only true replies while a leader is lost", async () => {
  const flags = ["--election-ms", "500", "--request-timeout-ms", "600000"];
  const cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, linked: true, flags });
  try {
    await createBuckets(cluster);
    const random = new Random(1);
    for (const fault of ["kill", "partition"] as const) {
      const { problems, answeredCount } = await playRound(cluster, fault, random);
      expect({ fault, problems }).toEqual({ fault, problems: [] });
      expect(answeredCount).toBeGreaterThan(0);
    }
  } finally {
    await cluster.stop();
  }
}, 180_000);
