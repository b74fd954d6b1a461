/** Advice of `doctor` and of the console about machines, space and stalled work. It changes no status. */
import type { GrowthProgress } from "../../core/reports/growth-report.ts";
import { planWithin, RECENT_MS, storesOf } from "../../core/reports/node-figures.ts";
import { showBytes, showMs, showPercent } from "../../core/text/quantities.ts";
import { badLinks, isHeldBack, lateMembers, restartedMembers } from "./contact.ts";
import { distanceFindings } from "./distance-findings.ts";
import type { Remark } from "./finding.ts";
import { stallText } from "./growth-text.ts";
import { passedOverMembers } from "./leader-findings.ts";
import { sumOf } from "../../core/reports/latencies.ts";
import { intervalOf } from "./overview.ts";
import { type Figures, figuresOf, laggingIn } from "../../core/reports/shard-rows.ts";
import { MORE_CORES, starvedShare } from "./starvation.ts";

/** A rolling restart of three nodes, with the balancing after it, causes fewer changes in a shard. */
const LEADER_CHANGES_MIN = 5;

/** Above this share of its limit, a node may soon be killed. */
const NEAR_LIMIT_SHARE = 0.9;
/** Half of a plan is for the runtime, its heaps and the indexes of tables (node/resource-plan.ts). */
const INDEXES_SHARE_MAX = 1 / 4;

const HELD_BYTES_MIN = 8 * 1024 * 1024;
const HELD_SHARE_MIN = 1 / 4;
const HOLDS = [
  [
    "snapshotHeldBytes",
    "a snapshot, a backup or the archived log",
    "Close snapshots that you no longer need, and archive the log more often.",
  ],
  [
    "historyHeldBytes",
    "the history of a bucket",
    "The space returns when the period of the history has passed. To free it sooner, shorten the period.",
  ],
  [
    "purgeHeldBytes",
    "the purge delay of quorum buckets",
    "The space returns a day after a sweep has reached every owner. Start or remove members that are down.",
  ],
] as const;

export const MEMBERS_ADVICE =
  "Start or remove the members that are not connected. Then check the disks and the logs of the shards' leaders and learners.";

export interface Notice extends Remark {
  readonly topic: "elections" | "leaders" | "links" | "memory" | "processor" | "progress" | "restarts" | "space";
}

function about(topic: Notice["topic"], remarks: Iterable<Remark>): readonly Notice[] {
  return Array.from(remarks, (remark) => ({ topic, ...remark }));
}

export function noticesIn(earlier: Figures | null, figures: Figures): readonly Notice[] {
  const starved = [...starvedNodes(earlier, figures)];
  return [
    ...frequentElections(figures, starved.length > 0),
    ...about("restarts", restartedMembers(figures)),
    ...about("links", badLinks(figures)),
    ...about("leaders", passedOverMembers(figures)),
    ...starved,
    ...shortMemory(figures),
    ...largeIndexes(figures),
    ...stalledMembers(figures),
    ...about("progress", lateMembers(figures)),
    ...advancingMembers(figures),
    ...heldSpace(figures),
  ];
}

function* heldSpace({ nodes }: Figures): Iterable<Notice> {
  for (const { name, report } of nodes) {
    const stores = report === null ? [] : storesOf(report);
    const fileBytes = sumOf(stores, ({ storage }) => storage.tableBytes + storage.valueFileBytes);
    for (const [figure, holder, advice] of HOLDS) {
      const heldBytes = sumOf(stores, ({ storage }) => storage[figure]);
      if (heldBytes < Math.max(HELD_BYTES_MIN, HELD_SHARE_MIN * fileBytes)) continue;
      const message = `About ${showBytes(heldBytes)} of the ${showBytes(fileBytes)} on ${name} are dead data that ${holder} holds.`;
      yield { topic: "space", node: name, message, advice };
    }
  }
}

/** Every node watches the members, so the view of the node that was asked is enough. */
function stalledMembers(figures: Figures): readonly Notice[] {
  const { stalls = [] } = figuresOf(figures, figures.node) ?? {};
  return stalls.map(({ name, stall }) => ({ topic: "progress", node: name, message: stall, advice: MEMBERS_ADVICE }));
}

function advancingMembers(figures: Figures): readonly Notice[] {
  const advice = "Restart no other node until it has caught up.";
  return laggingIn(figures)
    .filter(({ name, cause }) => cause === undefined && !isHeldBack(figures, name))
    .map(({ name, message }) => ({ topic: "progress", node: name, message, advice }));
}

export function stalledGrowth(progress: GrowthProgress | null): readonly Notice[] {
  const message = progress === null ? null : stallText(progress);
  if (progress === null || message === null) return [];
  const cause = progress.obstacle === null ? "Read the log of the leader of shard 0." : `Waiting: ${progress.obstacle}`;
  const advice = `${cause}\nTo end it: envelopedb cluster shards --cancel, or BUCKET MOVE <name> CANCEL`;
  return [{ topic: "progress", node: null, message, advice }];
}

function* starvedNodes(earlier: Figures | null, figures: Figures): Iterable<Notice> {
  for (const { name, report } of figures.nodes) {
    if (report === null) continue;
    const before = intervalOf(earlier, figures, name)?.before;
    const present = before === undefined ? null : starvedShare(report, before);
    const share = present ?? starvedShare(report);
    if (share === null) continue;
    const when = present === null ? "since its start" : "during this check";
    const message = `${name} is starved of processor time: it waited for a core ${showPercent(share)} of the time ${when}.`;
    yield { topic: "processor", node: name, message, advice: MORE_CORES };
  }
}

/** The plan cannot limit this memory, because a table's index is never evicted. */
function* largeIndexes({ nodes }: Figures): Iterable<Notice> {
  for (const { name, report } of nodes) {
    if (report === null) continue;
    const { plannedBytes, limitBytes } = report.memoryUse;
    const byteCount = report.memoryBytes.tableIndexes;
    const planBytes = plannedBytes > 0 ? plannedBytes : planWithin(limitBytes);
    if (byteCount <= INDEXES_SHARE_MAX * planBytes) continue;
    const use = `${showBytes(byteCount)} of the ${showBytes(planBytes)} that it can plan for`;
    const message = `The filters and indexes of the tables on ${name} take ${use}.`;
    const neededMib = Math.ceil(byteCount / INDEXES_SHARE_MAX / 2 ** 20);
    const advice = `Give it the memory for a memoryBytes of more than ${neededMib}MiB, or spread the data over more nodes.`;
    yield { topic: "memory", node: name, message, advice };
  }
}

function* shortMemory({ nodes }: Figures): Iterable<Notice> {
  for (const { name, report } of nodes) {
    if (report === null) continue;
    const { plannedBytes, anonymousBytes, limitBytes } = report.memoryUse;
    const notice = (message: string, advice: string): Notice => ({ topic: "memory", node: name, message, advice });
    const planMax = planWithin(limitBytes);
    const limit = (): string => `${showBytes(limitBytes)} that its container or machine has`;
    const lower = `Give it more memory, or set memoryBytes to at most ${Math.floor(planMax / 2 ** 20)}MiB.`;
    if (report.isPlanTooSmall === true) {
      const use = `${showBytes(anonymousBytes)} of the planned ${showBytes(plannedBytes)}`;
      const raise =
        plannedBytes < planMax ? "Raise memoryBytes." : "Give it more memory, and raise memoryBytes if it is set.";
      yield notice(`${name} slows its clients, because it keeps using ${use}.`, raise);
    } else if (anonymousBytes > NEAR_LIMIT_SHARE * limitBytes)
      yield notice(`${name} uses ${showBytes(anonymousBytes)} of the ${limit()}.`, lower);
    else if (plannedBytes > planMax) {
      const plan = `${name} plans for ${showBytes(plannedBytes)}`;
      yield notice(`${plan}, which leaves too little headroom in the ${limit()}.`, lower);
    }
  }
}

function* frequentElections(figures: Figures, isStarved: boolean): Iterable<Notice> {
  const frequent = figures.nodes
    .flatMap(({ report }) => report?.shards.map((one) => ({ shard: one.shard, count: one.recentLeaderChanges })) ?? [])
    .filter(({ count }) => count >= LEADER_CHANGES_MIN)
    .sort((a, b) => b.count - a.count);
  const [worst] = frequent;
  if (worst === undefined) return;
  const shardCount = new Set(frequent.map(({ shard }) => shard)).size;
  const where = shardCount === 1 ? "" : ` in ${shardCount} shards`;
  const cause = isStarved
    ? "A starved node misses heartbeats, so give it processor time first."
    : "Unless you restarted nodes or moved leaders, look for paused processes, slow disks and lost connections in the logs.";
  const [distance] = distanceFindings(figures);
  const remedy =
    distance === undefined
      ? `${cause}\nIf the machines stay this slow, raise heartbeatMs and electionMs on every node.`
      : `The nodes are too far apart. ${distance.advice}`;
  yield {
    topic: "elections",
    node: null,
    message: `Elections are frequent${where}: shard ${worst.shard} has had ${worst.count} elections within ${showMs(RECENT_MS)}.`,
    advice: `Each election delays requests. ${remedy}`,
  };
}
