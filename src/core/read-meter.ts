/**
 * Stops a read of a shard before it copies more than its reservation (memory-pool.ts). Code that copies bytes for a
 * result announces them here. Outside `metered` that has no effect. One meter for each thread.
 */

/**
 * A read may look at this much more than its reservation, because a short result often comes from a few longer pages.
 */
const SLACK_BYTES_MAX = 64 * 1024;
const SLACK_FACTOR = 64;

/** The outcome of a read that needs a larger reservation. */
export class BeyondReservation {
  readonly neededBytes: number;

  constructor(neededBytes: number) {
    this.neededBytes = neededBytes;
  }
}

let bytesMax = Number.POSITIVE_INFINITY;
let copiedBytes = 0;

export function metered<Value>(reservationBytes: number, read: () => Value): Value | BeyondReservation {
  bytesMax = reservationBytes + Math.min(SLACK_BYTES_MAX, SLACK_FACTOR * reservationBytes);
  copiedBytes = 0;
  try {
    return read();
  } catch (cause) {
    if (cause instanceof BeyondReservation) return cause;
    throw cause;
  } finally {
    bytesMax = Number.POSITIVE_INFINITY;
  }
}

/** Throws BeyondReservation. `restBytes` is about the most that the read will copy afterwards. */
export function willCopy(byteCount: number, restBytes = 0): void {
  copiedBytes += byteCount;
  if (copiedBytes > bytesMax) throw new BeyondReservation(copiedBytes + restBytes);
}
