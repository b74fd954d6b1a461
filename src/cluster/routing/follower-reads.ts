/**
 * Reads that a follower answers itself. For all reads of a turn it asks the leader one question, forwarded like an
 * operation: from which index on does a replica show everything acknowledged until now (Ongaro's thesis §6.4)? When
 * that index is applied here, the reads are executed here. This is linearizable and does not depend on clocks.
 *
 *   gathering ──pump──► asked ──the leader's answer──► index known ──applied──► read here
 *
 * The answer is remembered: everything acknowledged when the question was *made* is applied here. So a read that may
 * show older state is answered at once while that moment is recent enough. The arrival time of a leader's message says
 * nothing about the age of its content, because the message may have been delayed and its sender deposed. Only an
 * answer that a majority has confirmed is certainly newer than the question.
 *
 * The commands of a connection keep their order. A read after a write of the same connection that is still on its way
 * takes the same way. All later operations of a connection wait for its reads that wait here, because they might
 * otherwise be applied before these are executed. Batches are read in the order of their questions. If a question is
 * answered before an earlier read that a connection has sent to the leader, the reads go there too: that one may be
 * repeated after a failover, and would then see a newer state than they.
 *
 * If a replica does not apply a known index within an election timeout, its reads go to the leader until it has caught
 * up. So do the reads that it gives up, for example for a snapshot or a hung disk. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { UNCHARGED } from "../../core/memory-pool.ts";
import type { Clock } from "../../env/clock.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { ReadMode, Waiter } from "../api/request.ts";
import { FENCED } from "../catalog/fence-set.ts";
import {
  ABANDONED,
  bucketOf,
  type ConnectionOrdering,
  isAbandoned,
  keyOf,
  type Operation,
  quorumOptionsOf,
} from "../api/operation.ts";
import type { KeyRead } from "../reads/read-batch.ts";
import type { ShardGroup } from "../group/shard-group.ts";

/** The part of a group that follower reads use. */
export type FollowingGroup = Pick<
  ShardGroup,
  | "shard"
  | "isWhole"
  | "isFollowing"
  | "commitIndex"
  | "appliedIndex"
  | "isFenced"
  | "isLocked"
  | "getApplied"
  | "expectApplied"
>;

export interface FollowerReadEvents {
  /** Sends an operation to the leader, or executes it here if this node leads. */
  forward(operation: Operation): void;
  /** The connections with unanswered reads that are on their way to the leader. */
  forwardingReaders(): ReadonlySet<ConnectionOrdering | null>;
  /** Releases operations that have waited for reads of their connection. */
  resume(operation: Operation): void;
  answered(operation: Operation, result: Result): void;
  /** Requests another turn. */
  wake(): void;
}

/** Reads that share a question. */
interface Batch {
  readonly reads: Operation[];
  /** When the question was made, on the monotonic clock: everything acknowledged before is visible at `index`. */
  readonly madeMs: number;
  /**
   * The cluster's time when the question was sent. Expiry is judged by this time, because the leader may have extended
   * a key's life since.
   */
  askedWallMs: number;
  /** The index, 0 until it is known, and when it became known. */
  index: number;
  knownMs: number;
  /** Whether its reads have been passed on. */
  isOver: boolean;
  /** Whether its answer may also serve later stale reads. */
  renewsFreshness: boolean;
}

export class FollowerReads {
  readonly #group: FollowingGroup;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #events: FollowerReadEvents;
  #gathering: Batch | null = null;
  /** In the order of their questions. */
  #asked: Batch[] = [];
  readonly #behind = new Map<ConnectionOrdering, Operation[]>();
  /** Reads that the replica has given up. The next `pump` passes them to the leader. */
  #givenUp: Operation[] = [];
  /** For each connection, the newest read that was answered while another one was here. */
  readonly #answeredSequences = new WeakMap<ConnectionOrdering, number>();
  #count = 0;
  /** Number of the operation that arrived last. */
  #lastSequence = 0;
  /** Every write that was acknowledged at `#freshMs` is applied here at `#freshIndex`. */
  #freshMs = Number.NEGATIVE_INFINITY;
  #freshIndex = 0;
  /** No new question is sent before this index is applied. */
  #missedIndex = 0;
  /** The modes whose reads are answered here. */
  readonly modes = new Set<ReadMode>(["follower", "stale"]);
  /** Statistics: the reads answered here after a question, and the stale reads answered without one. */
  followerCount = 0;
  staleCount = 0;

  /** `timeoutMs`: how long a question may wait for its answer. */
  constructor(group: FollowingGroup, clock: Clock, timeoutMs: number, events: FollowerReadEvents) {
    this.#group = group;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#events = events;
  }

  /** Whether operations wait here. If so, later ones must not take the fast path. */
  get busy(): boolean {
    return this.#gathering !== null || this.#asked.length > 0 || this.#behind.size > 0 || this.#givenUp.length > 0;
  }

  /** Operations that wait here. */
  get count(): number {
    return this.#count;
  }

  /** True if the operation is accepted here, or waits for others of its connection. */
  take(operation: Operation): boolean {
    const { ordering, work, readMode } = operation;
    if (ordering === null) return false;
    const { shard } = this.#group;
    const queue = this.#behind.get(ordering);
    if (queue !== undefined) {
      queue.push(operation);
      this.#count += 1;
      return true;
    }
    const isOwn = work.kind === "read" && work.read.type === "get" && this.modes.has(readMode);
    if (isOwn && !ordering.hasUnderway(shard) && this.#mayAsk) {
      this.#lastSequence = operation.sequence;
      this.#gather().reads.push(operation);
      ordering.followerRead(shard, 1);
      this.#count += 1;
      return true;
    }
    if (!ordering.hasFollowerReads(shard)) return false;
    this.#behind.set(ordering, [operation]);
    this.#count += 1;
    return true;
  }

  /** Reads one key at once if the known state is at most `staleMs` old; otherwise returns false. */
  readStale(read: KeyRead, { staleMs, account }: ConnectionOrdering, waiter: Waiter, tag: number): boolean {
    if (!this.#group.isWhole || this.#group.isFenced(read.bucket) || !this.#isFresh(staleMs)) return false;
    if (this.#group.isLocked(read.bucket, read.key)) return false;
    this.staleCount += 1;
    this.#group.getApplied(read, { minIndex: this.#freshIndex, account }, waiter, tag);
    return true;
  }

  /**
   * A bucket has moved into this shard. Its keys were acknowledged long ago, but a replica that is up to date as of an
   * earlier question may have only a part of them.
   */
  forgetFreshness(): void {
    this.#freshMs = Number.NEGATIVE_INFINITY;
    for (const batch of this.#asked) batch.renewsFreshness = false;
  }

  /** Executes the reads that are ready, and sends a question for the new ones. */
  pump(): void {
    if (this.#givenUp.length > 0) return this.#giveToLeader();
    const { appliedIndex } = this.#group;
    while (this.#asked.length > 0) {
      const batch = this.#asked[0]!;
      if (batch.index === 0 || batch.index > appliedIndex) break;
      // The transaction may have been acknowledged already. The leader waits for its outcome.
      if (batch.reads.some(({ work }) => this.#group.isLocked(bucketOf(work), keyOf(work)!)))
        return this.#giveToLeader();
      this.#asked.shift();
      this.#readBatch(batch);
    }
    const batch = this.#gathering;
    if (batch === null) return;
    this.#gathering = null;
    batch.askedWallMs = this.#clock.wallMs();
    this.#asked.push(batch);
    this.#events.forward(this.#question(batch));
  }

  /** Called at every tick. `graceMs`: how long a known committed index may take to be applied here. */
  expire(graceMs: number): void {
    const batch = this.#asked[0];
    if (batch === undefined || batch.index === 0) return;
    const isLate = batch.knownMs + graceMs <= this.#clock.monotonicMs() || !this.#group.isFollowing;
    if (!isLate || batch.index <= this.#group.appliedIndex) return;
    this.#missedIndex = batch.index;
    this.#giveToLeader();
  }

  get #mayAsk(): boolean {
    return this.#group.isFollowing && this.#group.appliedIndex >= this.#missedIndex;
  }

  /** Whether the known state is at most `staleMs` old. It is renewed early while such reads continue. */
  #isFresh(staleMs: number): boolean {
    const ageMs = this.#clock.monotonicMs() - this.#freshMs;
    if (ageMs * 2 > staleMs && this.#asked.length === 0 && this.#mayAsk) this.#gather();
    // The replica may have been removed, and its data deleted.
    const isRecent = ageMs <= staleMs && this.#group.appliedIndex >= this.#freshIndex;
    return isRecent && this.#clock.missesSuspension !== true;
  }

  #gather(): Batch {
    if (this.#gathering !== null) return this.#gathering;
    const madeMs = this.#clock.monotonicMs();
    this.#gathering = { reads: [], madeMs, askedWallMs: 0, index: 0, knownMs: 0, isOver: false, renewsFreshness: true };
    this.#events.wake();
    return this.#gathering;
  }

  #question(batch: Batch): Operation {
    return {
      sequence: this.#lastSequence,
      shard: this.#group.shard,
      layout: 0,
      work: { kind: "index" },
      bucket: null,
      ordering: null,
      account: UNCHARGED,
      afterOwnWrite: false,
      readMode: "linearizable",
      staleMs: 0,
      quorumOptions: quorumOptionsOf(null),
      waiter: { resolve: (_, result) => this.#answered(batch, result) },
      tag: 0,
      deadlineMs: batch.madeMs + this.#timeoutMs,
    };
  }

  #answered(batch: Batch, result: Result): void {
    if (batch.isOver) return;
    if (result.kind === "integer") {
      const readers = this.#events.forwardingReaders();
      if (batch.reads.some(({ ordering }) => readers.has(ordering))) return this.#giveToLeader();
      batch.index = Number(result.value);
      this.#group.expectApplied(batch.index);
      batch.knownMs = this.#clock.monotonicMs();
      this.#events.wake();
      return;
    }
    this.#asked = this.#asked.filter((one) => one !== batch);
    for (const operation of batch.reads) this.#answer(operation, result);
  }

  #readBatch({ reads, index, madeMs, askedWallMs, renewsFreshness }: Batch): void {
    if (renewsFreshness) this.#freshMs = madeMs;
    this.#freshIndex = index;
    this.followerCount += reads.length;
    for (const operation of reads) this.#read(operation, index, askedWallMs);
  }

  #read(operation: Operation, index: number, limitMs: number): void {
    const { work, account, sequence } = operation;
    assert(work.kind === "read" && work.read.type === "get", "single keys are read here");
    const { bucket, key, metadataOnly, query } = work.read;
    if (isAbandoned(operation)) return this.#answer(operation, ABANDONED);
    if (this.#group.isFenced(bucket)) return this.#answer(operation, FENCED);
    // A replica that lags may apply a fence and drop its keys before it answers. After a move these keys still exist.
    const resolve = (_: number, result: Result): void =>
      this.#executed(operation, this.#group.isFenced(bucket) ? FENCED : result);
    // Wait for all entries sent to the shard. Otherwise the connection's next read, from memory, might see less.
    const minIndex = Math.max(index, this.#group.commitIndex);
    this.#group.getApplied(
      { bucket, key: rangeOf(key), metadataOnly, query },
      { minIndex, account, sequence, limitMs },
      { resolve },
      0,
    );
  }

  /** A read is not repeated after a later one of its connection has been answered, because it would see newer state. */
  #executed(operation: Operation, result: Result): void {
    const { sequence, deadlineMs } = operation;
    const ordering = operation.ordering!;
    const isUnavailable = result.kind === "error" && result.code === "UNAVAILABLE" && !isAbandoned(operation);
    const mayRepeat = isUnavailable && sequence > (this.#answeredSequences.get(ordering) ?? 0);
    if (mayRepeat && this.#clock.monotonicMs() < deadlineMs) {
      this.#givenUp.push(operation);
      return this.#events.wake();
    }
    this.#answer(operation, result);
    if (ordering.hasFollowerReads(this.#group.shard))
      this.#answeredSequences.set(ordering, Math.max(sequence, this.#answeredSequences.get(ordering) ?? 0));
  }

  #answer(operation: Operation, result: Result): void {
    this.#events.answered(operation, result);
    this.#leave(operation);
  }

  /** Passes on all reads: one that stayed would be answered before earlier ones. */
  #giveToLeader(): void {
    const batches = this.#gathering === null ? this.#asked : [...this.#asked, this.#gathering];
    this.#gathering = null;
    this.#asked = [];
    for (const batch of batches) batch.isOver = true;
    const givenUp = this.#givenUp.sort((a, b) => a.sequence - b.sequence);
    const operations = [...givenUp, ...batches.flatMap(({ reads }) => reads)];
    this.#givenUp = [];
    for (const operation of operations) this.#events.forward(operation);
    for (const operation of operations) this.#leave(operation);
  }

  /** The operation does not wait here any more. After the last one of a connection, those behind it continue. */
  #leave({ ordering }: Operation): void {
    this.#count -= 1;
    if (ordering === null) return;
    const { shard } = this.#group;
    ordering.followerRead(shard, -1);
    if (ordering.hasFollowerReads(shard)) return;
    const waiting = this.#behind.get(ordering);
    if (waiting === undefined) return;
    this.#behind.delete(ordering);
    this.#count -= waiting.length;
    for (const operation of waiting) this.#events.resume(operation);
  }
}
