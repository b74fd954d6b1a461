/** One fault of a leader on a real cluster, with clients at all nodes, and the check of all that they were told. */
import type { Random } from "../../../src/core/random.ts";
import { until } from "../../server/http/served.ts";
import { NODE_FAULTS, type NodeFault } from "../faults/node-faults.ts";
import type { TestCluster } from "../test-cluster.ts";
import { BucketLoad, type Fate } from "./bucket-load.ts";
import type { Problem } from "./history.ts";
import { longest, NO_PAUSE, type Pause } from "./pipelined-connection.ts";

/** Scripts and transactions take other paths in a bucket that lies in one shard. */
const PLACEMENTS = ["spread", "single"];
const HURRY_MS = 30;
/** Longer than an election with the default settings, and well under the default `requestTimeoutMs`. */
const OUTAGE_MS = 1_200;
const REPLY_MS_MAX = 30_000;

interface Fault extends NodeFault {
  readonly fate: Fate;
  /** The time between its beginning and its end. Without one, it lasts until the other nodes answer again. */
  readonly lastsMs?: number;
  /** The next node is cut off from the leader, so the pause of its clients does not count either. */
  readonly hitsNext?: boolean;
}

export const FAULTS = {
  kill: { ...NODE_FAULTS.kill, fate: "killed" },
  /** SIGTERM, and a new start. */
  restart: { begin: stopInOrder, end: (cluster, victim) => cluster.restart(victim), fate: "stopped" },
  pause: outage(NODE_FAULTS.stop),
  partition: outage(NODE_FAULTS.partition),
  hold: outage(NODE_FAULTS.hold),
  mute: outage(NODE_FAULTS.mute),
  deaf: outage(NODE_FAULTS.deaf),
  bridge: { ...outage(NODE_FAULTS.bridge), hitsNext: true },
  /** The connections break, and can be made again before an election begins. */
  reset: { ...outage(NODE_FAULTS.partition), lastsMs: 10 },
  /** It shows the pauses that the load and the machine cause. */
  none: outage({ begin: async () => undefined, end: async () => undefined }),
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

export interface RoundResult {
  readonly victim: number;
  readonly answeredCount: number;
  /** The longest time without a reply for a writer of an unaffected node, during the fault and after its end. */
  readonly pause: Pause;
  readonly pauseAfter: Pause;
  /** The longest wait of a script on a contended key in the whole round. Such a script is repeated after conflicts. */
  readonly contendedMs: number;
  readonly problems: readonly Problem[];
}

/** Once for a cluster, before its first round. */
export async function createBuckets(cluster: TestCluster): Promise<void> {
  await untilWhole(cluster);
  for (const node of cluster.nodes) {
    using client = await cluster.client([node]);
    for (const name of PLACEMENTS) {
      await until(async () => {
        if (node === 0) await client.command("BUCKET", "CREATE", name, "PLACEMENT", name);
        return (await client.command("USE", name)).kind !== "error";
      });
    }
  }
}

export async function playRound(cluster: TestCluster, name: FaultName, random: Random): Promise<RoundResult> {
  const fault: Fault = FAULTS[name];
  const { nodes } = cluster;
  const victim = await cluster.leader(random.u32() % cluster.shardCount);
  const hit = fault.hitsNext === true ? [victim, (victim + 1) % nodes.length] : [victim];
  const unaffected = nodes.filter((node) => !hit.includes(node));
  const fates = nodes.map((node) => (node === victim ? fault.fate : "survives"));
  const keyPrefix = `${random.u32().toString(36)}:`;
  const loads = await Promise.all(
    PLACEMENTS.map((bucket) => {
      return BucketLoad.start(cluster, { bucket, keyPrefix: `${bucket}:${keyPrefix}`, seed: random.u32(), fates });
    }),
  );
  const progress = async (): Promise<void> => {
    const checks = loads.map((load) => load.progressOf(unaffected));
    const deadlineMs = performance.now() + REPLY_MS_MAX;
    while (!checks.every((check) => check()) && performance.now() < deadlineMs) await Bun.sleep(10);
  };
  const takePause = (role: "writer" | "contender" = "writer"): Pause =>
    longest(loads.map((load) => load.takePause(unaffected, role)));
  const pauses = { pause: NO_PAUSE, pauseAfter: NO_PAUSE };
  try {
    await progress();
    for (const load of loads) load.isHurried = true;
    await Bun.sleep(HURRY_MS);
    takePause();
    const begun = fault.begin(cluster, victim);
    for (const load of loads) load.isHurried = false;
    await begun;
    const timedEnd =
      fault.lastsMs === undefined ? null : Bun.sleep(fault.lastsMs).then(() => fault.end(cluster, victim));
    await Promise.all([timedEnd, progress()]);
    pauses.pause = takePause();
    if (timedEnd === null) await fault.end(cluster, victim);
    await untilWhole(cluster);
    await progress();
    pauses.pauseAfter = takePause();
  } finally {
    await Promise.all(loads.map((load) => load.finish(REPLY_MS_MAX)));
  }
  const problems = (await Promise.all(loads.map((load) => load.problems()))).flat();
  const answeredCount = loads.reduce((sum, load) => sum + load.answeredCount, 0);
  return { victim, answeredCount, ...pauses, contendedMs: takePause("contender").ms, problems };
}

/** Waits until each node is connected to all others, and knows a leader of every shard. */
export async function untilWhole(cluster: TestCluster): Promise<void> {
  for (const node of cluster.nodes) {
    await until(async () => {
      const status = await cluster.status(node);
      const isWhole =
        status?.members.every((one) => one.connected) && status.shards.every((one) => one.leader !== null);
      if (isWhole !== true) await Bun.sleep(40);
      return isWhole === true;
    });
  }
}

function outage(fault: NodeFault): Fault {
  return { ...fault, fate: "survives", lastsMs: OUTAGE_MS };
}

async function stopInOrder(cluster: TestCluster, victim: number): Promise<void> {
  const { code, errors } = await cluster.end(victim, "SIGTERM");
  if (code !== 0) throw new Error(`n${victim + 1} ended with ${code}: ${errors}`);
}
