/**
 * The outcomes of applied commands that have a receipt (record/receipt-format.ts), until their node confirms that it
 * has the answers. A *run* holds consecutive requests of one epoch. Plain puts take no memory beyond their run.
 *
 * For a write behind an unanswered read, the state before it stays readable too, so that the read can be repeated.
 *
 * Invariant: every unconfirmed receipt from `#wholeFromIndex` on is here. A start, a snapshot, damage and eviction
 * raise that index, so a missing receipt is never taken for a command that did not run. Memory only. Shard thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import { isAbove, laterStamp, type Stamp, stampBefore, stampOf, ZERO_STAMP } from "../../core/stamp.ts";
import { type CommandReader, FLAG_AFTER_READ, FLAG_RUN, FLAG_VERSIONED } from "../../record/command-format.ts";
import {
  filledNote,
  type FoundReceipts,
  MODIFIER_IF_WRITTEN,
  MODIFIER_OF_SERIES,
  type Outcome,
} from "../../record/receipt-format.ts";
import { OK, type Result, writtenResult } from "../../record/result.ts";
import { encodeResult, RESULT } from "../../record/result-format.ts";
import { answerOfSeries } from "../../record/series-format.ts";

export const RECEIPT_BYTES_MAX = 32 * 1024 * 1024;
const AGE_MS_MAX = 60_000;
/** A longer pause of the log counts as this long, so that receipts outlast the time without a majority. */
const PAUSE_MS_MAX = 1000;
/** The estimated memory of a run or a kept state. */
const OBJECT_BYTES = 256;
/** A run, and an answer to a question, end after this many bytes of results. */
const PAGE_BYTES = 256 * 1024;
const ENCODED_OK = encodeWhole(RESULT, OK);

interface KeptPast extends Stamp {
  readonly number: number;
}

class ReceiptRun {
  readonly epoch: number;
  readonly first: number;
  readonly index: number;
  readonly bornMs: number;
  count = 0;
  /** For each request whose result is not a plain OK: u32 number, blob result. */
  results: Uint8Array = EMPTY_BYTES;
  pasts: KeptPast[] | null = null;
  byteCount = OBJECT_BYTES;

  constructor(epoch: number, first: number, index: number, bornMs: number) {
    this.epoch = epoch;
    this.first = first;
    this.index = index;
    this.bornMs = bornMs;
  }
}

export class Receipts {
  /** Not below any stamp at which a read may be repeated; zero if there is none. */
  newestPast: Stamp = ZERO_STAMP;
  byteCount = 0;
  readonly #bytesMax: number;
  readonly #changed: () => void;
  /** The finished runs of each epoch, in the order of the log. */
  readonly #epochs = new Map<number, ReceiptRun[]>();
  #open: ReceiptRun | null = null;
  readonly #results = new ByteWriter();
  #pastCount = 0;
  #wholeFromIndex: number;
  /** The states before later commands are kept, unless their receipts were confirmed. */
  #lostStamp: Stamp;
  #index: number;
  /** A clock that follows the stamps of the log, but skips its pauses. */
  #ageMs = 0;
  #stampMs = 0;
  #sweptMs = 0;

  /** `index` and `stamp` are those of the tables. `changed` is called when `newestPast` changes. */
  constructor(index: number, stamp: Stamp, bytesMax: number, changed: () => void) {
    this.#index = index;
    this.#wholeFromIndex = index + 1;
    this.#lostStamp = stamp;
    this.#bytesMax = bytesMax;
    this.#changed = changed;
  }

  /** The entry with this index is applied next. `stampMs` is the time of the last applied command. */
  beginEntry(index: number, stampMs: number): void {
    this.#index = index;
    if (this.#open !== null) this.#endRun();
    if (this.#pastCount === 0 && this.newestPast !== ZERO_STAMP) {
      this.newestPast = ZERO_STAMP;
      this.#changed();
    }
    this.#ageMs += Math.min(PAUSE_MS_MAX, stampMs - this.#stampMs);
    this.#stampMs = stampMs;
    if (this.#ageMs - this.#sweptMs < PAUSE_MS_MAX) return;
    this.#sweptMs = this.#ageMs;
    for (const runs of this.#epochs.values())
      while (runs.length > 0 && runs[0]!.bornMs < this.#ageMs - AGE_MS_MAX) this.#evict(runs);
  }

  /** Call this before a command with FLAG_AFTER_READ writes anything. */
  keepPast(command: CommandReader): void {
    this.newestPast = stampBefore(stampOf(command));
    this.#changed();
  }

  /** Keeps the result of an applied command with a receipt, as the leader would have answered it. */
  keep(command: CommandReader, result: Result): void {
    if (this.#index < this.#wholeFromIndex) {
      this.#lostStamp = stampOf(command);
      return;
    }
    const { flags } = command;
    if ((flags & FLAG_RUN) !== 0) this.#beginRun(command);
    // The first command of an entry with a receipt always begins a run.
    const run = this.#open!;
    const number = run.first + run.count++;
    if ((flags & FLAG_AFTER_READ) !== 0) {
      run.pasts ??= [];
      run.pasts.push({ number, high: command.stampHigh, low: command.stampLow });
      // The version that stays in memory is probably as long as the new one.
      run.byteCount += OBJECT_BYTES + command.valueEnd - command.valueStart;
      this.#pastCount += 1;
    }
    if (result === OK && (flags & FLAG_VERSIONED) === 0) return;
    const results = this.#results;
    results.u32(number);
    const lengthAt = results.reserve(4);
    encodeResult(asAnswered(command, result), results);
    results.patchU32(lengthAt, results.length - lengthAt - 4);
    if (results.length >= PAGE_BYTES) this.#splitRun();
  }

  /** Applies the command `noteAnswer`. `written` is the result of the write before it. */
  note(command: CommandReader, written: Result): void {
    const isOfWrite = (command.modifiers & MODIFIER_IF_WRITTEN) !== 0;
    const holds = written.kind !== "error" || !isOfWrite;
    if (!holds || (command.flags & FLAG_RUN) === 0 || this.#index < this.#wholeFromIndex) return;
    this.#beginRun(command);
    this.#open!.count = 1;
    this.#results.u32(command.requestNumber);
    if ((command.modifiers & MODIFIER_OF_SERIES) !== 0) this.#results.blob(answerOfSeries(command.value(), written));
    else this.#results.blob(isOfWrite ? filledNote(command.value(), written) : command.value());
  }

  /** From the present command to the end of its entry, this replica's results may differ from those of the others. */
  loseEntry(): void {
    this.#wholeFromIndex = this.#index + 1;
  }

  /** A repair has changed keys, so earlier results may be wrong and earlier states are gone. */
  forgetAll(stamp: Stamp): void {
    this.#endRun();
    for (const runs of this.#epochs.values()) while (runs.length > 0) this.#evict(runs);
    this.#lostStamp = laterStamp(stamp, this.#lostStamp);
    this.loseEntry();
  }

  /** Whether the state before the command with this stamp can be read. Its receipt must be unconfirmed. */
  keepsPast(stamp: Stamp): boolean {
    return isAbove(stamp, this.#lostStamp);
  }

  /** The moments whose versions a job beginning now has to keep, in no order. */
  keptStamps(): readonly Stamp[] {
    if (this.#pastCount === 0) return [];
    const runs = [...this.#epochs.values(), this.#open ?? []].flat();
    return runs.flatMap(({ pasts }) => pasts?.map(stampBefore) ?? []);
  }

  find(epoch: number, numbers: readonly number[]): FoundReceipts {
    this.#splitRun();
    const wanted = new Set(numbers);
    const found = new Map<number, Outcome>();
    for (const run of this.#epochs.get(epoch) ?? [])
      for (const [number, { answers, past }] of outcomesOf(run, wanted))
        found.set(number, { answers: [...(found.get(number)?.answers ?? []), ...answers], past });
    const outcomes: (Outcome | null)[] = [];
    for (let byteCount = 0; outcomes.length < numbers.length && byteCount < PAGE_BYTES; ) {
      const outcome = found.get(numbers[outcomes.length]!) ?? null;
      outcomes.push(outcome);
      for (const answer of outcome?.answers ?? []) byteCount += answer.length;
    }
    return { wholeFromIndex: this.#wholeFromIndex, outcomes };
  }

  #beginRun({ epoch, requestNumber, confirmedNumber }: CommandReader): void {
    this.#endRun();
    const runs = this.#epochs.get(epoch);
    while (runs !== undefined && runs.length > 0 && runs[0]!.first + runs[0]!.count <= confirmedNumber)
      this.#drop(runs.shift()!);
    this.#open = new ReceiptRun(epoch, requestNumber, this.#index, this.#ageMs);
  }

  /** Finishes the open run, and opens another for the commands that continue it. */
  #splitRun(): void {
    const run = this.#open;
    if (run === null || run.count === 0) return;
    this.#endRun();
    this.#open = new ReceiptRun(run.epoch, run.first + run.count, this.#index, this.#ageMs);
  }

  #endRun(): void {
    const run = this.#open;
    if (run === null) return;
    this.#open = null;
    if (this.#results.length > 0) {
      run.results = slabCopy(this.#results.written());
      run.byteCount += run.results.length;
      this.#results.reset(2 * PAGE_BYTES);
    }
    const runs = this.#epochs.get(run.epoch);
    if (runs === undefined) this.#epochs.set(run.epoch, [run]);
    else runs.push(run);
    this.byteCount += run.byteCount;
    while (this.byteCount > this.#bytesMax) this.#evict(this.#oldestEpoch());
  }

  /** No epoch is empty while no run is open. */
  #oldestEpoch(): ReceiptRun[] {
    return this.#epochs.values().reduce((oldest, runs) => (runs[0]!.index < oldest[0]!.index ? runs : oldest));
  }

  /** Drops the first run of an epoch although it is unconfirmed. */
  #evict(runs: ReceiptRun[]): void {
    const run = runs.shift()!;
    if (runs.length === 0) this.#epochs.delete(run.epoch);
    this.#wholeFromIndex = Math.max(this.#wholeFromIndex, run.index + 1);
    this.#lostStamp = laterStamp(run.pasts?.at(-1) ?? ZERO_STAMP, this.#lostStamp);
    this.#drop(run);
  }

  #drop({ byteCount, pasts }: ReceiptRun): void {
    this.byteCount -= byteCount;
    this.#pastCount -= pasts?.length ?? 0;
  }
}

/** A write that has asked for its version gets `written`, and no other does (cluster/writes/pending-writes.ts). */
function asAnswered(command: CommandReader, result: Result): Result {
  if ((command.flags & FLAG_VERSIONED) === 0) return result.kind === "written" ? result.result : result;
  return result.kind === "error" || result.kind === "written" ? result : writtenResult(stampOf(command), result);
}

function outcomesOf({ first, count, results, pasts }: ReceiptRun, wanted: ReadonlySet<number>): Map<number, Outcome> {
  const answers = new Map<number, Uint8Array>();
  const reader = new ByteReader("CORRUPTION", "a kept result").over(results);
  while (reader.remaining > 0) answers.set(reader.u32(), reader.blob());
  const stamps = new Map(pasts?.map((past) => [past.number, past]));
  const outcomes = new Map<number, Outcome>();
  for (let number = first; number < first + count; number++)
    if (wanted.has(number))
      outcomes.set(number, { answers: [answers.get(number) ?? ENCODED_OK], past: stamps.get(number) ?? null });
  return outcomes;
}
