/**
 * The room that large transfers cannot take, for requests (server/port/arrivals.ts) and for results (memory-pool.ts).
 * A slow client holds its memory for a long time. So a transfer that finds no common room may still begin if it fits
 * into the reserve beside the transfers that are not much larger than itself.
 *
 * Sizes are rounded up to powers of two, the *levels*. A transfer competes with its own level, with the lower ones, and
 * with the next higher one, because its buffer may have twice its size. Main thread only.
 */

/** The size of the reserve, as a share of the capacity of its room. */
export const RESERVE_SHARE = 1 / 8;
/** The lowest level has all sizes up to 64 KiB. */
const LOWEST_LEVEL_BITS = 16;
const SIZE_BYTES_MAX = 2 * 1024 * 1024;
/** The size of a *medium* transfer: 256 KiB of data, and their framing. */
export const MEDIUM_BYTES_MAX = 320 * 1024;
const COUNTED_BYTES_MAX = 2 * SIZE_BYTES_MAX;

export class SizeReserve {
  capacityBytes = 0;
  readonly #bytesByLevel = new Float64Array(levelOf(COUNTED_BYTES_MAX) + 1);

  /** Counts memory of a transfer of this size. A negative number gives it back. */
  count(sizeBytes: number, byteCount: number): void {
    if (byteCount !== 0 && sizeBytes <= COUNTED_BYTES_MAX) this.#bytesByLevel[levelOf(sizeBytes)]! += byteCount;
  }

  /**
   * Whether a transfer of this size may take so many bytes. One that `isGrowing` has got room before. It may have any
   * length, and would fill each level on its way, so it must be medium.
   */
  admits(sizeBytes: number, byteCount: number, isGrowing: boolean): boolean {
    if (sizeBytes > (isGrowing ? MEDIUM_BYTES_MAX : SIZE_BYTES_MAX)) return false;
    let usedBytes = byteCount;
    for (let level = levelOf(sizeBytes) + 1; level >= 0; level--) usedBytes += this.#bytesByLevel[level]!;
    return usedBytes <= this.capacityBytes;
  }
}

function levelOf(sizeBytes: number): number {
  return 32 - Math.clz32(Math.max(0, sizeBytes - 1) >>> LOWEST_LEVEL_BITS);
}
