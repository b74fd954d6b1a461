/** Counts this thread's steps of work, so that another thread can see it advance (bridge/pulse.ts). Any thread. */

/** How the operating system sees a thread. */
export interface ThreadActivity {
  /** Whether it runs or waits for a core. */
  readonly isRunnable: boolean;
  /** How often it has begun to wait. A thread that makes one slow read after another raises this count. */
  readonly waitCount: number;
}

let counter: Int32Array = new Int32Array(1);

/** Long work calls this at least every few milliseconds. */
export function noteProgress(): void {
  counter[0]! += 1;
}

/** From now on, the steps are counted in the first of these words. */
export function reportProgressTo(words: Int32Array): void {
  counter = words;
}
