/**
 * Judges from successive reports of all nodes whether a member has caught up, so that it can stand in for another one.
 * `/health/caught-up` asks this about its own node. `cluster wait` asks it about every member, and also requires that
 * none is down or unfit, and that the ring has no work left.
 *
 * A member waits only for its own links and data, because a cluster that can serve must keep ready members. It never
 * waits for a member that is down, nor for work that cannot end without that one.
 */
import { showShards } from "./lag-report.ts";
import { type NodeFigures, storesOf } from "./node-figures.ts";
import { hintTotals } from "./quorum-report.ts";
import { showCount } from "../text/quantities.ts";
import { ringOf } from "./ring-view.ts";
import { type Figures, figuresOf, laggingIn, refusalOf, type ShardRow, shardRows, viewsOf } from "./shard-rows.ts";

/** The pause between two reports. */
export const CATCH_UP_POLL_MS = 250;
/** Under steady writes a replica is always a little behind. It must have what was committed this many reports ago. */
const REPORTS_BEHIND_MAX = 8;
const KEYS_MOVE = "Keys of quorum buckets are moving to their new owners.";

/** One sentence for each reason why a member has not caught up. */
interface MemberObstacles {
  readonly all: readonly string[];
  /** The reasons that concern quorum buckets. They pass without a majority. */
  readonly ofQuorumBuckets: readonly string[];
}

export class CatchUp {
  /** The commit indexes of the shards in the last reports without an outage, oldest first. */
  #commits: (readonly number[])[] = [];

  /** Returns one sentence for each reason why no node may stop yet. */
  obstacles(figures: Figures): readonly string[] {
    const shards = shardRows(figures);
    const names = figures.nodes.map(({ name }) => name);
    const links = names.flatMap((name) => [...missingLinks(figures, name)]);
    const outages = [...absences(figures), ...links, ...unserved(shards)];
    const goals = this.#goals(figures, outages.length > 0);
    if (outages.length > 0) return [...new Set(outages)];
    const behind = names.flatMap((name) => [
      ...replicasBehind(figures, shards, goals, name),
      ...ownerBehind(figures, name, true),
    ]);
    const incomplete = shards.filter((row) => isIncomplete(figures, row));
    return [...new Set([...behind, ...ringBehind(figures), ...changing(incomplete)])];
  }

  /** Judges the member that has gathered the figures. The sentences name no bucket, so they need no login. */
  ownObstacles(figures: Figures): MemberObstacles {
    const shards = shardRows(figures);
    const links = [...missingLinks(figures, figures.node)];
    const goals = this.#goals(figures, links.length > 0 || shards.some(({ leader }) => leader === null));
    const ofQuorumBuckets = [...links, ...ownerBehind(figures, figures.node, false)];
    return { all: [...ofQuorumBuckets, ...replicasBehind(figures, shards, goals, figures.node)], ofQuorumBuckets };
  }

  /** The index that each shard's replicas must have applied. The reports during an outage may be far too low. */
  #goals({ nodes }: Figures, hasOutage: boolean): readonly number[] {
    const views = Map.groupBy(
      nodes.flatMap(({ report }) => report?.shards ?? []),
      ({ shard }) => shard,
    );
    // A new leader may not know yet how much its predecessor has committed.
    const commits = Array.from(views.values(), (all) => Math.max(...all.map(({ commitIndex }) => commitIndex)));
    this.#commits = hasOutage ? [] : [...this.#commits, commits].slice(-REPORTS_BEHIND_MAX);
    return this.#commits[0] ?? commits;
  }
}

function* absences(figures: Figures): Iterable<string> {
  for (const { name, report, problem } of figures.nodes) {
    if (report === null) {
      const refusal = refusalOf(figures, name);
      if (refusal !== undefined) yield `${refusal}.`;
      else yield problem === "outdated" ? `${name} is starting.` : silence(name);
      continue;
    }
    const unfit = unfitDisk(report);
    if (unfit !== undefined) yield `The disk of ${name} is ${unfit}.`;
    // Open connections outlive a certificate, but a node that restarts needs new ones.
    if ((report.certificateExpiryMs ?? Number.POSITIVE_INFINITY) <= report.timeMs)
      yield `A certificate that ${name} depends on has expired; envelopedb doctor names it.`;
  }
}

/** A member with such a disk may be unable to read or delete its hints. */
function unfitDisk(report: NodeFigures): string | undefined {
  return storesOf(report).find(({ disk }) => disk === "full" || disk === "hung")?.disk;
}

function silence(name: string): string {
  return `${name} does not answer.`;
}

function unserved(shards: readonly ShardRow[]): readonly string[] {
  const numbers = shards.filter(({ leader, writable }) => leader === null || !writable).map(({ shard }) => shard);
  return numbers.length === 0 ? [] : [`No leader accepts writes in ${showShards(numbers)}.`];
}

/** A member is up if it answers, or if a member that answers hears it. Its connections can outlast its machine. */
function isUp(figures: Figures, name: string): boolean {
  const views = viewsOf(figures, name);
  return figuresOf(figures, name) !== null || views.some(({ connected, isHeard }) => connected && isHeard);
}

function areAllUp(figures: Figures): boolean {
  return figures.nodes.every(({ name }) => isUp(figures, name));
}

/** A member must reach all others that are up, because any of them may be the only one that remains. */
function* missingLinks(figures: Figures, name: string): Iterable<string> {
  const lacks = (from: string, to: string): boolean =>
    figuresOf(figures, from)?.peers.some((peer) => peer.name === to && !peer.connected) === true;
  if (!isUp(figures, name)) return;
  for (const { name: other, problem } of figures.nodes) {
    if (other === name || !isUp(figures, other)) continue;
    if (lacks(name, other)) yield `${name} cannot reach ${other}.`;
    else if (lacks(other, name)) yield `${other} cannot reach ${name}.`;
    // Its figures may be the only ones that show a newer commit, or hints.
    else if (problem === "timeout") yield silence(other);
  }
}

function wantedReplicas({ nodes }: Figures): number {
  return Math.min(nodes.length, Math.max(...nodes.map(({ report }) => report?.replicationFactor ?? 0)));
}

function isIncomplete(figures: Figures, { replicas }: ShardRow): boolean {
  return replicas.length < wantedReplicas(figures) || replicas.some(({ role }) => role === "unknown");
}

/** A member that replaces a lost one has no vote at first, so stopping another one could cost the majority. */
function lacksVote(figures: Figures, { replicas }: ShardRow, name: string): boolean {
  const own = replicas.find(({ node }) => node === name);
  if (own !== undefined) return own.role === "learner";
  const wanted = wantedReplicas(figures);
  // With more members than replicas, the missing replica may be meant for a member that is down.
  return replicas.length < wanted && (wanted === figures.nodes.length || areAllUp(figures));
}

function changing(shards: readonly ShardRow[]): readonly string[] {
  const numbers = shards.map(({ shard }) => shard);
  return numbers.length === 0 ? [] : [`Replicas are still being added or removed in ${showShards(numbers)}.`];
}

function* replicasBehind(
  figures: Figures,
  shards: readonly ShardRow[],
  goals: readonly number[],
  name: string,
): Iterable<string> {
  const isBehind = ({ shard, leader, replicas }: ShardRow): boolean => {
    const own = figuresOf(figures, name)?.shards[shard];
    if (own?.readable !== true || leader === null) return true;
    if (!replicas.some(({ node }) => node === name)) return false;
    return own.leader !== leader || own.appliedIndex < (goals[shard] ?? Number.POSITIVE_INFINITY);
  };
  const behind = shards.filter(isBehind).map(({ shard }) => shard);
  const judged = laggingIn(figures).find((lag) => lag.name === name)?.message;
  if (behind.length > 0) yield judged ?? `${name} has not caught up in ${showShards(behind)}.`;
  yield* changing(shards.filter((row) => lacksVote(figures, row, name)));
}

/** The keys that this member lacks itself. A write at a low level may be on one owner only until hints deliver it. */
function* ownerBehind(figures: Figures, name: string, namesBuckets: boolean): Iterable<string> {
  const holders = ringOf(figures)?.holders;
  if (holders === undefined) return;
  const own = figuresOf(figures, name)?.quorum;
  if (holders.some((one) => one.name === name) && (own === undefined || own.isStarting))
    yield `${name} does not serve quorum buckets yet.`;
  const senders = figures.nodes.flatMap(({ report }) => (report && unfitDisk(report) === undefined ? report : []));
  const hints = senders.flatMap(({ quorum }) => quorum?.hints.filter(({ node }) => node === name) ?? []);
  const { count } = hintTotals({ hints });
  if (count > 0) yield `${name} has yet to receive ${showCount(count, "hint")} of quorum buckets.`;
  // The rest needs sweeps that miss no member.
  if (!areAllUp(figures)) return;
  const isStaying = figures.nodes.some((one) => one.name === name && one.state !== "leaving");
  if (isStaying && (own === undefined || own.layout.awaitsKeys)) yield KEYS_MOVE;
  const lacking = own?.damage.lacking ?? [];
  if (lacking.length > 0)
    yield `${name} is refilling ${namesBuckets ? `these quorum buckets: ${lacking.join(", ")}` : "quorum buckets"}.`;
}

/** Work of the whole ring. It can take hours, and the members serve meanwhile, so it holds back none of them. */
function* ringBehind(figures: Figures): Iterable<string> {
  const ring = ringOf(figures);
  if (ring === null) return;
  const isAwaited = ({ name, state }: Figures["nodes"][number]): boolean =>
    state !== "leaving" && !ring.holders.some((holder) => holder.name === name);
  if (ring.phase === "moving" || figures.nodes.some(isAwaited)) yield KEYS_MOVE;
  // The figures do not say for which member the dropped hints were.
  for (const { name, report } of figures.nodes)
    if ((report?.quorum?.sweeps.unsweptDrops ?? 0) > 0)
      yield `${name} has dropped hints, and no sweep has replaced them yet. To begin one: envelopedb cluster repair`;
}
