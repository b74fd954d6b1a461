/** Runs many calls with a limited parallelism. */

const PARALLEL_MAX = 256;

/**
 * Runs all, at most PARALLEL_MAX at the same time, started in order. After a failure no more are started; it rejects with the first
 * failure when the running ones have ended.
 */
export async function inParallel<Item>(
  items: Iterable<Item>,
  run: (item: Item) => PromiseLike<unknown>,
): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const failures: unknown[] = [];
  let isExhausted = false;
  const lane = async (): Promise<void> => {
    while (failures.length === 0) {
      const next = iterator.next();
      isExhausted = next.done === true;
      if (next.done === true) return;
      try {
        await run(next.value);
      } catch (cause) {
        failures.push(cause);
      }
    }
  };
  const lanes: Promise<void>[] = [];
  while (!isExhausted && lanes.length < PARALLEL_MAX) lanes.push(lane());
  await Promise.all(lanes);
  if (failures.length > 0) throw failures[0];
}
