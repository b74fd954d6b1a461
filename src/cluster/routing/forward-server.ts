/**
 * The leader's side of forwarding: passes the operations of one peer to the admission, and gathers the results of a
 * turn into frames of bounded size. Operations wait here while the admission delays them, or while this node is elected
 * but not ready, and never longer than the peer waits. If this node does not lead, it refuses an operation and the rest
 * of its round (forwarder.ts). Main thread only.
 */

import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import { CommandReader } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import { type Admission, OVERLOADED } from "../group/admission.ts";
import type { Waiter } from "../api/request.ts";
import { decodeForwarded, encodeForwardOutcome, type Forwarded } from "./forward-format.ts";
import type { ForwardTransport } from "./forwarder.ts";
import { hasLongValue, LongResults, LONG_VALUE_BYTES } from "../reads/long-results.ts";
import { workBytes } from "../api/operation.ts";
import { replyBytes } from "../../record/collections/reply-format.ts";
import type { ReadTerms } from "../reads/read-batch.ts";
import type { ShardGroup } from "../group/shard-group.ts";

const KEEP_BYTES_MAX = 1024 * 1024;
/** The most bytes of results in one frame. The last result of a frame may exceed this. */
const ANSWER_BYTES_MAX = 1024 * 1024;
/**
 * The most bytes of results that may wait for the connection. Beyond this they are dropped, and the peer reports an
 * unknown outcome.
 */
const LATE_ANSWERS_BYTES_MAX = 32 * 1024 * 1024;
/** While more bytes wait to be sent to the peer, long values are held back and other results overtake them. */
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;
/** Bytes of different long values that may be held back; reads of further ones are refused. */
const HELD_BYTES_MAX = 96 * 1024 * 1024;
/** Bytes of operations that may wait for the shard; more are refused. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;

/** The part of a group that a server uses. */
type ServedGroup = Pick<ShardGroup, "shard" | "term" | "admission" | "locks" | "role" | "isStopped">;

interface WaitingOperation {
  readonly round: number;
  /** The term in which the asking node followed this one. */
  readonly followedTerm: number;
  readonly operation: Forwarded;
  /** The first tick at which it was waiting; null if there was none. */
  sinceMs: number | null;
}

interface HeldAnswer extends Pick<WaitingOperation, "sinceMs"> {
  readonly requestId: number;
  readonly result: Result;
  /** Long values that are equal share their bytes. */
  readonly value: object;
  readonly byteCount: number;
}

export class ForwardServer {
  readonly #group: ServedGroup;
  readonly peer: NodeId;
  readonly session: number;
  /** The peer does not wait for answers any more. */
  isLost = false;
  readonly #transport: ForwardTransport;
  readonly #wake: () => void;
  readonly #reader = new ByteReader("PROTOCOL", "a forwarded operation");
  readonly #command = new CommandReader();
  readonly #outcomes = new ByteWriter(4096);
  readonly #waiter: Waiter;
  /** The reply of a read may be held back or refused, unlike that of a pop. */
  readonly #readWaiter: Waiter = { resolve: (requestId, result) => this.#answer(requestId, result, true) };
  /** The index of the peer's newest write. Its reads with `afterOwnWrite` wait for this index. */
  #lastWriteIndex = 0;
  /** The term of that write. In a later term it is committed or lost before any read. */
  #lastWriteTerm = 0;
  /**
   * The newest of these writes that a read has waited for in this term. No later read may wait for less: it may
   * come from the same connection, which would then see an older state after a newer one.
   */
  #readFloorIndex = 0;
  /** The newest round in which an operation was refused. */
  #refusedRound = -1;
  /** In order of arrival. */
  #waiting: WaitingOperation[] = [];
  #waitingBytes = 0;
  /** In order of arrival. */
  #held: HeldAnswer[] = [];
  readonly #long = new LongResults();

  /** `session` identifies the asking process. Its answers are useless to any other process. */
  constructor(group: ServedGroup, peer: NodeId, session: number, transport: ForwardTransport, wake: () => void) {
    this.#group = group;
    this.peer = peer;
    this.session = session;
    this.#transport = transport;
    this.#wake = wake;
    this.#waiter = { resolve: (requestId, result) => this.#answer(requestId, result) };
  }

  /** Executes a frame of operations. Throws PROTOCOL if it does not parse. */
  onForward(body: Uint8Array): void {
    const reader = this.#reader.over(body);
    if (reader.u32() !== this.session) return;
    const round = reader.u32();
    const followedTerm = reader.u64();
    while (reader.remaining > 0) {
      this.#take({ round, followedTerm, operation: decodeForwarded(reader, this.#command), sinceMs: null });
    }
  }

  /** Executes waiting operations, as far as the shard keeps up. */
  pump(): void {
    if (this.#waiting.length === 0) return;
    let count = 0;
    for (; count < this.#waiting.length && this.#execute(this.#waiting[count]!); count++) {
      this.#waitingBytes -= workBytes(this.#waiting[count]!.operation.work);
    }
    this.#waiting.splice(0, count);
  }

  /** Whether an operation waits for the shard, or a result waits to be sent. */
  get awaitsTurn(): boolean {
    return this.isWaiting || this.#outcomes.length > 0;
  }

  /** Whether operations wait for the shard, or long values wait to be sent. */
  get isWaiting(): boolean {
    return this.#waiting.length > 0 || this.#held.length > 0;
  }

  /**
   * Drops operations that have waited since `longAgoMs`. The peer has reported an unknown outcome by then, so they must
   * not take effect after writes that the client has sent since, perhaps through another node.
   */
  expire(nowMs: number, longAgoMs: number): void {
    for (const answer of this.#held) answer.sinceMs ??= nowMs;
    this.#held = this.#held.filter(({ sinceMs }) => sinceMs! > longAgoMs);
    if (this.#held.length === 0) this.#long.clear();
    for (const waiting of this.#waiting) waiting.sinceMs ??= nowMs;
    const kept = this.#waiting.findIndex(({ sinceMs }) => sinceMs === null || sinceMs > longAgoMs);
    for (const { operation } of this.#waiting.splice(0, kept < 0 ? this.#waiting.length : kept)) {
      this.#waitingBytes -= workBytes(operation.work);
      this.#answer(operation.requestId, OVERLOADED);
    }
  }

  /** Passes the gathered results to the transport. Those that cannot be sent now stay for a later call. */
  flush(): void {
    while (this.#held.length > 0 && this.#hasRoom) {
      const { requestId, result } = this.#held.shift()!;
      this.#encode(requestId, result);
      if (this.#held.length === 0) this.#long.clear();
    }
    this.#send();
  }

  get #hasRoom(): boolean {
    return this.#transport.backlogBytes(this.peer) + this.#outcomes.length <= BACKLOG_BYTES_MAX;
  }

  #send(): void {
    const outcomes = this.#outcomes;
    if (outcomes.length === 0) return;
    const taken = this.#transport.frame(this.peer, FrameType.forwardReply, this.#group.shard, (writer) => {
      writer.u32(this.session);
      writer.raw(outcomes.written());
    });
    if (taken || outcomes.length > LATE_ANSWERS_BYTES_MAX) outcomes.reset(KEEP_BYTES_MAX);
  }

  #take(taken: WaitingOperation): void {
    if (this.#waiting.length === 0 && this.#execute(taken)) return;
    const { operation } = taken;
    if (this.#waitingBytes > WAITING_BYTES_MAX) return this.#answer(operation.requestId, OVERLOADED);
    const work = operation.work.kind === "write" ? operation.work.copy() : operation.work;
    this.#waiting.push({ ...taken, operation: { ...operation, work } });
    this.#waitingBytes += workBytes(work);
    this.#group.admission?.foresee(work);
  }

  /** Executes or refuses an operation; false if it has to wait. */
  #execute(taken: WaitingOperation): boolean {
    const { round, followedTerm, operation } = taken;
    const { requestId, work } = operation;
    const group = this.#group;
    const { admission } = group;
    if (admission === null && group.role === "leader" && !group.isStopped) return false;
    if (admission === null || round <= this.#refusedRound) {
      this.#refuse(round, requestId);
      return true;
    }
    if (admission.mustWait(work) || admission.isTooHeavy(work)) return false;
    if (group.locks.any && group.locks.blocks(work, this.#sourceOf(operation))) this.#park(taken);
    else this.#admit(admission, operation, followedTerm);
    return true;
  }

  #refuse(round: number, requestId: number): void {
    this.#refusedRound = Math.max(this.#refusedRound, round);
    this.#answer(requestId, null);
  }

  #sourceOf({ connection }: Forwarded): number {
    return connection === 0 ? 0 : sourceAt(this.peer, connection);
  }

  #park({ round, followedTerm, operation }: WaitingOperation): void {
    const work = operation.work.kind === "write" ? operation.work.copy() : operation.work;
    this.#group.locks.park({
      work,
      source: this.#sourceOf(operation),
      isAbandoned: () => this.isLost,
      resume: () => this.#admit(this.#group.admission!, { ...operation, work }, followedTerm),
      redirect: () => this.#refuse(round, operation.requestId),
      answer: (result) => this.#answer(operation.requestId, result),
    });
  }

  #admit(admission: Admission, operation: Forwarded, followedTerm: number): void {
    const { requestId, work } = operation;
    const outcome =
      work.kind === "write"
        ? admission.write(work, this.#waiter, requestId)
        : admission.read(work, this.#termsOf(operation, followedTerm), this.#readWaiter, requestId);
    if (typeof outcome === "number") this.#wrote(outcome);
    else if (outcome !== null) this.#answer(requestId, outcome);
  }

  #wrote(index: number): void {
    const { term } = this.#group;
    if (this.#lastWriteTerm !== term) this.#readFloorIndex = 0;
    this.#lastWriteTerm = term;
    this.#lastWriteIndex = index;
  }

  #termsOf({ afterOwnWrite, proof, connection }: Forwarded, followedTerm: number): ReadTerms {
    // A peer that knows the leader only from gossip cannot confirm it.
    const asker = followedTerm === this.#group.term ? this.peer : NO_NODE;
    // Unnamed connections of a peer count as one.
    const source = sourceAt(this.peer, connection);
    return { minIndex: this.#ownWriteIndex(afterOwnWrite), asker, proof, source };
  }

  #ownWriteIndex(afterOwnWrite: boolean): number {
    if (this.#lastWriteTerm !== this.#group.term) return 0;
    if (afterOwnWrite) this.#readFloorIndex = this.#lastWriteIndex;
    return this.#readFloorIndex;
  }

  #answer(requestId: number, result: Result | null, isRead = false): void {
    const mustWait = result !== null && (this.#held.length > 0 || !this.#hasRoom);
    const replied = mustWait && isRead && result.kind === "reply" ? replyBytes(result.reply) : 0;
    if (mustWait && hasLongValue(result)) {
      const kept = this.#long.keep(result);
      this.#hold({ requestId, result: kept, value: kept.value, byteCount: kept.value.length, sinceMs: null });
    } else if (replied > LONG_VALUE_BYTES)
      this.#hold({ requestId, result: result!, value: result!, byteCount: replied, sinceMs: null });
    else this.#encode(requestId, result);
    this.#wake();
  }

  #hold(answer: HeldAnswer): void {
    const sizes = new Map(this.#held.map(({ value, byteCount }) => [value, byteCount]));
    const isFull = !sizes.has(answer.value) && sizes.values().reduce((sum, size) => sum + size, 0) > HELD_BYTES_MAX;
    if (isFull) this.#encode(answer.requestId, OVERLOADED);
    else this.#held.push(answer);
  }

  #encode(requestId: number, result: Result | null): void {
    encodeForwardOutcome(requestId, result, this.#outcomes);
    if (this.#outcomes.length >= ANSWER_BYTES_MAX) this.#send();
  }
}

/** A number for a peer's connection that differs from those of all other connections, including this node's. */
function sourceAt(peer: NodeId, connection: number): number {
  return peer * 2 ** 32 + connection;
}
