/**
 * The writing half of a group: it fills the open entry, proposes it to Raft, and answers the writers. It is used only
 * while the group accepts operations. Main thread only.
 */
import type { LogIndex } from "../../core/ids.ts";
import type { Latencies } from "../../core/reports/node-figures.ts";
import { HybridClock, stampMilliseconds } from "../../core/stamp.ts";
import type { Raft } from "../../raft/raft.ts";
import { type ByteRange, CommandType, rangeOf } from "../../record/command-format.ts";
import { MODIFIER_IF_WRITTEN, MODIFIER_OF_SERIES, type Note, type Receipt } from "../../record/receipt-format.ts";
import { SYNC } from "../../core/durability.ts";
import { errorResult, okAt, type Result } from "../../record/result.ts";
import type { Waiter } from "../api/request.ts";
import type { Gathering } from "./gathering.ts";
import { mayExtend, type PendingExtensions } from "../locks/pending-extensions.ts";
import {
  answerAll,
  newPendingEntry,
  type PendingEntry,
  PendingWrites,
  PutsWaiter,
  UNKNOWN,
  VersionWaiter,
} from "./pending-writes.ts";
import { ProposalBatch } from "./proposal-batch.ts";
import { NO_BYTES, Write } from "../api/write.ts";
import type { WritePace } from "./write-pace.ts";

/** An entry ends at this size, so that its frame never delays a heartbeat for long. */
const ENTRY_BYTES_MAX = 256 * 1024;
const UNCHANGING: ReadonlySet<number> = new Set([
  CommandType.pinMoment,
  CommandType.renewPins,
  CommandType.prove,
  CommandType.hashPage,
  CommandType.judgePage,
]);
const NOT_PROPOSED = errorResult(
  "UNAVAILABLE",
  "the leader changed before the write was proposed; it was not executed",
);

/** What reads must know of the entries that are not applied yet. */
interface ProposalNotes {
  readonly extensions: PendingExtensions;
  /** Gets each entry that Raft has accepted, whose bytes do not change any more, or learns that it was discarded. */
  readonly logEnd: { add(index: number, term: number, bytes: Uint8Array): void; discard(): void };
}

export class Proposer {
  /** The number of proposed commands, without those about pins, proofs and comparisons. */
  changeCount = 0;
  /** The number of proposed time marks (time-marks.ts). */
  timeMarkCount = 0;
  /** The clock is above every stamp in the log before the first write is accepted. */
  readonly clock = new HybridClock();
  readonly extensions: PendingExtensions;
  readonly #raft: Raft;
  readonly #batch: ProposalBatch;
  readonly #writes = new PendingWrites();
  readonly #gathering: Gathering;
  #entry: PendingEntry = newPendingEntry();
  /** The first tick at which the entry was open; null if there was none. */
  #openSinceMs: number | null = null;
  readonly #turnWallMs: () => number;
  readonly #pace: WritePace;
  /** The latest time by which a read has judged expiry, and the time of that read's turn. */
  #readMs = 0;
  #readTurnMs = 0;
  #full = false;
  /** Whether the open entry should be proposed before the end of the turn. */
  entryIsFull = false;
  readonly #logEnd: ProposalNotes["logEnd"];

  /** `turnWallMs` gives the time of a write's stamp. The writes that arrive together share it. */
  constructor(
    raft: Raft,
    gathering: Gathering,
    pace: WritePace,
    turnWallMs: () => number,
    { extensions, logEnd }: ProposalNotes,
  ) {
    this.extensions = extensions;
    this.#logEnd = logEnd;
    this.#raft = raft;
    this.#gathering = gathering;
    this.#pace = pace;
    this.#turnWallMs = turnWallMs;
    this.#batch = new ProposalBatch(this.clock, raft.id);
  }

  /**
   * Whether the open entry is full and cannot be proposed. Raft waits for a commit or a hand-over, or compactions are
   * behind.
   */
  get full(): boolean {
    return this.#full || (this.entryIsFull && this.#pace.isHolding);
  }

  get pendingCount(): number {
    return this.#writes.count;
  }

  /**
   * The index of the connection's own write that a read waits for. It is 0 if that write was answered with an unknown
   * outcome, because it may take effect much later (with full disks, not before there is room) or never.
   */
  awaitedIndex(ownWriteIndex: number): number {
    const { givenUpIndex, givenUpTerm } = this.#writes;
    return ownWriteIndex <= givenUpIndex && givenUpTerm === this.#raft.term ? 0 : ownWriteIndex;
  }

  /** The index that covers all writes so far: that of the open entry, or else the log's last one. */
  get openIndex(): number {
    return this.#batch.commandCount > 0 ? this.#raft.lastIndex + 1 : this.#raft.lastIndex;
  }

  get openEntry(): Pick<ProposalBatch, "byteCount" | "tail" | "lastWrite"> {
    return this.#batch;
  }

  /** The writes in the open entry whose results the shard has to compute. */
  get openResultCount(): number {
    return this.#entry.applyWaiters.length;
  }

  /** The bytes in the open entry. They exceed ENTRY_BYTES_MAX only while Raft refuses the entry. */
  get openBytes(): number {
    return this.#batch.byteCount;
  }

  /**
   * The time for a read that is made now. No earlier command has a later stamp, and no later command gets an earlier
   * one, although its time may have been read before. Otherwise a key that was found expired would reappear.
   */
  readingMs(wallMs: number): number {
    this.#readTurnMs = this.#turnWallMs();
    this.#readMs = Math.max(wallMs, this.#readTurnMs);
    return Math.max(wallMs, stampMilliseconds(this.clock.high, this.clock.low));
  }

  /** Adds a write to the open entry; returns the index at which it will stand. */
  write(write: Write, waiter: Waiter, tag: number, receipt: Receipt | null = null): number {
    // Several voters acknowledge to each other only what is on disk.
    const durability = write.durability !== SYNC && this.#raft.isAlone ? write.durability : SYNC;
    const turnMs = this.#turnWallMs();
    const wallMs = turnMs === this.#readTurnMs ? this.#readMs : turnMs;
    const isTimeMark = write.type === CommandType.renewPins && write.expiryMs !== 0;
    if (isTimeMark) this.timeMarkCount += 1;
    const ordinal = this.#batch.add(write, durability, isTimeMark ? Math.min(wallMs, write.expiryMs) : wallMs, receipt);
    if (write.type !== CommandType.put && write.putCount === 0 && mayExtend(write.type, write.value)) {
      const value = this.#batch.tail(write.value.end - write.value.start);
      this.extensions.add(write, value, this.#raft.lastIndex + 1, stampMilliseconds(this.clock.high, this.clock.low));
    }
    if (write.type === CommandType.put || !UNCHANGING.has(write.type)) this.changeCount += 1;
    const told = write.isVersioned ? new VersionWaiter(waiter, this.clock) : waiter;
    if (write.notes !== undefined) for (const note of write.notes) this.#addNote(note, wallMs);
    this.entryIsFull = this.#batch.byteCount >= ENTRY_BYTES_MAX;
    const entry = this.#entry;
    // Only the result of plain puts is known before they are applied.
    if ((write.type === CommandType.put || write.putCount > 0) && write.once === undefined) {
      entry.commitWaiters.push(write.putCount > 0 ? new PutsWaiter(told, write.putCount) : told);
      entry.commitTags.push(tag);
    } else {
      entry.applyWaiters.push(told);
      entry.applyTags.push(tag);
      entry.applyOrdinals.push(ordinal);
    }
    return this.#raft.lastIndex + 1;
  }

  /** See `ProposalBatch.lastWrite`. */
  get lastWrite(): ByteRange {
    return this.#batch.lastWrite;
  }

  #addNote({ receipt, answer, isAwaited, isOfSeries }: Note, wallMs: number): void {
    const modifiers = (isAwaited === null ? 0 : MODIFIER_IF_WRITTEN) | (isOfSeries === true ? MODIFIER_OF_SERIES : 0);
    this.#batch.add(
      new Write().set(CommandType.noteAnswer, NO_BYTES, rangeOf(answer), modifiers),
      SYNC,
      wallMs,
      receipt,
    );
  }

  /** Whether the open entry is proposed in this turn. It waits for more commands, or while the shard is behind. */
  get isDue(): boolean {
    const { commandCount } = this.#batch;
    if (commandCount === 0) return false;
    const gathers = !this.entryIsFull && this.#gathering.waits(commandCount, this.#writes.uncommittedCount);
    return !gathers && !this.#pace.isHolding;
  }

  /** Proposes the open entry, if there is one and Raft accepts it. */
  propose(proposedMs: number): void {
    if (this.#batch.commandCount === 0) return;
    this.#entry.answer = okAt(this.#batch.durability);
    const byteCount = this.#batch.byteCount;
    const proposed = this.#raft.propose(byteCount, (index, term) => {
      const bytes = this.#batch.seal(index, term);
      this.#logEnd.add(index, term, bytes);
      return bytes;
    });
    if (proposed === "notLeader") return this.abandon();
    this.#full = typeof proposed === "string";
    if (typeof proposed === "string") return;
    this.entryIsFull = false;
    this.#gathering.proposed();
    this.#pace.proposed(byteCount);
    this.#entry.index = proposed.index;
    this.#entry.term = proposed.term;
    this.#entry.proposedMs = proposedMs;
    this.#writes.add(this.#entry);
    this.#beginEntry();
  }

  /** Fails the writes of the open entry as not executed, because leadership is lost. */
  abandon(): void {
    this.#full = false;
    this.extensions.clear();
    if (this.#batch.commandCount === 0) return;
    this.#batch.discard();
    this.#logEnd.discard();
    this.entryIsFull = false;
    answerAll(this.#beginEntry(), NOT_PROPOSED);
  }

  get commitTimes(): Latencies {
    return this.#writes.commitTimes.read();
  }

  /** The entries up to this one are on this node's disk. */
  synced(index: LogIndex, nowMs: number): void {
    this.#writes.synced(index, nowMs);
  }

  /** Answers the writes whose entries have been decided. */
  answerCommitted(nowMs: number): void {
    const writes = this.#writes;
    if (writes.uncommittedCount === 0) return;
    const before = writes.decidedCount;
    writes.committed(this.#raft.commitIndex, (index) => this.#raft.termAt(index), nowMs);
    const answered = writes.decidedCount - before;
    if (answered > 0) this.#gathering.committed(answered, this.#batch.commandCount, writes.decidedMs);
  }

  /** A result of a committed entry. */
  applied(index: LogIndex, ordinal: number, result: Result, nowMs: number): void {
    this.#writes.applied(index, ordinal, result, nowMs);
  }

  holdResult(index: number, ordinal: number): (() => void) | null {
    return this.#writes.hold(index, ordinal);
  }

  /**
   * Answers "unknown" to writes that were proposed at or before `longAgoMs`, and to those that have waited as long in
   * an open entry that Raft refuses. That entry stays open, because reads already wait for its index.
   */
  expire(nowMs: number, longAgoMs: number): void {
    this.#writes.expire(longAgoMs);
    if (this.#batch.commandCount === 0) return;
    this.#openSinceMs ??= nowMs;
    if (this.#openSinceMs <= longAgoMs) answerAll(this.#beginEntry(), UNKNOWN);
  }

  /** Fails all writes, because the log is gone. Those of the open entry were not executed; the rest are unknown. */
  giveUp(): void {
    this.abandon();
    this.#writes.expire(Number.POSITIVE_INFINITY);
  }

  /** Begins a new list of waiters, and returns the previous one. */
  #beginEntry(): PendingEntry {
    const entry = this.#entry;
    this.#entry = newPendingEntry();
    this.#openSinceMs = null;
    return entry;
  }
}
