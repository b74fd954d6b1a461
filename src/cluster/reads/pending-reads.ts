/**
 * Reads that have been executed or sent to the shard, and the proof that they wait for. A linearizable read needs two
 * things, in any order: its value as of an index that covers everything committed when it arrived, and a round of
 * messages, begun after it arrived, in which a quorum confirms the leader (ReadIndex, Ongaro's thesis §6.4). The reads
 * of a turn share a round, called a gate here. No round is needed with a single voter, or if the leader's lease holds
 * from before the read until after it.
 *
 * A read on the lease that waits for the shard is also proven by the lease or the round of any later read. That keeps
 * it from failing after the later one has passed it, when it could not be repeated. Main thread only.
 */
import type { ValuesResult } from "../../bridge/gets-format.ts";
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { unclearedBytes } from "../../core/bytes/slab-bytes.ts";
import { errorResult, NIL, type Result, ValueInPlace } from "../../record/result.ts";
import type { Proof, ReadMode, Waiter } from "../api/request.ts";
import { hasLongValue, LONG_VALUE_BYTES, LongResults } from "./long-results.ts";
import { Reservation } from "./reservation.ts";
import { ShardGets } from "./shard-gets.ts";

export const LEADER_LOST: Result = errorResult(
  "UNAVAILABLE",
  "the leader changed during the read; it is safe to retry",
);
export const WRITE_UNKNOWN = errorResult(
  "UNAVAILABLE",
  "a write sent before the read was not confirmed; the read is safe to retry",
);
/** A read that only waits behind other reads fails after this multiple of the request timeout. */
const TURN_TIMEOUTS_MAX = 12;
const TOO_LATE: Result = errorResult("UNAVAILABLE", "the read was not confirmed in time; it is safe to retry");

/** Values up to this length wait for their gate in a slab, because an array for each costs more than the read. */
export const SHORT_VALUE_BYTES = 1024;
const VALUE_SLAB_BYTES = 16 * SHORT_VALUE_BYTES;

/** How a leader answers in this mode. A lease satisfies every bound on staleness. */
export const PROOF_OF: Readonly<Record<ReadMode, Proof>> = {
  linearizable: "round",
  follower: "round",
  lease: "lease",
  stale: "lease",
};

type GateState = "waiting" | "confirmed" | "failed";

/** One round of confirmation and the reads that share it. */
export interface ReadGate {
  readonly context: number;
  readonly openedMs: number;
  state: GateState;
  /** The requests up to this one were sent to the shard before the round began. */
  lastRequest: number;
  readonly evaluated: EvaluatedRead[];
}

/** The gate of a read that began under a lease: null if the lease still holds, otherwise `begun` or a new round. */
export type GateAfterLease = (begun?: ReadGate) => ReadGate | null;

interface EvaluatedRead {
  readonly waiter: Waiter;
  readonly tag: number;
  readonly result: Result;
}

interface PendingRead {
  readonly waiter: Waiter;
  readonly tag: number;
  /** Null if the read needs no confirmation. */
  readonly gate: ReadGate | null;
  /** The read has no gate, because the leader's lease held at its start. */
  readonly isOnLease: boolean;
  readonly askedMs: number;
  /** The shard answers the read after it has applied this entry. */
  readonly minIndex: number;
  /** False for a read of this replica in any role, which a loss of the lead does not concern. */
  isOfLeader: boolean;
}

/** A read that has left the shard's queue, and waits for a larger reservation. */
export interface DeferredRead {
  readonly waiter: Reservation;
  readonly tag: number;
  readonly gate: ReadGate | null;
  readonly isOfLeader: boolean;
}

function isLong({ bytes, tail }: ValuesResult): boolean {
  return bytes.length > LONG_VALUE_BYTES || (tail !== undefined && tail.length > 0);
}

export class PendingReads {
  /** Reads that wait for the shard, by request id. */
  readonly #asked = new Map<number, PendingRead>();
  readonly #gates = new Map<number, ReadGate>();
  readonly #long = new LongResults();
  #slab: Uint8Array = EMPTY_BYTES;
  #slabUsed = 0;
  #lastRequest = 0;
  /** The requests up to this one were sent before a read whose lease held, or before a confirmed round. */
  #provenRequest = 0;
  #lastContext = 0;
  /** Whether the shard has answered a read since the last `expire`. */
  #hasAnswered = false;
  /** The time of the last `expire` that found such an answer. */
  #answeredMs = Number.NEGATIVE_INFINITY;

  get count(): number {
    let count = this.#gates.size;
    for (const { waiter } of this.#asked.values()) count += waiter instanceof ShardGets ? waiter.count : 1;
    return count;
  }

  openGate(nowMs: number): ReadGate {
    const context = ++this.#lastContext;
    const gate: ReadGate = {
      context,
      openedMs: nowMs,
      state: "waiting",
      lastRequest: this.#lastRequest,
      evaluated: [],
    };
    this.#gates.set(context, gate);
    return gate;
  }

  /** A further read shares a round that has not begun yet. */
  join(gate: ReadGate): ReadGate {
    gate.lastRequest = this.#lastRequest;
    return gate;
  }

  /** The lease has held after a read from memory. */
  leaseHeld(): void {
    this.#provenRequest = this.#lastRequest;
  }

  /** A copy of a value for a result. Reads that wait for a gate share the copy of a long one. */
  copyOf(bytes: Uint8Array, start: number, end: number, gate: ReadGate | null): Uint8Array {
    const isShared = end - start > LONG_VALUE_BYTES && gate?.state === "waiting";
    return isShared ? this.#long.copyOf(bytes.subarray(start, end)) : bytes.slice(start, end);
  }

  /** A copy of a short value, for a read that waits for a gate. */
  keepShort({ source, start, end, valueBytes, expiryMs }: ValueInPlace): ValueInPlace {
    if (this.#slabUsed + valueBytes > this.#slab.length) {
      this.#slab = unclearedBytes(VALUE_SLAB_BYTES);
      this.#slabUsed = 0;
    }
    copyBytes(source, start, end, this.#slab, this.#slabUsed);
    this.#slabUsed += valueBytes;
    return new ValueInPlace(this.#slab, this.#slabUsed - valueBytes, this.#slabUsed, expiryMs);
  }

  /** Queues a read whose value is known until its gate is confirmed. `result` must own its bytes. */
  evaluated(waiter: Waiter, tag: number, gate: ReadGate, result: Result): void {
    if (gate.state === "failed") waiter.resolve(tag, LEADER_LOST);
    else gate.evaluated.push({ waiter, tag, result });
  }

  /** Registers a read that the shard executes as of `minIndex`. Returns the id of the request. */
  ask(
    waiter: Waiter,
    tag: number,
    gate: ReadGate | null,
    isOnLease: boolean,
    askedMs: number,
    minIndex: number,
  ): number {
    const requestId = ++this.#lastRequest;
    this.#asked.set(requestId, { waiter, tag, gate, isOnLease, askedMs, minIndex, isOfLeader: true });
    return requestId;
  }

  /** The request reads this replica in any role. */
  noteReplicaRead(requestId: number): void {
    const read = this.#asked.get(requestId);
    if (read !== undefined) read.isOfLeader = false;
  }

  /** Whether the shard still has to answer this request. */
  isAsked(requestId: number): boolean {
    return this.#asked.has(requestId);
  }

  /** Only `gets` have several answers. */
  answered(requestId: number, result: Result, gateAfterLease: GateAfterLease, isLast = true): void {
    const read = this.#asked.get(requestId);
    if (read === undefined) return;
    this.#hasAnswered = true;
    if (isLast) this.#asked.delete(requestId);
    const gate = read.isOnLease ? this.#leaseGate(requestId, gateAfterLease) : read.gate;
    const { waiter, tag } = read;
    if (gate === null || gate.state === "confirmed") waiter.resolve(tag, result);
    else if (gate.state === "failed") waiter.resolve(tag, LEADER_LOST);
    else if (hasLongValue(result)) gate.evaluated.push({ waiter, tag, result: this.#long.keep(result) });
    else if (waiter instanceof ShardGets && result.kind === "bytes" && isLong(result)) {
      gate.evaluated.push({ waiter: waiter.keep(result, this.#long), tag, result: NIL });
    } else {
      // The bytes of a reply `values` are only lent.
      const kept = result.kind === "bytes" ? { ...result, bytes: result.bytes.slice() } : result;
      gate.evaluated.push({ waiter, tag, result: kept });
    }
  }

  /**
   * Removes a read that the shard has deferred. Its state is fixed now, so a read on the lease gets its proof now.
   * Null if the read has failed before.
   */
  defer(requestId: number, place: number, gateAfterLease: GateAfterLease): DeferredRead | null {
    const read = this.#asked.get(requestId);
    if (read === undefined) return null;
    const { waiter, tag, isOfLeader } = read;
    const gate = read.isOnLease ? this.#leaseGate(requestId, gateAfterLease) : read.gate;
    if (waiter instanceof Reservation) {
      this.#asked.delete(requestId);
      return { waiter, tag, gate, isOfLeader };
    }
    const one = (waiter as ShardGets).remove(place);
    return one && { ...one, gate, isOfLeader };
  }

  #leaseGate(requestId: number, gateAfterLease: GateAfterLease): ReadGate | null {
    if (requestId <= this.#provenRequest) return null;
    const gate = gateAfterLease(this.#gates.values().find(({ lastRequest }) => lastRequest >= requestId));
    if (gate === null) this.#provenRequest = requestId - 1;
    return gate;
  }

  confirmed(context: number): void {
    this.#provenRequest = Math.max(this.#provenRequest, this.#gates.get(context)?.lastRequest ?? 0);
    this.#endRound(context, "confirmed", null);
  }

  failed(context: number): void {
    this.#endRound(context, "failed", LEADER_LOST);
  }

  /**
   * This node does not lead any more. A read that waits for its connection's own write would be answered as of that
   * write's index, but the log of another leader may contain later writes of the connection there. Any read can be sent
   * again, so these fail. Up to `committedIndex`, which was committed while this node led, all logs are equal, and
   * those reads are answered.
   */
  leaderLost(committedIndex: number): void {
    this.#failAsked((index) => index > committedIndex, LEADER_LOST);
  }

  /**
   * Fails the reads that wait for a write with an unknown outcome. Later reads of the same connection do not wait for
   * it. If it is committed after all, the earlier read would show it, and the later one an older value.
   */
  writesGivenUp(isGivenUp: (index: number) => boolean): void {
    this.#failAsked(isGivenUp, WRITE_UNKNOWN);
  }

  #failAsked(isLost: (minIndex: number) => boolean, failure: Result): void {
    for (const [requestId, { waiter, tag, minIndex }] of this.#asked) {
      if (!isLost(minIndex)) continue;
      this.#asked.delete(requestId);
      waiter.resolve(tag, failure);
    }
  }

  /**
   * Fails reads that arrived at or before `askedMs`; a read can always be sent again. A read whose entry is applied
   * only waits for its turn, so it stays while the shard answers others, for at most TURN_TIMEOUTS_MAX timeouts.
   */
  expire(askedMs: number, nowMs: number, appliedIndex: number): void {
    const overdueMs = nowMs - TURN_TIMEOUTS_MAX * (nowMs - askedMs);
    if (this.#hasAnswered) this.#answeredMs = nowMs;
    this.#hasAnswered = false;
    for (const gate of this.#gates.values()) {
      if (gate.openedMs > askedMs) break;
      this.#endRound(gate.context, "failed", TOO_LATE);
    }
    for (const [requestId, read] of this.#asked) {
      if (read.askedMs > askedMs) break;
      if (read.minIndex <= appliedIndex && this.#answeredMs > askedMs && read.askedMs > overdueMs) continue;
      this.#asked.delete(requestId);
      read.waiter.resolve(read.tag, TOO_LATE);
    }
  }

  #endRound(context: number, state: GateState, failure: Result | null): void {
    const gate = this.#gates.get(context);
    if (gate === undefined) return;
    this.#gates.delete(context);
    gate.state = state;
    this.#long.clear();
    for (const { waiter, tag, result } of gate.evaluated) waiter.resolve(tag, failure ?? result);
    gate.evaluated.length = 0;
  }
}
