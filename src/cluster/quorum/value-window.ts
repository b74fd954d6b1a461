/**
 * Limits the bytes of large values that a coordinator has under way. Without it, a burst of requests would fill the
 * links to the peers, which Raft shares, and every request of the burst would time out. Main thread only.
 */
import { type ErrorResult, errorResult } from "../../record/result.ts";

/** Smaller versions need no limit of their own, because the number of open requests to a peer is limited. */
export const LARGE_VERSION_BYTES = 1024;
export const WINDOW_BYTES = 16 * 1024 * 1024;
export const CROWDED = errorResult("UNAVAILABLE", "other requests with large values have used up the time of this one");

/** What a window needs of an operation (operation-runner.ts). */
interface Operation {
  deadlineMs: number;
  readonly isLate: boolean;
  readonly hasFailed: boolean;
  start(): void;
  fail(failure: ErrorResult): void;
}

export class ValueWindow {
  readonly #held = new Map<Operation, number>();
  /** In the order of arrival. */
  readonly #waiting = new Map<Operation, number>();
  #heldBytes = 0;
  #isAdmitting = false;

  /** Whether the operation has room for its value, which it then keeps until `release`. */
  take(operation: Operation, byteCount: number): boolean {
    const heldBytes = this.#held.get(operation) ?? 0;
    if (byteCount <= heldBytes) return true;
    // A read that has guessed too low may overdraw the window, because it would otherwise have to be repeated.
    if (heldBytes > 0 && this.#heldBytes - heldBytes >= 2 * WINDOW_BYTES) return false;
    if (heldBytes === 0 && (this.#waiting.size > 0 || this.#heldBytes >= WINDOW_BYTES)) return false;
    this.#hold(operation, byteCount);
    return true;
  }

  /** Starts an operation again when there is room. Call it only after `take` has returned false. */
  wait(operation: Operation, byteCount: number): void {
    this.#drop(operation);
    this.#waiting.set(operation, byteCount);
  }

  /** Waiting does not count against an operation's time as long as the ones before it succeed. */
  release(ended: Operation, nextDeadlineMs: number): void {
    if (!this.#drop(ended) || this.#isAdmitting) return;
    this.#isAdmitting = true;
    for (const [operation, byteCount] of this.#waiting) {
      if (this.#heldBytes >= WINDOW_BYTES) break;
      this.#waiting.delete(operation);
      this.#hold(operation, byteCount);
      if (!ended.hasFailed) operation.deadlineMs = nextDeadlineMs;
      if (operation.isLate) operation.fail(CROWDED);
      else operation.start();
    }
    this.#isAdmitting = false;
  }

  #hold(operation: Operation, byteCount: number): void {
    this.#drop(operation);
    this.#held.set(operation, byteCount);
    this.#heldBytes += byteCount;
  }

  #drop(operation: Operation): boolean {
    this.#heldBytes -= this.#held.get(operation) ?? 0;
    return this.#held.delete(operation);
  }
}
