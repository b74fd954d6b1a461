/** Hides the latency of a location by working on a few files at once. */

const FILES_AT_ONCE = 4;

/** The results in the order of the items. When the iteration ends, for any reason, no call is running. */
export async function* overlapped<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  call: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = [];
  try {
    for await (const item of items) {
      const result = call(item);
      // A failure is thrown when its turn comes.
      result.catch(() => undefined);
      if (running.push(result) === FILES_AT_ONCE) yield await running.shift()!;
    }
    while (running.length > 0) yield await running.shift()!;
  } finally {
    await Promise.allSettled(running);
  }
}
