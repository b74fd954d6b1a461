/**
 * Ends quarantines that need no other member, because nothing that was lost is still needed (losses.ts). While a shard
 * has any, a round begins about once a second:
 *
 *   check ─▶ flush ─▶ rewrite each table without its lost parts ─▶ publish it, and remove the records
 *
 * The flush makes the versions and fences durable that have replaced the lost ones. It also takes the refused commands
 * out of the part of the log that a start applies again, where they would succeed without the quarantine. So a further
 * refusal, like new damage, voids the round. Shard thread.
 */
import { EnvelopeError, isDiskFull } from "../../core/errors.ts";
import type { QuarantineRecord } from "../../engine/wal/recovery/quarantine-format.ts";
import type { KeyRange } from "../../engine/sstable/key-ranges.ts";
import type { Retention } from "../../engine/sstable/retention.ts";
import type { Table } from "../../engine/sstable/table.ts";
import { TableRemains } from "../../engine/sstable/table-remains.ts";
import type { ShardEnvironment } from "../shard-options.ts";
import type { Fences } from "../store/fences.ts";
import type { LoneMember } from "./lone-member.ts";
import { Losses } from "./losses.ts";
import type { RepairedParts } from "./range-repair.ts";

const ROUND_PAUSE_MS = 1000;
/** The pause after a round grows by a millisecond for so many bytes that it has read. */
const BYTES_PER_PAUSE_MS = 16 * 1024;
const FLUSH_POLL_MS = 10;
const REWRITE_STEP_BYTES = 32 * 1024;

export interface DamagedParts extends RepairedParts {
  readonly fences: Fences;
  readonly lone: LoneMember;
}

/** Yields the bytes of each piece of work, or "flushing" while it waits. */
type Work<Outcome = void> = Generator<number | "flushing", Outcome>;

export class QuarantineEnd {
  readonly #parts: DamagedParts;
  readonly #env: ShardEnvironment;
  readonly #ended: (ranges: readonly KeyRange[]) => void;
  #remains = new WeakMap<Table, TableRemains>();
  #round: Work | null = null;
  #roundBytes = 0;
  #dueMs = 0;
  /** The retention during the present step; null until a check needs it. */
  #retention: Retention | null = null;

  /** `ended` is called when reads of these ranges work again. */
  constructor(parts: DamagedParts, env: ShardEnvironment, ended: (ranges: readonly KeyRange[]) => void) {
    this.#parts = parts;
    this.#env = env;
    this.#ended = ended;
  }

  get dueInMs(): number {
    if (this.#parts.quarantine.isEmpty) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.#dueMs - this.#env.clock.monotonicMs());
  }

  /** One bounded step if it is due. True if there is more to do now. A repair ends the round. Throws IO. */
  step(stepBytes: number, isRepairing: boolean): boolean {
    if (isRepairing || (this.#round !== null && this.#parts.quarantine.isEmpty)) this.abort();
    if (this.dueInMs > 0) return false;
    try {
      return this.#advance(this.#roundBytes + stepBytes);
    } catch (cause) {
      if (!isDiskFull(cause) && !this.#parts.quarantine.note(cause)) throw cause;
      // A further block may have failed.
      if (!isDiskFull(cause)) this.#remains = new WeakMap();
      this.abort();
      return false;
    }
  }

  /** Ends the present round without a result. Do not call it from within a step. */
  abort(): void {
    this.#round?.return();
    this.#round = null;
    this.#dueMs = this.#env.clock.monotonicMs() + ROUND_PAUSE_MS + this.#roundBytes / BYTES_PER_PAUSE_MS;
    this.#roundBytes = 0;
  }

  #advance(untilBytes: number): boolean {
    this.#round ??= this.#run();
    this.#retention = null;
    while (this.#roundBytes < untilBytes) {
      const { done, value } = this.#round.next();
      if (done === true) this.abort();
      else if (value === "flushing") this.#dueMs = this.#env.clock.monotonicMs() + FLUSH_POLL_MS;
      else this.#roundBytes += value;
      if (typeof value !== "number") return false;
    }
    return true;
  }

  *#run(): Work {
    const { store, fences, quarantine, lone, maintenance } = this.#parts;
    const surveyed: TableRemains[] = [];
    const retention = (): Retention => (this.#retention ??= maintenance.dropRule().retention);
    const losses = new Losses(store, fences, retention, lone.isAlone);
    for (const table of store.tree.withheldTables)
      if (losses.maySpare(table)) surveyed.push(yield* this.#remainsOf(table));
    const { records } = quarantine;
    const spared: TableRemains[] = [];
    for (const remains of surveyed)
      if (yield* losses.suffice(remains, quarantine.refusedFor(remains.table))) spared.push(remains);
    const decided: QuarantineRecord[] = [];
    for (const record of quarantine.undecidedRecords) if (yield* losses.isDecided(record)) decided.push(record);
    if (spared.length + decided.length > 0) {
      const { refusalCount } = quarantine;
      const mayEnd = (): boolean =>
        quarantine.refusalCount === refusalCount && quarantine.records.every((one) => records.includes(one));
      yield* this.#flush();
      for (const remains of spared) if (mayEnd()) yield* this.#replace(remains, mayEnd);
      if (decided.length > 0 && mayEnd()) this.#end(decided, () => quarantine.keysDecided(decided));
    }
    // On a lone member the stored refusal is the true outcome of a command.
    if (lone.isAlone && quarantine.lacksSessions && quarantine.records.length === 1)
      this.#end([], () => quarantine.sessionsRepaired());
  }

  *#remainsOf(table: Table): Work<TableRemains> {
    const known = this.#remains.get(table);
    if (known !== undefined) return known;
    const remains = new TableRemains(this.#env.disk, table);
    for (const found of remains.survey()) {
      if (found instanceof EnvelopeError) this.#parts.quarantine.note(found);
      yield found instanceof EnvelopeError ? REWRITE_STEP_BYTES : found;
    }
    this.#remains.set(table, remains);
    return remains;
  }

  *#flush(): Work {
    const { maintenance } = this.#parts;
    let isFlushed = false;
    // A request alone would skip an empty memtable, which is all that refused commands leave.
    while (!maintenance.freeze()) yield "flushing";
    maintenance.request("flush", () => {
      isFlushed = true;
    });
    while (!isFlushed) yield "flushing";
  }

  *#replace(remains: TableRemains, mayEnd: () => boolean): Work {
    const { store, quarantine, maintenance } = this.#parts;
    const job = store.tree.beginRescue(remains, maintenance.dropRule());
    try {
      while (!job.isWritten && job.step(REWRITE_STEP_BYTES)) yield REWRITE_STEP_BYTES;
      if (!mayEnd()) return;
      job.step(REWRITE_STEP_BYTES);
      this.#end([remains.footer], () => quarantine.sweep());
    } finally {
      job.abort();
    }
  }

  #end(ranges: readonly KeyRange[], removeRecords: () => void): void {
    const { store, quarantine } = this.#parts;
    const { length } = quarantine.records;
    removeRecords();
    const fields = { shard: store.tree.identity.shard, quarantined: quarantine.records.length };
    if (fields.quarantined < length) this.#env.log.info("a quarantine has ended; nothing of it is needed", fields);
    this.#ended(ranges);
  }
}
