/**
 * Timers that also run while a test framework replaces those of the runtime (`useFakeTimers` of bun:test, jest and
 * vitest), so that a database opened by such a test continues in real time. Bun fakes its timers internally, so a saved
 * reference to the function is faked too. A wait on shared memory is not. These timers do not keep the process alive
 * either.
 */
import type { Timer } from "./clock.ts";

/** Saved before a framework replaces it. */
export const realSetImmediate = globalThis.setImmediate;
export const realQueueMicrotask = globalThis.queueMicrotask;
export const realNextTick = process.nextTick;

/** All of these frameworks mark the function that they install. */
export function areTimersFake(): boolean {
  return Object.hasOwn(globalThis.setTimeout, "clock");
}

export function unfakedTimer(ms: number, run: () => void): Timer {
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const wait = Atomics.waitAsync(cell, 0, 0, Math.max(ms, 1));
  let isCancelled = false;
  void Promise.resolve(wait.value).then(() => {
    if (!isCancelled) run();
  });
  return {
    cancel: () => {
      isCancelled = true;
      Atomics.notify(cell, 0);
    },
  };
}
