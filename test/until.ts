/** Polls for a condition. A wait that fails names its condition and its line, which the timeout of a test does not. */
const WAIT_MS_MAX = 60_000;

/** Returns the first result of `look` that is not false, null or undefined. */
export async function until<T>(look: () => T | Promise<T>, pauseMs = 20): Promise<NonNullable<Exclude<T, false>>> {
  const timedOut = new Error(`not true within ${WAIT_MS_MAX} ms: ${look}`);
  const deadlineMs = performance.now() + WAIT_MS_MAX;
  while (performance.now() < deadlineMs) {
    const found = await look();
    if (found !== false && found !== null && found !== undefined) return found as NonNullable<Exclude<T, false>>;
    await Bun.sleep(pauseMs);
  }
  throw timedOut;
}
