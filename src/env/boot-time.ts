/**
 * Milliseconds since the machine was started, including suspension. JavaScript's own clocks (CLOCK_MONOTONIC) stop
 * during a suspension, so this asks the C library. A call costs about as much as `performance.now()`. Any thread.
 */
import { FFIType, ptr } from "bun:ffi";
import { cFunctions } from "./c-library.ts";

/** CLOCK_BOOTTIME. On macOS it is CLOCK_MONOTONIC that also runs while the machine is suspended. */
const CLOCK = process.platform === "darwin" ? 6 : 7;

/** A function that reads that clock; null if this system has none that can be called. */
export function openBootTime(): (() => number) | null {
  const symbols = cFunctions({ clock_gettime: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 } });
  // Seconds and nanoseconds, 64 bits each. The collector could move a small array that has no explicit buffer.
  const time = new Int32Array(new ArrayBuffer(16));
  const address = ptr(time);
  if (symbols === null || symbols.clock_gettime(CLOCK, address) !== 0) return null;
  return () => {
    symbols.clock_gettime(CLOCK, address);
    return time[0]! * 1000 + time[2]! / 1e6;
  };
}
