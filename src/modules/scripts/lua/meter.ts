/**
 * Counts the work and the memory of the program that runs now. One meter serves the thread: a machine loads its own
 * figures into it for each slice.
 *
 * Steps only decide when the machine next looks at its clock, so charging too many is harmless. Charging too few delays
 * a pause.
 */
import { Halt } from "./errors.ts";

/** Approximate sizes in the host's heap. */
export const SLOT_BYTES = 16;
export const STRING_BYTES = 32;
export const OBJECT_BYTES = 160;

export const meter = {
  /** Until the next checkpoint. */
  steps: 0,
  /** The bytes that the last census found alive, plus all that were allocated since. */
  bytes: 0,
  bytesMax: Number.POSITIVE_INFINITY,
};

/** Charges steps. True: a task should yield now. */
export function spend(steps: number): boolean {
  meter.steps -= steps;
  return meter.steps < 0;
}

/** Charges for comparing, hashing or copying so many bytes. */
export function spendOnBytes(byteCount: number): boolean {
  return spend(1 + (byteCount >>> 5));
}

/**
 * Call it before the allocation. Garbage counts until the next census, so only a multiple of the limit is refused here.
 */
export function allocate(byteCount: number): void {
  meter.bytes += byteCount;
  meter.steps -= byteCount >>> 5;
  if (byteCount > meter.bytesMax || meter.bytes > 3 * meter.bytesMax) throw outOfMemory();
}

export function outOfMemory(): Halt {
  return new Halt(`it needs more than ${meter.bytesMax} bytes of memory`);
}
