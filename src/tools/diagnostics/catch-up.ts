/** Judges from successive reports of all nodes whether every member is up and has caught up, for `cluster wait`. */
import { showShards } from "../../core/reports/lag-report.ts";
import { storesOf } from "../../core/reports/node-figures.ts";
import { showCount } from "../../core/text/quantities.ts";
import { ringOf } from "./ring-view.ts";
import { type Figures, figuresOf, laggingIn, type ShardRow, shardRows } from "./shard-rows.ts";

/** Under steady writes a replica is always a little behind. It must have what was committed this many reports ago. */
const REPORTS_BEHIND_MAX = 8;

export class CatchUp {
  /** The commit indexes of the shards in the last reports in which all members were up, oldest first. */
  #commits: (readonly number[])[] = [];

  /** Returns one sentence for each reason why no node may stop yet. */
  obstacles(figures: Figures): readonly string[] {
    const shards = shardRows(figures);
    const outages = [...absences(figures), ...unserved(shards)];
    if (outages.length > 0) {
      this.#commits = [];
      return outages;
    }
    // A new leader may not know yet how much its predecessor has committed.
    const commits = shards.map(({ shard }) =>
      Math.max(...figures.nodes.map(({ report }) => report?.shards[shard]?.commitIndex ?? 0)),
    );
    this.#commits = [...this.#commits, commits].slice(-REPORTS_BEHIND_MAX);
    return [
      ...replicasBehind(figures, shards, this.#commits[0]!),
      ...incomplete(figures, shards),
      ...ownersBehind(figures),
    ];
  }
}

function* absences({ nodes }: Figures): Iterable<string> {
  const answers = (name: string): boolean => nodes.some((node) => node.name === name && node.report !== null);
  for (const { name, report, problem } of nodes) {
    if (report === null) {
      yield problem === "outdated"
        ? `${name} is starting, or is too old to report its state.`
        : `${name} does not answer.`;
      continue;
    }
    for (const peer of report.peers)
      if (!peer.connected && answers(peer.name)) yield `${name} cannot reach ${peer.name}.`;
    const unfit = storesOf(report).find(({ disk }) => disk === "full" || disk === "hung");
    if (unfit !== undefined) yield `The disk of ${name} is ${unfit.disk}.`;
    // Open connections outlive a certificate, but a node that restarts needs new ones.
    if ((report.certificateExpiryMs ?? Number.POSITIVE_INFINITY) <= report.timeMs)
      yield `A certificate that ${name} depends on has expired; envelopedb doctor names it.`;
  }
}

function unserved(shards: readonly ShardRow[]): readonly string[] {
  const numbers = shards.filter(({ leader, writable }) => leader === null || !writable).map(({ shard }) => shard);
  return numbers.length === 0 ? [] : [`No leader accepts writes in ${showShards(numbers)}.`];
}

/** A member that replaces a lost one has no vote at first, so stopping another one could cost the majority. */
function incomplete({ nodes }: Figures, shards: readonly ShardRow[]): readonly string[] {
  const wanted = Math.min(nodes.length, Math.max(...nodes.map(({ report }) => report?.replicationFactor ?? 0)));
  const isIncomplete = ({ replicas }: ShardRow): boolean =>
    replicas.length < wanted || replicas.some(({ role }) => role === "learner" || role === "unknown");
  const numbers = shards.filter(isIncomplete).map(({ shard }) => shard);
  return numbers.length === 0 ? [] : [`Replicas are still being added or removed in ${showShards(numbers)}.`];
}

function* replicasBehind(figures: Figures, shards: readonly ShardRow[], goals: readonly number[]): Iterable<string> {
  const lagging = laggingIn(figures);
  for (const { name, report } of figures.nodes) {
    const isBehind = ({ shard, leader, replicas }: ShardRow): boolean => {
      const own = report?.shards[shard];
      if (own?.readable !== true) return true;
      if (!replicas.some(({ node }) => node === name)) return false;
      return own.leader !== leader || own.appliedIndex < (goals[shard] ?? Number.POSITIVE_INFINITY);
    };
    const behind = shards.filter(isBehind).map(({ shard }) => shard);
    // Leaders of earlier releases do not judge the progress of a member.
    const judged = lagging.find((lag) => lag.name === name)?.message;
    if (behind.length > 0) yield judged ?? `${name} has not caught up in ${showShards(behind)}.`;
  }
}

/** A write at a low level may be on one owner only, until hints or a sweep have delivered it. */
function* ownersBehind(figures: Figures): Iterable<string> {
  const ring = ringOf(figures);
  if (ring?.phase === "moving") yield "Keys of quorum buckets are moving to their new owners.";
  for (const { name, hints, lacking } of ring?.holders ?? []) {
    const own = figuresOf(figures, name)?.quorum;
    if (own === undefined || own.isStarting) yield `${name} does not serve quorum buckets yet.`;
    else if (lacking.length > 0) yield `${name} is refilling these quorum buckets: ${lacking.join(", ")}.`;
    else if (own.sweeps.unsweptDrops > 0)
      yield `${name} has dropped hints, and no sweep has replaced them yet. To begin one: envelopedb cluster repair`;
    if (hints.count > 0) yield `${name} has yet to receive ${showCount(hints.count, "hint")} of quorum buckets.`;
  }
}
