/**
 * Asks a peer and pairs its answer with the question. A call is one row, `PeerCall`: its two frames, their formats, and
 * how an answer names its question. A broken connection loses questions and answers, so every question has a limit.
 * Forwarded operations do not come this way, because they are batched and ordered (routing/forwarder.ts).
 * Main thread only.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { Field } from "../../core/bytes/message-fields.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import { CALL_FRAMES, type CallFrameType, type Frame } from "../../wire/peer-frame-format.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** How often the open questions are checked. */
const CHECK_MS = 20;

export interface PeerCall<Question, Answer> {
  readonly frames: readonly [question: CallFrameType, answer: CallFrameType];
  readonly question: Field<Question>;
  readonly answer: Field<Answer>;
  pairs(question: Question, answer: Answer): boolean;
}

/** The other end of a call. The node may be this one. The shard is NO_SHARD for a call that concerns the whole node. */
export interface Peer {
  readonly node: NodeId;
  readonly shard: number;
}

export interface Asking<Question> extends Peer {
  readonly question: Question;
  /** The question is sent again after this time, and on a new connection. Without it, one that cannot be sent fails. */
  readonly repeatMs?: number;
  /** Whether to give up now. */
  isOver(waitedMs: number): boolean;
}

/** The question's byte strings are valid during the call. The handler may answer later, or never. */
type Handler<Question, Answer> = (question: Question, from: Peer, answer: Answering<Answer>) => void;
/** Returns false if the answer could not be sent. */
export type Answering<Answer> = (answer: Answer) => boolean;
type AnyCall = PeerCall<unknown, unknown>;

interface OpenQuestion {
  readonly call: AnyCall;
  readonly asking: Asking<unknown>;
  readonly firstSentMs: number;
  lastSentMs: number;
  done(answer: unknown): void;
}

interface CallHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly environment: { readonly clock: Clock };
  readonly transport: Pick<PeerTransport, "frame">;
  readonly turns: { readonly isStopped: boolean; wake(): void };
}

export class PeerCalls {
  readonly frames: Record<number, (from: NodeId, frame: Frame) => void> = {};
  readonly #node: CallHost;
  readonly #handlers = new Map<AnyCall, Handler<never, unknown>>();
  readonly #open = new Set<OpenQuestion>();
  readonly #reader = new ByteReader("PROTOCOL", "a question or answer of a peer");
  #isChecking = false;

  constructor(node: CallHost) {
    this.#node = node;
    for (const type of Object.values(CALL_FRAMES))
      this.frames[type] = (from, { shard, body }) => this.received({ node: from, shard }, type, body);
  }

  /** A node serves every call that it makes. */
  serve<Question, Answer>(call: PeerCall<Question, Answer>, handler: Handler<Question, Answer>): void {
    this.#handlers.set(call, handler);
  }

  /** Calls `done` once: with the answer, whose byte strings are valid during the call, or with null. */
  ask<Question, Answer>(
    call: PeerCall<Question, Answer>,
    asking: Asking<Question>,
    done: (answer: Answer | null) => void,
  ): void {
    const nowMs = this.#node.environment.clock.monotonicMs();
    const open = { call, asking, firstSentMs: nowMs, lastSentMs: nowMs, done };
    this.#open.add(open);
    if (!this.tell(call, asking, asking.question) && asking.repeatMs === undefined) this.#end(open, null);
    this.#checkLater();
  }

  /** Sends a question without waiting for an answer. False if it could not be sent. */
  tell<Question>(call: PeerCall<Question, unknown>, { node, shard }: Peer, question: Question): boolean {
    // A copy, because a handler may keep its callback long after answering. `Asking` would keep the memory of the
    // requester.
    const to = { node, shard };
    if (to.node !== this.#node.identity.nodeId) return this.#send(to, call.frames[0], call.question, question);
    this.#handlers.get(call)?.(question as never, to, (answer) => {
      this.#answered(call, to, answer);
      return true;
    });
    return true;
  }

  /** Repeats the questions to this peer at the next check, because the last connection may have lost them. */
  connected(peer: NodeId): void {
    for (const open of this.#open) if (open.asking.node === peer) open.lastSentMs = Number.NEGATIVE_INFINITY;
  }

  /** Throws PROTOCOL if the frame does not parse. */
  received(from: Peer, type: CallFrameType, body: Uint8Array): void {
    for (const [call, handler] of this.#handlers) {
      const [questionType, answerType] = call.frames;
      if (type === answerType) this.#answered(call, from, call.answer.read(this.#reader.over(body)));
      if (type !== questionType) continue;
      const question = call.question.read(this.#reader.over(body)) as never;
      handler(question, from, (answer) => this.#send(from, answerType, call.answer, answer));
    }
  }

  #send<Value>({ node, shard }: Peer, type: CallFrameType, field: Field<Value>, value: Value): boolean {
    const isSent = this.#node.transport.frame(node, type, shard, (writer) => field.write(value, writer));
    this.#node.turns.wake();
    return isSent;
  }

  /** An answer that is late or repeated finds no question. */
  #answered(call: AnyCall, from: Peer, answer: unknown): void {
    for (const open of [...this.#open]) {
      const { node, shard, question } = open.asking;
      if (open.call === call && node === from.node && shard === from.shard && call.pairs(question, answer))
        this.#end(open, answer);
    }
  }

  #end(open: OpenQuestion, answer: unknown): void {
    if (this.#open.delete(open)) open.done(answer);
  }

  #checkLater(): void {
    if (this.#isChecking || this.#open.size === 0) return;
    this.#isChecking = true;
    const { clock } = this.#node.environment;
    clock.after(CHECK_MS, () => {
      this.#isChecking = false;
      for (const open of [...this.#open]) this.#check(open, clock.monotonicMs());
      this.#checkLater();
    });
  }

  #check(open: OpenQuestion, nowMs: number): void {
    const { call, asking } = open;
    if (this.#node.turns.isStopped || asking.isOver(nowMs - open.firstSentMs)) return this.#end(open, null);
    if (asking.repeatMs === undefined || nowMs - open.lastSentMs <= asking.repeatMs) return;
    open.lastSentMs = nowMs;
    this.tell(call, asking, asking.question);
  }
}
