/**
 * The writing half of a group: the entry being filled, its way into Raft, and the answers to the writers. Used only
 * while the group accepts; the group says when that ends. Main thread only.
 */
import type { LogIndex, NodeId } from "../../core/ids.ts";
import type { Latencies } from "../../core/reports/node-figures.ts";
import { HybridClock, stampMilliseconds } from "../../core/stamp.ts";
import type { Raft } from "../../raft/raft.ts";
import { CommandType } from "../../record/command-format.ts";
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
  UNKNOWN,
  VersionWaiter,
} from "./pending-writes.ts";
import { ProposalBatch } from "./proposal-batch.ts";
import type { Write } from "../api/write.ts";
import type { WritePace } from "./write-pace.ts";

/** An entry is cut here, so that one frame of the peer link never holds a heartbeat back for long. */
const ENTRY_BYTES_MAX = 256 * 1024;
const NOT_PROPOSED = errorResult(
  "UNAVAILABLE",
  "the leader changed before the write was proposed; it was not executed",
);

export class Proposer {
  /** Proposed commands, without those about pins. */
  changeCount = 0;
  /** Above every stamp of the log before the first write is taken. */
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

  /** `turnWallMs`: when this turn's first event came; everything the turn brings is stamped with it. */
  constructor(
    raft: Raft,
    origin: NodeId,
    gathering: Gathering,
    pace: WritePace,
    turnWallMs: () => number,
    extensions: PendingExtensions,
  ) {
    this.extensions = extensions;
    this.#raft = raft;
    this.#gathering = gathering;
    this.#pace = pace;
    this.#turnWallMs = turnWallMs;
    this.#batch = new ProposalBatch(this.clock, origin);
  }

  /** The open entry takes no more: Raft wants something committed or handed over first, or compactions are behind. */
  get full(): boolean {
    return this.#full || (this.entryIsFull && this.#pace.isHolding);
  }

  get pendingCount(): number {
    return this.#writes.count;
  }

  /**
   * The write of its own that a read waits for: none whose writer has been told that the outcome is unknown. It may take effect
   * later, or never; where disks are full, not before there is room.
   */
  awaitedIndex(ownWriteIndex: number): number {
    const { givenUpIndex, givenUpTerm } = this.#writes;
    return ownWriteIndex <= givenUpIndex && givenUpTerm === this.#raft.term ? 0 : ownWriteIndex;
  }

  /** The index of the open entry, or of the log's last one when nothing is open: everything proposed so far. */
  get openIndex(): number {
    return this.#batch.commandCount > 0 ? this.#raft.lastIndex + 1 : this.#raft.lastIndex;
  }

  /** Bytes waiting in the open entry: more than an entry's worth only while Raft refuses to take it. */
  get openBytes(): number {
    return this.#batch.byteCount;
  }

  /**
   * The time for a read that is made now. No earlier command has a later stamp, and no later command gets an earlier
   * one, although its turn may have begun before. Otherwise a key that was found expired would reappear.
   */
  readingMs(wallMs: number): number {
    this.#readTurnMs = this.#turnWallMs();
    this.#readMs = Math.max(wallMs, this.#readTurnMs);
    return Math.max(wallMs, stampMilliseconds(this.clock.high, this.clock.low));
  }

  /** Adds a write to the open entry; returns the index at which it will stand. */
  write(write: Write, waiter: Waiter, tag: number): number {
    // Several voters acknowledge to each other only what is on disk.
    const durability = write.durability !== SYNC && this.#raft.isAlone ? write.durability : SYNC;
    const turnMs = this.#turnWallMs();
    const ordinal = this.#batch.add(write, durability, turnMs === this.#readTurnMs ? this.#readMs : turnMs);
    if (write.type !== CommandType.put && mayExtend(write.type)) {
      const value = this.#batch.tail(write.value.end - write.value.start);
      this.extensions.add(write, value, this.#raft.lastIndex + 1, stampMilliseconds(this.clock.high, this.clock.low));
    }
    this.entryIsFull = this.#batch.byteCount >= ENTRY_BYTES_MAX;
    if (write.type !== CommandType.pinMoment && write.type !== CommandType.renewPins) this.changeCount += 1;
    const told = write.isVersioned ? new VersionWaiter(waiter, this.clock) : waiter;
    const entry = this.#entry;
    // Only the result of a plain put is known before it is applied.
    if (write.type === CommandType.put && write.once === undefined) {
      entry.commitWaiters.push(told);
      entry.commitTags.push(tag);
    } else {
      entry.applyWaiters.push(told);
      entry.applyTags.push(tag);
      entry.applyOrdinals.push(ordinal);
    }
    return this.#raft.lastIndex + 1;
  }

  /** Whether the open entry is proposed in this turn. It gathers more while other voters are busy, or the shard is behind. */
  get isDue(): boolean {
    const { commandCount } = this.#batch;
    if (commandCount === 0) return false;
    const mayGather = !this.entryIsFull && !this.#raft.isAlone;
    return !(mayGather && this.#gathering.waits(commandCount, this.#writes.uncommittedCount)) && !this.#pace.isHolding;
  }

  /** Gives the open entry to Raft, if there is one and Raft takes it. */
  propose(proposedMs: number): void {
    if (this.#batch.commandCount === 0) return;
    this.#entry.answer = okAt(this.#batch.durability);
    const byteCount = this.#batch.byteCount;
    const proposed = this.#raft.propose(byteCount, (index, term) => this.#batch.seal(index, term));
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

  /** Leadership is lost: what was not proposed was not executed. */
  abandon(): void {
    this.#full = false;
    this.extensions.clear();
    if (this.#batch.commandCount === 0) return;
    this.#batch.discard();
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

  /** Answers what has been decided by now. */
  answerCommitted(nowMs: number): void {
    const writes = this.#writes;
    if (writes.uncommittedCount === 0) return;
    const before = writes.decidedCount;
    writes.committed(this.#raft.commitIndex, (index) => this.#raft.termAt(index), nowMs);
    const answered = writes.decidedCount - before;
    if (answered > 0 && !this.#raft.isAlone)
      this.#gathering.committed(answered, this.#batch.commandCount, writes.decidedMs);
  }

  /** A result of a committed entry. */
  applied(index: LogIndex, ordinal: number, result: Result, nowMs: number): void {
    this.#writes.applied(index, ordinal, result, nowMs);
  }

  /**
   * Answers "unknown" to what was proposed at or before `longAgoMs`, and to writes that have waited as long in an open entry
   * that Raft does not take. That entry stays open, because reads already wait for its index.
   */
  expire(nowMs: number, longAgoMs: number): void {
    this.#writes.expire(longAgoMs);
    if (this.#batch.commandCount === 0) return;
    this.#openSinceMs ??= nowMs;
    if (this.#openSinceMs <= longAgoMs) answerAll(this.#beginEntry(), UNKNOWN);
  }

  /** Nothing will be heard of the log any more: what was not proposed was not executed, the rest is unknown. */
  giveUp(): void {
    this.abandon();
    this.#writes.expire(Number.POSITIVE_INFINITY);
  }

  /** From here on writers wait for another entry; returns those of the one before. */
  #beginEntry(): PendingEntry {
    const entry = this.#entry;
    this.#entry = newPendingEntry();
    this.#openSinceMs = null;
    return entry;
  }
}
