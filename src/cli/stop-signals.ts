/**
 * Signals that ask a command to end: the first one cleanly, a later one at once.
 *
 * One request may arrive as several signals within a moment: a supervisor or a terminal signals the whole process
 * group, and a wrapper in it (`bun run`, npm) passes its own signal on. So signals shortly after the first one are no
 * second request.
 */

/** The time in which a node must stop: four seconds for its clients, and five for its shards. Docker allows ten. */
export const STOP_MS_MAX = 9_000;
const EXIT_BASE = 128;
const NUMBERS = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const;
export type StopSignal = keyof typeof NUMBERS;
/** Signals that arrive within this time of the first one belong to it. */
const SAME_REQUEST_MS = 1_000;

/**
 * Aborts at the first signal, with its name as the reason. `again` gets the exit code for the second one. Signals in
 * `ignored` have no effect.
 */
export function stopSignals(
  ignored: readonly StopSignal[] = [],
  again: (code: number) => void = process.exit,
): AbortSignal {
  const stop = new AbortController();
  let isSameRequest = true;
  for (const signal of Object.keys(NUMBERS) as StopSignal[]) {
    process.on(signal, () => {
      if (ignored.includes(signal)) return;
      if (!stop.signal.aborted) {
        afterWaitingSignals(SAME_REQUEST_MS, () => {
          isSameRequest = false;
        });
        stop.abort(signal);
      } else if (!isSameRequest) again(exitCodeOf(signal));
    });
  }
  return stop.signal;
}

/** The exit code with which a shell reports a process that the signal has ended. */
export function exitCodeOf(signal: StopSignal): number {
  return EXIT_BASE + NUMBERS[signal];
}

/** A busy thread gets signals late. One more poll of the event loop handles those that came in time before `run`. */
function afterWaitingSignals(ms: number, run: () => void): void {
  setTimeout(() => setImmediate(run), ms).unref();
}

/** Resolves with the reason when the signal is aborted. */
export function whenAborted(signal: AbortSignal): Promise<string> {
  return new Promise((resolve) => {
    const onAbort = (): void => resolve(String(signal.reason));
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort, { once: true });
  });
}
