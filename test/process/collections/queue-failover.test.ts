/** A short form of bench/cluster/job-queue-faults.ts. */
import { expect, test } from "bun:test";
import { TestCluster } from "../test-cluster.ts";
import { runCampaign } from "./queue-campaign.ts";

test("BullMQ completes every job whose add was answered, although the leader is killed", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: ["--election-ms", "600"] });
  try {
    const { missing } = await runCampaign(cluster, { jobCount: 200, killCount: 1, concurrency: 6, stalledMs: 1_000 });
    expect(missing).toEqual([]);
  } finally {
    await cluster.stop();
  }
});
