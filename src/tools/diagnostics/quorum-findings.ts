/** The check of `doctor` for quorum buckets. */
import type { NodeQuorumFigures } from "../../core/reports/node-figures.ts";
import { hintTotals, UNCONFIRMED_RISK } from "../../core/reports/quorum-report.ts";
import { showBytes, showCount, showMs } from "../../core/text/quantities.ts";
import { error, type Finding, warning } from "./finding.ts";
import { EXPORT_COMMAND, IF_REFUSED, START_OR_RECOVER } from "./recovery-steps.ts";
import type { RingView } from "../../core/reports/ring-view.ts";
import { type Figures, figuresOf } from "../../core/reports/shard-rows.ts";

const HINT_SHARE_MAX = 0.8;
/** Three quarters of the hour by which clocks may differ. */
const ALARMING_SKEW_MS = 45 * 60_000;
/** A whole sweep may come this much later than its interval. */
const SWEEP_DELAY_MS_MAX = 86_400_000;

export function startOrRemove(name: string): string {
  return `Start it. ${IF_REFUSED} If it is gone for good: envelopedb cluster remove ${name} --force ${name}`;
}

export function* quorumFindings(figures: Figures, ring: RingView, lacksLeader = false): Iterable<Finding> {
  yield* stalledMove(ring).map((finding) => (lacksLeader ? { ...finding, advice: START_OR_RECOVER } : finding));
  const short = ring.placements.filter(({ replicas }) => replicas > ring.hosts.length);
  // The default of three replicas on a single node is no mistake, as for shards.
  if (short.length > 0 && ring.hosts.length > 1) {
    yield warning(
      null,
      `Some quorum buckets ask for ${short.map(({ replicas }) => replicas).join(" or ")} replicas, but only ${ring.hosts.length} nodes own keys.`,
      "Each node stores all their keys, and levels count only these nodes. They get more replicas when nodes join.",
    );
  }
  for (const { name, report } of figures.nodes) if (report?.quorum !== undefined) yield* ofNode(name, report.quorum);
  yield* clocks(figures);
}

export function stalledMove({ holders }: RingView): readonly Finding[] {
  return holders
    .filter(({ isUp, isDone }) => !isUp && isDone === false)
    .map(({ name }) => error(name, `The move of keys waits for ${name}, which is down.`, startOrRemove(name)));
}

/** For each silent member, the dropped or emptied buckets that it may still serve. */
export function unconfirmedDrops(figures: Figures): ReadonlyMap<string, ReadonlySet<string>> {
  const buckets = new Map<string, Set<string>>();
  for (const { bucket, nodes } of figures.nodes.flatMap(({ report }) => report?.unconfirmedDrops ?? []))
    for (const node of nodes)
      if (figuresOf(figures, node) === null) buckets.set(node, new Set(buckets.get(node)).add(bucket));
  return buckets;
}

export function dropFindings(figures: Figures): readonly Finding[] {
  return Array.from(unconfirmedDrops(figures), ([name, buckets]) =>
    error(
      name,
      `${name} has not confirmed that these quorum buckets were dropped or emptied: ${[...buckets].join(", ")}.`,
      `${UNCONFIRMED_RISK} If ${name} is running, stop its clients. To keep their writes, run there before you connect it: ${EXPORT_COMMAND}`,
    ),
  );
}

function* ofNode(name: string, quorum: NodeQuorumFigures): Iterable<Finding> {
  const { damage, sweeps, hintBytesMax } = quorum;
  if (damage.lacking.length > 0) {
    yield error(
      name,
      `${name} has lost data of ${showCount(damage.lacking.length, "quorum bucket")}, and counts for no level there.`,
      "The other owners fill it when all members are up. Without other owners, see Damage in docs/guide/quorum-buckets.md",
    );
  }
  const { bytes } = hintTotals(quorum);
  const hintAdvice =
    "Bring back the absent members, or raise hintBytes. No write is lost, because a sweep delivers it.";
  if (sweeps.unsweptDrops > 0)
    yield warning(
      name,
      `${name} has dropped ${showCount(sweeps.unsweptDrops, "hint")} since its last whole sweep.`,
      hintAdvice,
    );
  else if (bytes > HINT_SHARE_MAX * hintBytesMax)
    yield warning(name, `The hints on ${name} take ${showBytes(bytes)} of ${showBytes(hintBytesMax)}.`, hintAdvice);
  if (sweeps.wholeAgeMs <= sweeps.intervalMs + SWEEP_DELAY_MS_MAX) return;
  const missed = sweeps.last?.missed ?? [];
  yield warning(
    name,
    `${name} has finished no whole sweep for ${showMs(sweeps.wholeAgeMs)}, so owners may differ and tombstones stay.`,
    missed.length > 0
      ? `Its last sweep missed ${missed.join(", ")}. Start these members, or remove them by force.`
      : "Raise sweepBytesPerSecond, or run: envelopedb cluster repair",
  );
}

function* clocks({ nodes }: Figures): Iterable<Finding> {
  const sorted = nodes.filter(({ report }) => report !== null).sort((a, b) => a.clockAheadMs - b.clockAheadMs);
  const [slowest, fastest] = [sorted[0]!, sorted.at(-1)!];
  const skewMs = fastest.clockAheadMs - slowest.clockAheadMs;
  if (skewMs < ALARMING_SKEW_MS) return;
  yield error(
    null,
    `The clock of ${fastest.name} is ${showMs(skewMs)} ahead of that of ${slowest.name}.`,
    "From one hour on, replicas refuse the writes of the node that is ahead. Set the clocks now, and run NTP.",
  );
}
