/** Polls for a condition. A wait that fails names its condition and its line, which the timeout of a test does not. */
const WAIT_MS_MAX = 60_000;
/** Frequent polls would slow down what they wait for, so the pauses grow to this share of the wait so far. */
const PAUSE_SHARE = 1 / 10;
const PAUSE_MS_MAX = 250;

/** Returns the first result of `look` that is not false, null or undefined. */
export async function until<T>(look: () => T | Promise<T>, pauseMs = 20): Promise<NonNullable<Exclude<T, false>>> {
  const timedOut = new Error(`not true within ${WAIT_MS_MAX} ms: ${look}`);
  const beganMs = performance.now();
  for (let waitedMs = 0; waitedMs < WAIT_MS_MAX; waitedMs = performance.now() - beganMs) {
    const found = await look();
    if (found !== false && found !== null && found !== undefined) return found as NonNullable<Exclude<T, false>>;
    await Bun.sleep(Math.max(pauseMs, Math.min(PAUSE_MS_MAX, PAUSE_SHARE * waitedMs)));
  }
  throw timedOut;
}
