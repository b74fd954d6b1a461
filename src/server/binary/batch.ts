/**
 * Batches: one reply for each operation, in order. All values together must fit into one frame. An operation whose
 * value would not fit gets an error in its place.
 *
 * The size of a value is known only when it has been read. So independent operations are submitted in portions, each in
 * a turn of its own, and reads end once the values are too large. Main thread only.
 */
import type { Waiter } from "../../cluster/api/request.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Clock } from "../../env/clock.ts";
import { NIL, type Result } from "../../record/result.ts";
import type { OperationReply } from "../../wire/binary-messages.ts";
import { bytesIn, valueBytesOf } from "../port/value-bytes.ts";
import type { PendingRequests } from "./pending-requests.ts";
import { detachedResult, failure, operationReply, type ReplyForm } from "./replies.ts";

/** Largest size of a reply in its frame besides its value, except errors. */
const REPLY_BYTES = 64;
/** Operations with a value in one portion. The requests of our client have no more, so they are submitted at once. */
const PORTION_VALUES_MAX = 64;
/** A portion may read so many times the size of the reply. This limits the JSON that is parsed for fields. */
const PORTION_READ_FACTOR = 2;
const READ_TOO_LARGE = failure("TOO_LARGE", "the values of the batch are too large for one reply; ask for fewer");
const OLD_TOO_LARGE = failure("TOO_LARGE", "it was done, but the old value is too large for the reply of the batch");

/** Counts the bytes of the replies of one batch. */
class ReplyBudget {
  isExceeded = false;
  /** The bytes of the values that have fitted. */
  valueBytes = 0;
  #left: number;

  constructor(byteCount: number) {
    this.#left = byteCount;
  }

  fitted(form: ReplyForm, reply: OperationReply): OperationReply {
    const valueBytes =
      reply.type === "value"
        ? reply.value.length
        : reply.type === "list"
          ? bytesIn(reply) + reply.items.length * REPLY_BYTES
          : 0;
    if (valueBytes > 0 && valueBytes + REPLY_BYTES > this.#left) {
      this.isExceeded = true;
      return form.isWrite ? OLD_TOO_LARGE : READ_TOO_LARGE;
    }
    this.#left -= valueBytes + REPLY_BYTES;
    this.valueBytes += valueBytes;
    return reply;
  }
}

/** The replies to a transaction, valid as long as its result. */
export function atomicReplies(
  forms: readonly ReplyForm[],
  results: readonly Result[],
  replyBytesMax: number,
): readonly OperationReply[] {
  const budget = new ReplyBudget(replyBytesMax);
  return forms.map((form, i) => budget.fitted(form, operationReply(form, results[i] ?? NIL)));
}

export interface BatchWork {
  readonly forms: readonly ReplyForm[];
  /** The error of an operation that must not be submitted, or null. */
  problemAt(place: number): OperationReply | null;
  /** The position is the tag of the result. */
  submit(place: number, waiter: Waiter): void;
  done(replies: readonly OperationReply[]): void;
}

type OpenReads = Pick<PendingRequests, "openReadCount" | "readAnswered">;

/** Submits independent operations and collects their results. */
export class BatchRun implements Waiter {
  /** The replies are not needed any more: no further portion begins, and results are counted and dropped. */
  isDropped = false;
  readonly #work: BatchWork;
  readonly #clock: Clock;
  readonly #replies: OperationReply[];
  readonly #budget: ReplyBudget;
  readonly #reads: OpenReads;
  readonly #account: MemoryAccount;
  readonly #readBytesMax: number;
  #readBytes = 0;
  #next = 0;
  #waitingCount = 0;

  constructor(work: BatchWork, clock: Clock, reads: OpenReads, account: MemoryAccount, replyBytesMax: number) {
    this.#account = account;
    this.#work = work;
    this.#clock = clock;
    this.#replies = new Array(work.forms.length);
    this.#reads = reads;
    this.#budget = new ReplyBudget(replyBytesMax);
    this.#readBytesMax = PORTION_READ_FACTOR * replyBytesMax;
  }

  get hasUnsubmitted(): boolean {
    return !this.isDropped && this.#next < this.#replies.length;
  }

  submitPortion(): void {
    const work = this.#work;
    const skipsReads = this.#budget.isExceeded;
    this.#readBytes = 0;
    // Results may come during the loop, which must not end the portion.
    this.#waitingCount = 1;
    for (let valueCount = 0; this.hasUnsubmitted && valueCount < PORTION_VALUES_MAX; ) {
      const place = this.#next++;
      const { bringsValue, isWrite } = work.forms[place]!;
      const problem = work.problemAt(place) ?? (skipsReads && bringsValue && !isWrite ? READ_TOO_LARGE : null);
      if (problem !== null) {
        this.#replies[place] = problem;
        continue;
      }
      if (bringsValue) {
        valueCount += 1;
        this.#reads.openReadCount += 1;
      }
      this.#waitingCount += 1;
      work.submit(place, this);
    }
    this.#countDown();
  }

  resolve(place: number, result: Result): void {
    const form = this.#work.forms[place]!;
    if (form.bringsValue) {
      const byteCount = valueBytesOf(result);
      this.#reads.readAnswered(byteCount);
      this.#readBytes += byteCount;
    }
    const before = this.#budget.valueBytes;
    if (!this.isDropped) this.#replies[place] = this.#replyOf(form, result);
    if (this.#budget.valueBytes > before) this.#account.keep(this.#budget.valueBytes - before);
    this.#countDown();
  }

  #replyOf(form: ReplyForm, result: Result): OperationReply {
    if ((form.shape !== "field" && form.query === null) || this.#readBytes <= this.#readBytesMax)
      return detachedResult(this.#budget.fitted(form, operationReply(form, result)));
    this.#budget.isExceeded = true;
    return READ_TOO_LARGE;
  }

  #countDown(): void {
    this.#waitingCount -= 1;
    if (this.#waitingCount > 0) return;
    if (this.hasUnsubmitted) return this.#clock.soon(() => this.submitPortion());
    this.#account.keep(-this.#budget.valueBytes);
    this.#work.done(this.#replies);
  }
}
