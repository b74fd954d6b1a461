/**
 * The clocks that JavaScript lacks, from the C library. Each function opens one and returns a function that reads it in
 * milliseconds, or null if this system has no such clock that can be called. Any thread.
 */
import { FFIType, ptr } from "bun:ffi";
import { cFunctions } from "./c-library.ts";

/** CLOCK_BOOTTIME. On macOS it is CLOCK_MONOTONIC that also runs while the machine is suspended. */
const BOOT_CLOCK = process.platform === "darwin" ? 6 : 7;
/** CLOCK_THREAD_CPUTIME_ID. */
const THREAD_CLOCK = process.platform === "darwin" ? 16 : 3;

/**
 * The time since the machine was started, including suspension, during which JavaScript's own clocks (CLOCK_MONOTONIC)
 * stop. A reading costs about as much as `performance.now()`.
 */
export function openBootTime(): (() => number) | null {
  return openClock(BOOT_CLOCK);
}

/** The processor time of the calling thread. A reading is a system call. */
export function openThreadTime(): (() => number) | null {
  return openClock(THREAD_CLOCK);
}

function openClock(clock: number): (() => number) | null {
  const symbols = cFunctions({ clock_gettime: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 } });
  // Seconds and nanoseconds, 64 bits each. The collector could move a small array that has no explicit buffer.
  const time = new Int32Array(new ArrayBuffer(16));
  const address = ptr(time);
  if (symbols === null || symbols.clock_gettime(clock, address) !== 0) return null;
  return () => {
    symbols.clock_gettime(clock, address);
    return time[0]! * 1000 + time[2]! / 1e6;
  };
}
