/**
 * Tells the log whether tables point to values in a segment that it wants to release. The log writes the bytes and
 * reports when it does not need them; the implementation decides about the file. The shard's thread only.
 */

export interface SegmentClaims {
  /** Whether the bytes of the segment must stay in place, even if a recovery copies its entries. */
  holds(segmentId: number): boolean;
  /** Whether tables have ever pointed into the segment. Its file must not be reused then. */
  everHeld(segmentId: number): boolean;
  /** Called when a segment has left the log. A held segment has been renamed to `keptSegmentPath` before. */
  released(segmentId: number): void;
}

/** The claims of a log into which no table points. */
export const NO_CLAIMS: SegmentClaims = { holds: () => false, everHeld: () => false, released: () => undefined };
