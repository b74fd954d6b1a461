/**
 * The writes that this node has proposed and not answered yet, in the order of the log. A write whose result is known
 * in advance is answered when its entry commits, the others when it is applied.
 *
 * An entry of another term at the same index proves that ours was never committed, so a retry is safe. So does an
 * earlier committed entry of a later term, because terms never fall along a log. If a snapshot has replaced that part
 * of the log, the entry may have been committed or not. Such writes, and those that exceed their deadline, are answered
 * "unknown". Main thread only.
 */
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import type { LogIndex, Term } from "../../core/ids.ts";
import { errorResult, OK, type Result, writtenResult } from "../../record/result.ts";
import { RESULT } from "../../record/result-format.ts";
import type { Waiter } from "../api/request.ts";
import { Histogram } from "../../core/reports/histogram.ts";
import { ANSWERING, type EntryTimes, endAnswers, NOT_YET } from "../api/answer-times.ts";
import type { Stamp } from "../../core/stamp.ts";

/** The waiters of one entry. */
export interface PendingEntry extends EntryTimes {
  index: number;
  term: number;
  /** The answer for writers that are answered at the commit. */
  answer: Result;
  readonly commitWaiters: Waiter[];
  readonly commitTags: number[];
  readonly applyWaiters: Waiter[];
  readonly applyTags: number[];
  readonly applyOrdinals: number[];
  /** Number of results that have arrived; they arrive in order. */
  appliedCount: number;
}

export function newPendingEntry(): PendingEntry {
  return {
    index: 0,
    term: 0,
    source: "entry",
    proposedMs: 0,
    syncedMs: NOT_YET,
    committedMs: NOT_YET,
    answeredMs: NOT_YET,
    answer: OK,
    commitWaiters: [],
    commitTags: [],
    applyWaiters: [],
    applyTags: [],
    applyOrdinals: [],
    appliedCount: 0,
  };
}

const SUPERSEDED: Result = errorResult(
  "UNAVAILABLE",
  "the leader changed before the write was committed; it was not executed",
);
export const UNKNOWN: Result = errorResult(
  "UNKNOWN_OUTCOME",
  "the write was not confirmed; it may or may not take effect",
);

export class PendingWrites {
  /** From the proposal of an entry to its commit. */
  readonly commitTimes = new Histogram();
  /** Number of commands in all decided entries. */
  decidedCount = 0;
  /** Proposal time of the last of these entries. */
  decidedMs = 0;
  /** Writers of uncommitted entries up to this one have been answered "unknown". */
  givenUpIndex = 0;
  /** The term of that entry. */
  givenUpTerm = 0;
  /** Uncommitted entries, by index; a deque in an array. */
  #uncommitted: PendingEntry[] = [];
  #head = 0;
  /** Committed entries that wait for results. */
  readonly #unapplied = new Map<number, PendingEntry>();
  /** A node that stops waits for held results too. */
  #heldCount = 0;

  get count(): number {
    return this.uncommittedCount + this.#unapplied.size + this.#heldCount;
  }

  /** Number of undecided entries. */
  get uncommittedCount(): number {
    return this.#uncommitted.length - this.#head;
  }

  add(entry: PendingEntry): void {
    this.#uncommitted.push(entry);
  }

  /** The entries up to this one are on this node's disk. */
  synced(index: LogIndex, nowMs: number): void {
    for (let i = this.#uncommitted.length - 1; i >= this.#head; i--) {
      const entry = this.#uncommitted[i]!;
      if (entry.syncedMs !== NOT_YET) break;
      if (entry.index <= index) entry.syncedMs = nowMs;
    }
  }

  /** Everything up to `commitIndex` is decided; `termAt` identifies these entries, as far as the log goes back. */
  committed(commitIndex: LogIndex, termAt: (index: LogIndex) => Term | undefined, nowMs: number): void {
    const commitTerm = termAt(commitIndex) ?? 0;
    while (this.#head < this.#uncommitted.length) {
      const entry = this.#uncommitted[this.#head]!;
      const isBehind = entry.index > commitIndex;
      if (isBehind && entry.term >= commitTerm) break;
      this.#head += 1;
      this.decidedCount += entry.commitWaiters.length + entry.applyWaiters.length;
      this.decidedMs = entry.proposedMs;
      const term = entry.index >= commitIndex ? commitTerm : termAt(entry.index as LogIndex);
      if (term === entry.term) this.#answerCommitted(entry, nowMs);
      else answerAll(entry, term === undefined ? UNKNOWN : SUPERSEDED);
    }
    if (this.#head > 1024 || this.#head === this.#uncommitted.length) {
      this.#uncommitted = this.#head === this.#uncommitted.length ? [] : this.#uncommitted.slice(this.#head);
      this.#head = 0;
    }
  }

  /** The result of one command of a committed entry; `written` if a session's command had been executed before. */
  applied(index: LogIndex, ordinal: number, result: Result, nowMs: number): void {
    const entry = this.#unapplied.get(index);
    if (entry === undefined) return;
    const position = entry.appliedCount;
    if (entry.applyOrdinals[position] !== ordinal) return;
    entry.appliedCount += 1;
    const waiter = entry.applyWaiters[position]!;
    if (entry.appliedCount === entry.applyOrdinals.length) {
      this.#unapplied.delete(index);
      // A connection may keep the entry for its times, and a waiter may keep a whole transaction.
      entry.applyWaiters.length = 0;
    }
    const isPlain =
      result.kind !== "written" || (waiter instanceof HeldWaiter ? waiter.inner : waiter) instanceof VersionWaiter;
    this.#beginAnswers(entry, nowMs);
    waiter.resolve(entry.applyTags[position]!, isPlain ? result : result.result);
    endAnswers();
  }

  /**
   * Keeps the result of a command from its waiter until the returned function is called, once. Null if no waiter
   * expects it, as after a plain put.
   */
  hold(index: number, ordinal: number): (() => void) | null {
    const entry = this.#unapplied.get(index) ?? this.#uncommitted.findLast((one) => one.index === index);
    const position = entry?.applyOrdinals.indexOf(ordinal, entry.appliedCount) ?? -1;
    if (position < 0 || entry!.applyWaiters[position] instanceof HeldWaiter) return null;
    const held = new HeldWaiter(entry!.applyWaiters[position]!);
    entry!.applyWaiters[position] = held;
    this.#heldCount += 1;
    return () => {
      this.#heldCount -= 1;
      held.release();
    };
  }

  /** Answers "unknown" to writes proposed at or before `proposedMs`. */
  expire(proposedMs: number): void {
    while (this.#head < this.#uncommitted.length) {
      const entry = this.#uncommitted[this.#head]!;
      if (entry.proposedMs > proposedMs) break;
      this.#head += 1;
      this.givenUpIndex = entry.index;
      this.givenUpTerm = entry.term;
      answerAll(entry, UNKNOWN);
    }
    for (const [index, entry] of this.#unapplied) {
      if (entry.proposedMs > proposedMs) break;
      this.#unapplied.delete(index);
      answerAll(entry, UNKNOWN);
    }
  }

  #beginAnswers(entry: PendingEntry, nowMs: number): void {
    entry.answeredMs = nowMs;
    ANSWERING.times = entry;
  }

  #answerCommitted(entry: PendingEntry, nowMs: number): void {
    if (entry.applyOrdinals.length > 0) this.#unapplied.set(entry.index, entry);
    const waiters = entry.commitWaiters;
    const tags = entry.commitTags;
    entry.committedMs = nowMs;
    this.commitTimes.add(entry.committedMs - entry.proposedMs, 1);
    this.#beginAnswers(entry, nowMs);
    for (let i = 0; i < waiters.length; i++) waiters[i]!.resolve(tags[i]!, entry.answer);
    endAnswers();
    waiters.length = 0;
    tags.length = 0;
  }
}

/** Answers all writes of an entry that have no answer yet. */
export function answerAll(entry: PendingEntry, result: Result): void {
  for (const [position, waiter] of entry.commitWaiters.entries()) waiter.resolve(entry.commitTags[position]!, result);
  for (let i = entry.appliedCount; i < entry.applyWaiters.length; i++) {
    entry.applyWaiters[i]!.resolve(entry.applyTags[i]!, result);
  }
}

class HeldWaiter implements Waiter {
  readonly inner: Waiter;
  #isReleased = false;
  #kept: readonly [tag: number, encoded: Uint8Array] | null = null;

  constructor(inner: Waiter) {
    this.inner = inner;
  }

  resolve(tag: number, result: Result): void {
    if (this.#isReleased) this.inner.resolve(tag, result);
    else this.#kept = [tag, encodeWhole(RESULT, result)];
  }

  release(): void {
    this.#isReleased = true;
    if (this.#kept !== null) this.inner.resolve(this.#kept[0], decodeWhole(RESULT, this.#kept[1])!);
  }
}

/** Turns the answer of an entry into the results of a transaction of puts. */
export class PutsWaiter implements Waiter {
  readonly #waiter: Waiter;
  readonly #count: number;

  constructor(waiter: Waiter, count: number) {
    this.#waiter = waiter;
    this.#count = count;
  }

  resolve(tag: number, result: Result): void {
    if (result.kind === "error") this.#waiter.resolve(tag, result);
    else this.#waiter.resolve(tag, { kind: "results", results: new Array<Result>(this.#count).fill(OK) });
  }
}

/**
 * Passes every result except errors on as `written`, with the version that the write has created. That version is the
 * stamp of the command, which the leader sets when it accepts the command.
 */
export class VersionWaiter implements Waiter {
  readonly #waiter: Waiter;
  readonly #stamp: Stamp;

  constructor(waiter: Waiter, { high, low }: Stamp) {
    this.#stamp = { high, low };
    this.#waiter = waiter;
  }

  /** A result that is already `written` has the stamp of an earlier command, which this one has repeated. */
  resolve(tag: number, result: Result): void {
    const isFinal = result.kind === "error" || result.kind === "written";
    this.#waiter.resolve(tag, isFinal ? result : writtenResult(this.#stamp, result));
  }
}
