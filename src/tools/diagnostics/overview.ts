/**
 * The state of a cluster and its rates between two reports, for `top` and the console. Each node's rates are based on
 * its own uptime. A node that has restarted or missed a report has no rates, so counters that begin anew cause no
 * spike.
 */
import {
  type MemberReport,
  type NodeFigures,
  type OperationFigures,
  storesOf,
} from "../../core/reports/node-figures.ts";
import { showCount } from "../../core/text/quantities.ts";
import { perSecond, quantileMs, sumOf } from "../../core/reports/latencies.ts";
import { contactOf } from "./contact.ts";
import { type Figures, figuresOf, largest, type ShardRow, shardRows } from "../../core/reports/shard-rows.ts";
import { wasStarved } from "./starvation.ts";

/** Reads and writes of clients. Rates are null while they are not known, latencies also without operations. */
export interface Load {
  readonly opsPerSecond: number | null;
  readonly readsPerSecond: number | null;
  readonly writesPerSecond: number | null;
  readonly readP50Ms: number | null;
  readonly readP99Ms: number | null;
  readonly writeP50Ms: number | null;
  readonly writeP99Ms: number | null;
  readonly p99Ms: number | null;
}

export interface NamedLoad extends Load {
  readonly name: string;
}

export interface NodeRow extends NamedLoad {
  readonly rack: string;
  readonly state: "up" | "leaving" | "unreachable" | "timeout" | "outdated";
  readonly version: string | null;
  readonly address: string | null;
  readonly uptimeMs: number | null;
  /** Number of shards. */
  readonly leads: number;
  readonly lagEntries: number | null;
  /** The round trip from the node that was asked. */
  readonly roundTripMs: number | null;
  /** 1 is one busy core. */
  readonly cpu: number | null;
  readonly residentBytes: number | null;
  readonly diskFreeBytes: number | null;
  readonly connections: number | null;
}

export interface Overview extends Load {
  readonly cluster: string;
  /** The node that was asked. */
  readonly node: string;
  readonly timeMs: number;
  /** Unavailable: a shard has no leader. Degraded: a node is silent, a file is damaged, or a disk is not well. */
  readonly health: "healthy" | "degraded" | "unavailable";
  /** Why it is not healthy, as phrases for people. */
  readonly reasons: readonly string[];
  readonly errorsPerSecond: number | null;
  readonly nodes: readonly NodeRow[];
  readonly shards: readonly ShardRow[];
  readonly buckets: readonly NamedLoad[];
  readonly commands: readonly NamedLoad[];
}

/** Two reports of one process. */
export interface Interval {
  readonly before: NodeFigures;
  readonly now: NodeFigures;
  readonly seconds: number;
}

export function intervalOf(earlier: Figures | null, figures: Figures, node: string): Interval | null {
  const [before, now] = [figuresOf(earlier, node), figuresOf(figures, node)];
  if (before === null || now === null || now.uptimeMs <= before.uptimeMs || now.cpuMs < before.cpuMs) return null;
  return { before, now, seconds: (now.uptimeMs - before.uptimeMs) / 1000 };
}

/** Growth per second. */
export function rateIn({ before, now, seconds }: Interval, counter: (figures: NodeFigures) => number): number {
  return Math.max(0, counter(now) - counter(before)) / seconds;
}

export function overviewOf(earlier: Figures | null, figures: Figures): Overview {
  const shards = shardRows(figures);
  const intervals = figures.nodes.map(({ name }) => intervalOf(earlier, figures, name));
  const known = intervals.filter((interval) => interval !== null);
  const operations = known.flatMap(operationRates);
  const loadsBy = (field: "bucket" | "command"): NamedLoad[] =>
    Array.from(
      Map.groupBy(operations, (operation) => operation[field]),
      ([name, parts]) => ({ name, ...loadOf(parts) }),
    )
      .filter(({ name }) => name !== "")
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  const errorCount = ({ errors }: NodeFigures): number => sumOf(Object.values(errors), (count) => count);
  return {
    cluster: figures.cluster,
    node: figures.node,
    timeMs: figures.timeMs,
    ...healthOf(figures, intervals, shards),
    ...loadOf(known.flatMap(totalRates)),
    errorsPerSecond: known.length === 0 ? null : sumOf(known, (interval) => rateIn(interval, errorCount)),
    nodes: figures.nodes.map((member, i) =>
      nodeRow(member, intervals[i] ?? null, shards, figuresOf(figures, figures.node)),
    ),
    shards,
    buckets: loadsBy("bucket"),
    commands: loadsBy("command"),
  };
}

type Rates = Pick<OperationFigures, "kind" | "latencies">;

function totalRates({ before, now, seconds }: Interval): Rates[] {
  return (["read", "write"] as const).map((kind) => ({
    kind,
    latencies: perSecond(now.totals[kind], before.totals[kind], seconds),
  }));
}

function operationRates({ before, now, seconds }: Interval): OperationFigures[] {
  // Buckets that the reader may not see have the same empty name, so a series may have several parts.
  const seriesOf = ({ protocol, command, bucket }: OperationFigures): string => `${protocol} ${command} ${bucket}`;
  const earlier = Map.groupBy(before.operations, seriesOf);
  return now.operations
    .filter(({ kind }) => kind !== "other")
    .map((one) => ({
      ...one,
      latencies: perSecond(one.latencies, earlier.get(seriesOf(one))?.shift()?.latencies, seconds),
    }));
}

function loadOf(parts: readonly Rates[]): Load {
  const [reads = [], writes = []] = ["read", "write"].map((wanted) =>
    parts.filter(({ kind }) => kind === wanted).map(({ latencies }) => latencies),
  );
  const rate = (of: typeof reads): number | null => (parts.length === 0 ? null : sumOf(of, ({ count }) => count));
  return {
    opsPerSecond: rate([...reads, ...writes]),
    readsPerSecond: rate(reads),
    writesPerSecond: rate(writes),
    readP50Ms: quantileMs(reads, 0.5),
    readP99Ms: quantileMs(reads, 0.99),
    writeP50Ms: quantileMs(writes, 0.5),
    writeP99Ms: quantileMs(writes, 0.99),
    p99Ms: quantileMs([...reads, ...writes], 0.99),
  };
}

function nodeRow(
  member: MemberReport<NodeFigures>,
  interval: Interval | null,
  shards: readonly ShardRow[],
  asked: NodeFigures | null,
): NodeRow {
  const { name, rack, report } = member;
  return {
    name,
    rack,
    state: member.problem ?? (member.state === "leaving" ? "leaving" : "up"),
    version: report?.version ?? null,
    address: report?.addresses.client ?? null,
    uptimeMs: report?.uptimeMs ?? null,
    leads: shards.filter(({ leader }) => leader === name).length,
    lagEntries: largest(shards.map(({ replicas }) => replicas.find(({ node }) => node === name)?.lagEntries ?? null)),
    roundTripMs: asked?.peers.find((peer) => peer.name === name)?.roundTripMs ?? null,
    ...loadOf(interval === null ? [] : totalRates(interval)),
    cpu: interval === null ? null : rateIn(interval, ({ cpuMs }) => cpuMs) / 1000,
    residentBytes: report?.residentBytes ?? null,
    diskFreeBytes: report?.disk?.freeBytes ?? null,
    connections: report?.connections.open ?? null,
  };
}

export function isSilent(state: string | null): boolean {
  return state === "unreachable" || state === "timeout";
}

function healthOf(
  figures: Figures,
  intervals: readonly (Interval | null)[],
  shards: readonly ShardRow[],
): Pick<Overview, "health" | "reasons"> {
  const faults = [
    ...new Set(figures.nodes.flatMap((member, i) => [...faultsOf(figures, member, intervals[i]?.before)])),
  ];
  if (shards.length === 0) return { health: "unavailable", reasons: ["no shard is known", ...faults] };
  const orphans = shards.filter(({ leader }) => leader === null).map(({ shard }) => shard);
  if (orphans.length === 0) return { health: faults.length > 0 ? "degraded" : "healthy", reasons: faults };
  return { health: "unavailable", reasons: [`no leader of shard ${orphans.join(", ")}`, ...faults] };
}

function* faultsOf(
  figures: Figures,
  { name, problem, report }: MemberReport<NodeFigures>,
  before?: NodeFigures,
): Iterable<string> {
  if (isSilent(problem) && contactOf(figures, name) !== "late") yield `${name} does not answer`;
  if (report === null) return;
  const stores = storesOf(report);
  for (const { disk } of stores) {
    if (disk === "slow" && wasStarved(report, before)) yield `${name} writes slowly because it lacks processor time`;
    else if (disk !== "well") yield `the disk of ${name} is ${disk}`;
  }
  const damagedCount = sumOf(stores, ({ quarantined }) => quarantined);
  if (damagedCount > 0) yield `${name} has ${showCount(damagedCount, "damaged file")}`;
  for (const { shard, differing } of report.shards) {
    if (differing.length > 0) yield `replicas of shard ${shard} differ`;
  }
  if ((report.quorum?.damage.lacking.length ?? 0) > 0) yield `${name} is refilling quorum buckets`;
}
