/** The typed client on three simulated nodes, so that a test can let much time pass and set the clocks. */
import { NodeQueues } from "../../../src/modules/queues/node.ts";
import { SimulatedClients } from "../../costs/simulated-clients.ts";
import { type PLACES, SetUpCluster } from "../../server/resp/set-ups.ts";

export const QUIET = { onError: () => undefined };

export const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs `work` in simulated time, with a client of the leader or of a follower. */
export async function simulated(work, place: (typeof PLACES)[number] = "a leader"): Promise<void> {
  const cluster = new SetUpCluster({});
  using clients = new SimulatedClients(cluster);
  const node = cluster.nodeAt(place);
  const db = await clients.finish(clients.connect(node));
  const wallMs = () => cluster.nodes[node].coordinator.partOf(NodeQueues).presentTime.wallMs;
  const setClocks = (time: string): void => {
    const stepMs = Date.parse(time) - wallMs();
    for (const one of cluster.running) one.jumpClock(stepMs);
  };
  await clients.finish(work({ db, wallMs, setClocks }));
}
