/** The ring of quorum buckets as all nodes together report it, for `cluster status`, `doctor` and the console. */
import type { NodeQuorumFigures } from "./node-figures.ts";
import { hintTotals, type QuorumStatus } from "./quorum-report.ts";
import { showBytes, showCount, showMs, showPercent, UNKNOWN } from "../text/quantities.ts";
import { sumOf } from "./latencies.ts";
import { type Figures, figuresOf } from "./shard-rows.ts";

/** A member that may have keys. Its own figures are null if it has not reported them. */
export interface HolderRow {
  readonly name: string;
  readonly rack: string;
  /** False if it only hands over its keys. */
  readonly isHost: boolean;
  readonly isUp: boolean;
  /** Whether it has done its part in the present phase of a move. Null outside a move. */
  readonly isDone: boolean | null;
  /** The hints that other nodes keep for it. */
  readonly hints: { readonly count: number; readonly bytes: number };
  /** Its running sweep. `share` is an estimate. */
  readonly sweep: { readonly keys: number; readonly share: number } | null;
  /** The time since its last sweep that missed no member; null if there was none since its start. */
  readonly sweptAgoMs: number | null;
  readonly bytes: number | null;
  /** The buckets in which it counts for no level. */
  readonly lacking: readonly string[];
}

export interface RingView extends Pick<QuorumStatus, "epoch" | "buckets" | "placements"> {
  readonly phase: QuorumStatus["layout"]["phase"];
  readonly hosts: readonly string[];
  readonly holders: readonly HolderRow[];
}

/** Uses the newest ring that a node has reported. Null without a quorum bucket. */
export function ringOf(figures: Figures): RingView | null {
  const reports = figures.nodes.flatMap(({ report }) => report?.quorum ?? []);
  const [newest] = reports.toSorted((a, b) => b.epoch - a.epoch);
  if (newest === undefined) return null;
  const { epoch, buckets, placements, layout } = newest;
  const holders = layout.holders.map((name): HolderRow => {
    const node = figuresOf(figures, name);
    const own = node?.quorum;
    const storage = own?.shard?.storage;
    return {
      name,
      rack: figures.nodes.find((member) => member.name === name)?.rack ?? "",
      isHost: layout.hosts.includes(name),
      isUp: node !== null,
      isDone: layout.phase === "settled" ? null : own?.sweptLayout === layout.number,
      hints: hintTotals({ hints: reports.flatMap(({ hints }) => hints).filter((hint) => hint.node === name) }),
      sweep: own === undefined ? null : runningSweep(own),
      sweptAgoMs: own?.sweeps.wholeMs == null ? null : own.sweeps.wholeAgeMs,
      bytes: storage === undefined ? null : storage.tableBytes + storage.valueFileBytes + storage.memtableBytes,
      lacking: own?.damage.lacking ?? [],
    };
  });
  return { epoch, phase: layout.phase, hosts: layout.hosts, buckets, placements, holders };
}

/**
 * A node does not know the number of its keys. The estimate is that of its last sweep, and beyond it the entries of its
 * shard, which include overwritten versions.
 */
export function runningSweep({ sweeps: { keyCount, last }, shard }: NodeQuorumFigures): HolderRow["sweep"] {
  if (keyCount === null) return null;
  const entryCount = shard === null ? 0 : shard.storage.tableEntries + shard.storage.memtableEntries;
  const total = last !== null && last.keyCount > keyCount ? last.keyCount : entryCount;
  return { keys: keyCount, share: Math.min(0.99, keyCount / Math.max(1, total)) };
}

export function phaseText({ phase, holders }: RingView): string {
  if (phase === "settled") return "settled";
  const work = phase === "moving" ? "moving keys to their new owners" : "cleaning up after a move";
  return `${work}, ${sumOf(holders, ({ isDone }) => Number(isDone))} of ${showCount(holders.length, "node")} done`;
}

/** The cells of a holder's row, by their titles. */
export const HOLDER_TEXTS = {
  Role: ({ isUp, isHost, lacking }) =>
    !isUp ? "down" : lacking.length > 0 ? "refilling" : isHost ? "owner" : "handing over",
  Data: ({ bytes }) => showBytes(bytes),
  "Hints for it": ({ hints }) =>
    hints.count === 0 ? "none" : `${showCount(hints.count, "hint")}, ${showBytes(hints.bytes)}`,
  "Whole sweep": ({ isUp, sweptAgoMs }) =>
    !isUp ? UNKNOWN : sweptAgoMs === null ? "none yet" : `${showMs(sweptAgoMs)} ago`,
  Progress: ({ sweep, isDone }) => {
    if (isDone === true) return "done";
    if (sweep !== null) return `${showCount(sweep.keys, "key")}, about ${showPercent(sweep.share)}`;
    return isDone === null ? UNKNOWN : "waiting";
  },
} satisfies Readonly<Record<string, (row: HolderRow) => string>>;
