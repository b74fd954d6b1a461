/**
 * Keeps the process alive while work must be finished. Timers of the environment and threads do not keep it alive.
 */
const HOLD_MS = 60_000;

/** Keeps the process alive until the returned function is called. */
export function holdProcess(): () => void {
  const timer = setInterval(() => undefined, HOLD_MS);
  return () => clearInterval(timer);
}
