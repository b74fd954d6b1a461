/**
 * The one rule that frees dead bytes: tables are merged when that frees enough for what it has to rewrite. The estimate
 * asks the drop rule (survivors.ts) about their probes (table-samples.ts), so it knows every cause of death and every
 * hold. Pebble keeps a similar estimate for each table.
 *
 * A table is *ripe* if the rule would hold for it alone. Freeing it may need *partners*: the tables with the versions
 * that have replaced its own, and those that its tombstones may cover. A merge drops at least one probed version or
 * value, so merges come to an end. One thread.
 */
import { isAbove, stampMs, stampOf } from "../../../core/stamp.ts";
import { VersionKind } from "../../../record/version.ts";
import { type Layout, overlapping } from "../layout.ts";
import { type Table, tableFor } from "../../sstable/table.ts";
import type { Merge } from "./compaction-choice.ts";
import { mergedTables } from "./compaction-pick.ts";
import type { DropRule } from "./job.ts";
import { type Fate, Survivors } from "./survivors.ts";
import type { Probe, VersionHead } from "./probes.ts";
import type { Steps, TableSamples } from "./table-samples.ts";

/** Live bytes that are worth rewriting to free one byte. So a table is ripe when two fifths of it are dead. */
const WORTH = 3 / 2;
/** The same for a byte in a value file. A merge rewrites only pointers, and the file has unused bytes too. */
const SEPARATE_WORTH = 3;
/** The same for a byte that a value in another table has replaced. Ordinary compactions usually free it soon. */
const OVERWRITTEN_WORTH = 2 / 3;
/** A table waits if this part of its live bytes expires soon: within this part of their lifetime, up to a limit. */
const DYING_SHARE = 0.9;
const DYING_LIFE_SHARE = 1 / 4;
const DYING_MS_MAX = 60_000;
/** So many further tables of each kind are tried as members of a merge. */
const FELLOWS_MAX = 12;

/** What a job would know. */
export interface Outlook {
  readonly rule: DropRule;
  /** The version that replaces a probe from outside the tables. */
  unflushed?(probe: Probe): VersionHead | null;
  /** Absent if the job would read all tables. */
  readonly within?: { readonly inputs: ReadonlySet<Table>; readonly layout: Layout };
}

/** The estimate for one or more tables. */
export class DeadTally {
  liveBytes = 0;
  deadBytes = 0;
  /** The work of reads that the job would have saved. */
  skippedBytes = 0;
  /** The live bytes that the dead ones are worth, apart from the overwritten ones. */
  #worthBytes = 0;
  #overwrittenBytes = 0;
  #dyingBytes = 0;

  add(table: Table, probes: readonly Probe[], outlook: Outlook): this {
    this.liveBytes += table.record.fileBytes + table.valueBytes;
    for (const probe of probes) {
      const { successor, expiryMs, byteCount } = probe;
      const fate = fateOf(probe, outlook);
      const freedBytes = fate === "drop" ? byteCount : fate === "keep" ? 0 : probe.valueBytes;
      const leftMs = expiryMs - outlook.rule.expireBeforeMs;
      const soonMs = Math.min(DYING_MS_MAX, DYING_LIFE_SHARE * (expiryMs - stampMs(stampOf(probe))));
      const hasEnded = probe.kind === VersionKind.tombstone || (expiryMs !== 0 && leftMs <= 0);
      this.liveBytes -= freedBytes;
      this.deadBytes += freedBytes;
      if (fate === "drop") this.skippedBytes += probe.skippedBytes;
      if (fate === "keep" && leftMs > 0 && leftMs <= soonMs) this.#dyingBytes += byteCount;
      if (!hasEnded && successor !== null && successor.table !== table && successor.kind !== VersionKind.tombstone)
        this.#overwrittenBytes += freedBytes;
      else this.#worthBytes += freedBytes * (probe.kind === VersionKind.pointer ? SEPARATE_WORTH : WORTH);
    }
    return this;
  }

  isWorthIt(countsOverwritten: boolean): boolean {
    if (this.#dyingBytes > DYING_SHARE * this.liveBytes) return false;
    const ofOverwritten = countsOverwritten ? this.#overwrittenBytes * OVERWRITTEN_WORTH : 0;
    return this.#worthBytes + ofOverwritten + this.skippedBytes > this.liveBytes;
  }
}

export function fateOf(probe: Probe, outlook: Outlook): Fate {
  const { rule, within } = outlook;
  const isRead = (table: Table): boolean => within?.inputs.has(table) ?? true;
  const survivors = new Survivors(rule, () => within !== undefined && !coveredBy(probe, within.layout).every(isRead));
  const { successor, bucket, key } = probe;
  const newer = successor !== null && isRead(successor.table) ? successor : (outlook.unflushed?.(probe) ?? null);
  if (newer !== null) {
    const { stampHigh, stampLow, kind, expiryMs } = newer;
    survivors.fateOf({ bucket, key, stampHigh, stampLow, kind, expiryMs });
  }
  return survivors.fateOf(probe);
}

/** The tables for which a job has to keep a tombstone (older-ranges.ts). The probe's own is among them. */
function coveredBy(probe: Probe, { runs }: Layout): readonly Table[] {
  const tables = runs.flatMap((run) => tableFor(run, probe.tableKey, probe.tableKey.length) ?? []);
  return tables.filter(({ footer }) => !isAbove(footer.minStamp, stampOf(probe)));
}

export interface Planning {
  readonly layout: Layout;
  readonly samples: TableSamples;
  readonly rule: DropRule;
  /** A shorter table joins the merge of its neighbour, so that the remains of many merges do not pile up. */
  readonly smallBytes: number;
  /** The live bytes that a merge may rewrite if only overwritten versions make it worth that. */
  readonly allowedBytes: number;
}

/** The first merge that frees a ripe table and is worth its cost, with the part of `allowedBytes` that it takes. */
export function* planMerge(table: Table, planning: Planning): Steps<(Merge & { readonly spentBytes: number }) | null> {
  const { layout, samples, rule, smallBytes, allowedBytes } = planning;
  const run = layout.runOf(table);
  const place = run.indexOf(table);
  const small = run.slice(Math.max(0, place - 1), place + 2).filter(({ record }) => record.fileBytes < smallBytes);
  const partners = partnersOf(table, yield* samples.of(table), planning);
  const group = partners.length === 0 ? [] : yield* withFellows(table, partners, planning);
  const merges: readonly Merge[] = [
    { tables: [table, ...small], target: table },
    { tables: [table], target: table },
    // A partner may span far more tables than are worth rewriting. Then the survivors move into the partner's run.
    ...group.slice(0, 2).map((target) => ({ tables: group, target })),
  ];
  for (const merge of merges) {
    const inputs = new Set(mergedTables(layout, merge));
    const tally = new DeadTally();
    for (const input of inputs) {
      tally.add(input, yield* samples.of(input), { rule, within: { inputs, layout } });
      yield;
    }
    if (tally.isWorthIt(false)) return { ...merge, spentBytes: 0 };
    if (tally.isWorthIt(true) && tally.liveBytes <= allowedBytes) return { ...merge, spentBytes: tally.liveBytes };
  }
  return null;
}

function partnersOf(table: Table, probes: readonly Probe[], { layout, rule }: Planning): readonly Table[] {
  const dead = probes.filter((probe) => fateOf(probe, { rule }) === "drop");
  const partners = new Set(dead.flatMap((probe) => probe.successor?.table ?? coveredBy(probe, layout)));
  return [...partners].filter((partner) => partner !== table);
}

/** The table, its partners, and the ripe tables nearby that need no others. They share the cost of the partners. */
function* withFellows(table: Table, partners: readonly Table[], planning: Planning): Steps<readonly Table[]> {
  const { layout, samples, rule } = planning;
  const group = new Set([table, ...partners]);
  const run = layout.runOf(table);
  const next = run.indexOf(table) + 1;
  const stacked = layout.runs.toReversed().flatMap((other) => overlapping(other, table.footer));
  for (const other of [...stacked.slice(0, FELLOWS_MAX), ...run.slice(next, next + FELLOWS_MAX)]) {
    if (group.has(other)) continue;
    const probes = yield* samples.of(other);
    const needed = new DeadTally().add(other, probes, { rule }).isWorthIt(true)
      ? partnersOf(other, probes, planning)
      : [];
    if (needed.length > 0 && needed.every((partner) => group.has(partner))) group.add(other);
    yield;
  }
  return [...group];
}
