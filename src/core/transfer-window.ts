/**
 * How many bytes of a long transfer may be under way. While the link has room, more bytes hardly lengthen the time of a
 * request, and the window doubles with each round trip. Once it is full, they only wait in front of other traffic, and
 * the window halves. The rule is the same for many requests at once and for one request of the window's size.
 *
 * A window is only an upper limit. Its user reserves the bytes in the pool first (docs/internals/memory-pool.md).
 */

/** In multiples of the fastest request. */
const GROWS_BELOW = 2;
const SHRINKS_ABOVE = 3;
/** With faster requests than this, the transfer waits for processors and disks, and not for the link. */
const DISTANT_MS = 5;

/** The longest piece of a repair. Each of a shard's two sources keeps its last piece, and the connection has a copy. */
export function repairPieceBytesMax(inflightBytesMax: number): number {
  return Math.min(2 * 1024 * 1024, Math.floor(inflightBytesMax / 4));
}

export class TransferWindow {
  bytes: number;
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  #leastMs = Number.POSITIVE_INFINITY;

  constructor(bytesMin: number, bytesMax: number) {
    this.bytes = this.#bytesMin = bytesMin;
    this.#bytesMax = Math.max(bytesMin, bytesMax);
  }

  /** A request for `byteCount` bytes of the window was answered after this time. */
  answered(tookMs: number, byteCount: number = this.bytes): void {
    this.#leastMs = Math.min(this.#leastMs, tookMs);
    if (this.#leastMs < DISTANT_MS || tookMs > SHRINKS_ABOVE * this.#leastMs)
      this.bytes = Math.max(this.#bytesMin, this.bytes - Math.ceil(byteCount / 2));
    else if (tookMs < GROWS_BELOW * this.#leastMs) this.bytes = Math.min(this.#bytesMax, this.bytes + byteCount);
  }
}
