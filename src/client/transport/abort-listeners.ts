/** Registers one listener at a signal for all calls that it can abort, because runtimes warn of many listeners as a leak. */

interface Listeners {
  readonly runs: Set<() => void>;
  readonly heard: () => void;
}

const known = new WeakMap<AbortSignal, Listeners>();

/** Runs `run` once when the signal is aborted. Returns the function that removes it. */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const listeners = known.get(signal) ?? listenTo(signal);
  listeners.runs.add(run);
  return () => {
    if (!listeners.runs.delete(run) || listeners.runs.size > 0) return;
    signal.removeEventListener("abort", listeners.heard);
    known.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Listeners {
  const runs = new Set<() => void>();
  const heard = (): void => {
    for (const run of [...runs]) run();
  };
  const listeners = { runs, heard };
  signal.addEventListener("abort", heard);
  known.set(signal, listeners);
  return listeners;
}
