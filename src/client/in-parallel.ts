/** Runs many calls with a limited parallelism. */

const PARALLEL_MAX = 256;

/**
 * Runs a function for each item, started in order and at most PARALLEL_MAX at a time. After a failure it starts no
 * more, waits for the running ones, and rejects with the first failure.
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
