/** The merge of pages gives what sorting all keys gives, however the shards cut their pages. */
import { expect, test } from "bun:test";
import { PageMerge } from "../../src/core/key-merge.ts";
import { Random } from "../../src/core/random.ts";

test("every key comes once and in order, and at most one page of each shard is held", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const [shardCount, isReverse] = [random.between(1, 5), random.chance(0.5)];
    const keys = Array.from({ length: random.below(60) }, (_, i) => ({ n: i, shard: random.below(shardCount) }));
    if (isReverse) keys.reverse();
    const merge = new PageMerge(shardCount, { lower: null, upper: null, isReverse });
    const taken = [];
    for (let step = 0; !merge.isOver && step < 1000; step++) {
      for (const { shard, bounds } of merge.wanted()) {
        const rest = keys.filter(
          ({ n, shard: at }) => at === shard && n > (bounds.lower?.key[0] ?? -1) && n < (bounds.upper?.key[0] ?? 255),
        );
        const page = rest
          .slice(0, random.between(1, 4))
          .map(({ n }) => ({ key: Uint8Array.of(n), value: new Uint8Array(9) }));
        if (random.chance(0.7)) merge.give(shard, page, page.length < rest.length);
      }
      expect(merge.byteCount).toBeLessThanOrEqual(shardCount * 4 * 10);
      taken.push(...(merge.take()?.key ?? []));
    }
    expect({ seed, taken, left: merge.byteCount }).toEqual({ seed, taken: keys.map(({ n }) => n), left: 0 });
  }
});
