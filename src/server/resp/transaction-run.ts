/**
 * Executes EXEC. The handlers of the queued commands run as usual. But their reads and writes are collected as the
 * operations of one transaction, and their replies go to a separate stream. When the results arrive, each is passed to
 * its waiter, which completes that stream. The stream is the answer to EXEC.
 *
 *   queued commands → handlers ─┬─ reads and writes → operations → coordinator.transact ─→ results ─┐
 *                               └─ replies ────────→ stream ←─── waiters ←──────────────────────────┘
 *
 * So handlers need not know about transactions. Main thread only.
 */
import type { Waiter } from "../../cluster/api/request.ts";
import { assert } from "../../core/assert.ts";
import { resultBytes } from "../../record/result-bytes.ts";
import type { Result } from "../../record/result.ts";
import type { RespWriter } from "../../wire/resp-writer.ts";
import { errorReply } from "../command-api/texts.ts";
import type { ReplyStream } from "./reply-stream.ts";
import type { Step } from "../command-api/scripting.ts";

/** Writes the reply to EXEC. */
type Finish = (write: (reply: RespWriter) => void) => void;

export class TransactionRun implements Waiter {
  readonly replies: ReplyStream;
  /** Effects besides writes. They run if the transaction commits. */
  readonly effects: (() => void)[] = [];
  /** Work that follows the effects, one piece after the other. */
  readonly followUps: ((next: () => void) => void)[] = [];
  readonly steps: Step[] = [];
  /** Set if the effects must wait for the earlier commands of the connection. */
  inTurn: ((conclude: () => void) => void) | null = null;
  readonly #waiters: Waiter[] = [];
  readonly #tags: number[] = [];
  readonly #finish: Finish;
  #replyCount = 0;
  #isDecided = false;
  #isFinished = false;

  /** `replies` is empty and not shared until `finish` is called, which happens once. */
  constructor(replies: ReplyStream, finish: Finish) {
    this.replies = replies;
    this.#finish = finish;
  }

  /** Adds an operation or a script of the running handler; its result goes to `waiter`. */
  add(step: Step, waiter: Waiter, tag: number): void {
    this.steps.push(step);
    this.#waiters.push(waiter);
    this.#tags.push(tag);
  }

  /** A handler has returned; its reply is in the stream or has a slot there. */
  replied(): void {
    this.#replyCount += 1;
  }

  /** Every operation is decided, or there is none. */
  decided(): void {
    if (this.inTurn === null) this.#conclude();
    else this.inTurn(() => this.#conclude());
  }

  #conclude(): void {
    for (const run of this.effects) run();
    this.#runFollowUp();
    this.#isDecided = true;
    this.finishIfDone();
  }

  resolve(_tag: number, result: Result): void {
    if (result.kind !== "results") {
      this.#end((reply) => {
        // Only watched keys create conditions, so EXEC answers null.
        if (result.kind === "error" && result.code === "CONFLICT") reply.nullArray();
        else if (result.kind === "error") reply.error(errorReply(result.code, result.message));
        else assert(false, "a transaction has results or an error");
      });
      return;
    }
    assert(result.results.length === this.#waiters.length, "each operation has its result");
    this.replies.expect(resultBytes(result));
    for (const [i, one] of result.results.entries()) this.#waiters[i]!.resolve(this.#tags[i]!, one);
    this.decided();
  }

  /** Call it when a reply has been added after its handler returned. */
  finishIfDone(): void {
    if (!this.#isDecided || this.replies.openCount > 0) return;
    this.#end((reply) => {
      reply.array(this.#replyCount);
      this.replies.moveTo(reply);
    });
  }

  #runFollowUp(): void {
    this.followUps.shift()?.(() => this.#runFollowUp());
  }

  #end(write: (reply: RespWriter) => void): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.#finish(write);
    this.replies.abandon();
  }
}
