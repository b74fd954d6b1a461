/**
 * Estimates the size of the answers to open reads: each counts as much as earlier ones, by a moving average that rises
 * at once and falls slowly. A connection takes no more requests while the estimate exceeds what may wait for a slow
 * reader.
 */
import { replyBytes } from "../../record/collections/reply-format.ts";
import type { Result } from "../../record/result.ts";

/** Assumed size of a value before the first one. */
const BYTES_AT_FIRST = 128 * 1024;

/** The bytes of the values in a result. */
export function valueBytesOf(result: Result): number {
  if (result.kind === "written") return valueBytesOf(result.result);
  if (result.kind === "results") return result.results.reduce((total, one) => total + valueBytesOf(one), 0);
  if (result.kind === "version" || result.kind === "stamped") return result.type === undefined ? result.valueBytes : 0;
  if (result.kind === "reply") return replyBytes(result.reply);
  return result.kind === "bytes" ? result.bytes.length : 0;
}

/** The length of all keys and values in a message. */
export function bytesIn(part: unknown): number {
  if (typeof part !== "object" || part === null) return 0;
  if (part instanceof Uint8Array) return part.length;
  return Object.values(part).reduce((total: number, inner) => total + bytesIn(inner), 0);
}

export class ReadEstimate {
  /** The estimate for all open reads. */
  bytes = 0;
  #openCount = 0;
  #bytesEach = BYTES_AT_FIRST;

  get openCount(): number {
    return this.#openCount;
  }

  opened(count = 1): void {
    this.#openCount += count;
    this.bytes += count * this.#bytesEach;
  }

  /** `count` reads have brought `byteCount` each. */
  answered(byteCount: number, count = 1): void {
    this.#openCount -= count;
    if (byteCount >= this.#bytesEach) this.#bytesEach = byteCount;
    else this.#bytesEach -= (this.#bytesEach - byteCount) >> 3;
    this.bytes = this.#openCount * this.#bytesEach;
  }

  /** The answers to the open reads are not needed any more. */
  abandoned(): void {
    this.#openCount = 0;
    this.bytes = 0;
  }
}
