/** Waiting is free. The typed client runs on simulated nodes here, so that it can wait for long. */
import { expect, spyOn, test } from "bun:test";
import { BinarySession } from "../../../src/server/binary/binary-session.ts";
import { ReadRequests } from "../../../src/shard/reads/read-requests.ts";
import { countProposals } from "../../cluster/proposal-count.ts";
import { SimulatedClients } from "../../costs/simulated-clients.ts";
import { PLACES, SetUpCluster } from "../../server/resp/set-ups.ts";

const LEASE_MS = 1000;
/** In this time a follower repeats its call to the leader, and the leader looks for unused queues twice. */
const IDLE_MS = 25_000;

test.each(PLACES)("an idle worker at %s causes no write, read or request, and starts a new job", async (place) => {
  const cluster = new SetUpCluster({});
  using clients = new SimulatedClients(cluster);
  const sleep = (ms: number) => clients.finish(new Promise((resolve) => setTimeout(resolve, ms)));
  const db = await clients.finish(clients.connect(cluster.nodeAt(place)));
  const queue = db.queue("mail", { leaseMs: LEASE_MS });
  const ran = [];
  queue.work(({ value }) => ran.push(value));
  await clients.finish(Promise.all([queue.add("first"), queue.add("tomorrow", { delayMs: 86_400_000 })]));
  // The leader looks once more when the first lease would have ended.
  await sleep(3 * LEASE_MS);
  expect(ran).toEqual(["first"]);

  using proposals = countProposals();
  using reads = spyOn(ReadRequests.prototype, "take");
  using requests = spyOn(BinarySession.prototype, "handle");
  const costs = () => ({
    writes: proposals.count,
    reads: reads.mock.calls.map(([{ type, read }]) => read?.type ?? type),
    // Every connection sends pings, with or without a worker.
    requests: requests.mock.calls.map(([, { type }]) => type).filter((type) => type !== "ping"),
  });
  await sleep(IDLE_MS);
  expect(costs()).toEqual({ writes: 0, reads: [], requests: [] });

  await clients.finish(queue.add("second"));
  await sleep(50);
  expect(ran).toEqual(["first", "second"]);
  expect(costs()).toMatchObject({ writes: 3, reads: expect.arrayContaining(["scan"]) });
  expect(costs().requests).toContain("workJobs");
  await clients.finish(db.close());
});
