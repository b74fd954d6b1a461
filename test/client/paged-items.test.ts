/** The iterator of a query's loop behaves like an asynchronous generator, also if its calls are not awaited. */
import { expect, test } from "bun:test";
import { PagedItems } from "../../src/client/find/paged-items.ts";
import { Random } from "../../src/core/random.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const ITEMS = ["plain", "plain", "plain", "plain", "plain", "plain", "late", "late", "throws", "rejects"];
const CALLS = [...Array(20).fill("next"), "return", "throw"];
const seed = newSeed();

/** Returns the outcomes of the calls, and the work that they have caused. A null page fails. */
async function transcript(iteratorOf, pages: (string[] | null)[], calls: [name: string, isAwaited: boolean][]) {
  const work = [];
  async function* source() {
    try {
      for (const [at, page] of pages.entries()) {
        work.push(`page ${at}`);
        await null;
        if (page === null) throw "no page";
        yield page.map((kind, place) => `${kind} ${at} ${place}`);
      }
    } finally {
      work.push("closed");
    }
  }
  const itemOf = (item: string) => {
    work.push(item);
    if (item.startsWith("throws")) throw item;
    return item.startsWith("rejects") ? Promise.reject(item) : item.startsWith("late") ? Promise.resolve(item) : item;
  };
  const iterator = iteratorOf(source(), itemOf)[Symbol.asyncIterator]();
  const outcomes = [];
  for (const [name, isAwaited] of calls) {
    outcomes.push(iterator[name](name).catch((cause) => ({ cause })));
    if (isAwaited) await outcomes.at(-1);
  }
  return { outcomes: await Promise.all(outcomes), work };
}

async function* generator(pages, itemOf) {
  for await (const page of pages) for (const item of page) yield itemOf(item);
}

test(`random calls have the outcomes of a generator's, and cause the same work (seed ${seed})`, async () => {
  const random = new Random(seed);
  const listOf = (lengthMax: number, item) => Array.from({ length: random.below(lengthMax + 1) }, item);
  for (let left = scaled(10_000); left > 0; left--) {
    const pages = listOf(4, () => (random.chance(0.1) ? null : listOf(4, () => random.pick(ITEMS))));
    const calls = listOf(14, () => [random.pick(CALLS), random.chance(0.6)]);
    const own = await transcript((...given) => new PagedItems(...given), pages, calls);
    expect(own).toEqual(await transcript(generator, pages, calls));
  }
});
