/**
 * Requests that the main thread of a shard's leader answers from its memory. `Dispatcher.call` sends one. It travels
 * like a read: it waits for a leader, and fails with UNAVAILABLE if its answer is lost or takes longer than
 * `requestTimeoutMs`. Only scripts may write, so they are settled like writes (settlement.ts). The node that serves
 * a call may have been deposed; `Admission.confirm` rules that out. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { type Done, errorResult } from "../../record/result.ts";
import type { CallSender, CallType } from "../api/operation.ts";
import type { ShardGroup } from "./shard-group.ts";

export interface ArrivedCall {
  /** The group accepts operations while the handler runs. */
  readonly group: ShardGroup;
  readonly body: Uint8Array;
  /** Undefined if this node has made the call. */
  readonly sender?: CallSender | undefined;
  /** To be called once, now or later. */
  readonly answer: Done;
}

/** A handler may throw an EnvelopeError before it has answered. */
type CallHandler = (call: ArrivedCall) => void;

export class LeaderCalls {
  readonly #handlers = new Map<number, CallHandler>();

  serve(type: CallType, handler: CallHandler): void {
    assert(!this.#handlers.has(type), "a type of call has one handler");
    this.#handlers.set(type, handler);
  }

  run(type: number, call: ArrivedCall): void {
    const handler = this.#handlers.get(type);
    if (handler === undefined) return call.answer(errorResult("PROTOCOL", `a leader call of unknown type ${type}`));
    const failure = caught(() => handler(call));
    if (failure instanceof EnvelopeError) call.answer(errorResult(failure.code, failure.message));
  }
}
