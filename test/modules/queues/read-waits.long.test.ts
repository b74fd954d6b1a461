/** The waits of a queue's reads, on three simulated nodes. */
import { expect, test } from "bun:test";
import { SimulatedClients } from "../../costs/simulated-clients.ts";
import { SteadyCluster } from "../../costs/steady-cluster.ts";
import { SET_UPS } from "../../server/resp/set-ups.ts";
import { SYNC_MS } from "../../server/resp/simulated-ports.ts";

test("scans and counts of jobs do not wait for the sync of another client's write", async () => {
  const cluster = new SteadyCluster(SET_UPS.plain);
  using clients = new SimulatedClients(cluster);
  const connect = () => clients.finish(clients.connect(cluster.nodeAt("a leader")));
  const bucket = (await connect()).bucket("0");
  const queue = (await connect()).queue("mail");
  await clients.finish(Promise.all([bucket.put("k", 1), queue.add(1)]));
  for (const read of [() => queue.counts(), () => queue.list("failed").next()]) {
    const startMs = cluster.scheduler.nowMs;
    const writing = bucket.put("k", 2);
    // The second read arrives after the write.
    await clients.finish(read().then(read));
    expect(cluster.scheduler.nowMs - startMs).toBeLessThan(SYNC_MS);
    await clients.finish(writing);
  }
});
