/**
 * Operations that are timed as one: those of one connection that arrived together and have the same command and bucket.
 * A pipeline so costs one entry in a histogram, not one for each command. Runs are reused (operations.ts). Main thread
 * only.
 */
import type { AnswerTimes } from "../../cluster/api/answer-times.ts";
import { text } from "../../core/bytes/bytes.ts";
import type { OperationKind } from "../../core/reports/node-figures.ts";
import type { TraceContext } from "../../core/reports/trace-context.ts";

const KEY_BYTES_KEPT = 64;
export const NO_KEY = -1;

export class TimedRun {
  command = "";
  /** The client wrote the command in capitals. */
  isUpperCase = false;
  bucket = "";
  kind: OperationKind = "other";
  count = 0;
  countMax = 0;
  /** On the monotonic clock: when the bytes were read, and when the first handler ran. */
  arrivedMs = 0;
  takenMs = 0;
  /** The times of the answer that completed the run. */
  times: AnswerTimes | null = null;
  trace: TraceContext | null = null;
  /** The code with which it failed, if the protocol's timer knows it. */
  error: string | null = null;
  /** The tag, or the number of replies, for which the protocol's timer waits. */
  awaited = 0;
  /** The next run of the same list. */
  next: TimedRun | null = null;
  /** The first operation's arguments, if they have been converted already. Otherwise only its key is kept. */
  texts: readonly string[] | null = null;
  argumentCount = 0;
  keyBytes = NO_KEY;
  readonly #key = new Uint8Array(KEY_BYTES_KEPT);

  /** Adds an operation of the same connection and arrival, if it belongs here. */
  takes(command: string, bucket: string): boolean {
    if (this.command !== command || this.bucket !== bucket || this.count === this.countMax) return false;
    this.count += 1;
    return true;
  }

  keepKey(bytes: Uint8Array, start: number, end: number): void {
    const key = this.#key;
    const kept = Math.min(end - start, KEY_BYTES_KEPT);
    for (let i = 0; i < kept; i++) key[i] = bytes[start + i]!;
    this.keyBytes = end - start;
  }

  /** The arguments after the command's name, shortened as Redis does it. */
  arguments(): readonly string[] {
    const key = this.keyBytes === NO_KEY ? [] : [shortened(this.#key.subarray(0, this.keyBytes), this.keyBytes)];
    const known = this.texts ?? key;
    const more = this.argumentCount - known.length;
    return more > 0 ? [...known, `... (${more} more arguments)`] : known;
  }
}

/** `kept` is the beginning of an argument of `byteCount` bytes. */
export function shortened(kept: Uint8Array, byteCount: number): string {
  return kept.length === byteCount ? text(kept) : `${text(kept)}... (${byteCount - kept.length} more bytes)`;
}
