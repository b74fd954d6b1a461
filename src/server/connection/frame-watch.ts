/**
 * Measures how long a request has been incomplete, or a reply unread. The time begins anew with every request and after
 * enough progress. So a large value on a slow line is permitted, and one byte per second is not.
 */
import type { Clock } from "../../env/clock.ts";

/** Progress that restarts the time. */
export const FRAME_PROGRESS_BYTES = 4096;

export class FrameWatch {
  /** On the monotonic clock; 0 if nothing is incomplete. */
  sinceMs = 0;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #byteCount = 0;
  #commandCount = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  stop(): void {
    this.sinceMs = 0;
  }

  /**
   * Something is incomplete: `byteCount` more bytes have been transferred, after `commandCount` complete requests in
   * total.
   */
  progress(byteCount: number, commandCount: number): void {
    this.#byteCount += byteCount;
    const isSame = this.sinceMs !== 0 && this.#commandCount === commandCount;
    if (isSame && this.#byteCount < FRAME_PROGRESS_BYTES) return;
    this.sinceMs = this.#clock.monotonicMs();
    this.#commandCount = commandCount;
    this.#byteCount = 0;
  }
}
