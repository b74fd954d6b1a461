/** A list finds the range around a key, also if the keys differ only behind the bytes that it keeps as numbers. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { bytesOfString } from "../../../src/core/bytes/bytes.ts";
import { ABOVE_ALL_KEYS, RangeList } from "../../../src/shard/store/range-list.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";

const KEYS = fc
  .tuple(fc.constantFrom(0, 5, 22, 30), fc.array(fc.constantFrom("\x00", "a", "\xff"), { maxLength: 3 }))
  .map(([length, rest]) => "a".repeat(length) + rest.join(""));

test("the place of a key is that of a search through all ranges", () => {
  const property = fc.property(fc.uniqueArray(KEYS), fc.array(KEYS), (bounds, keys) => {
    bounds.sort();
    const ends = bounds.length % 2 === 0 ? bounds.slice(1) : [...bounds.slice(1), ABOVE_ALL_KEYS];
    const ranges = ends.map((high, at) => ({ low: bounds[at], high }));
    const list = new RangeList();
    for (const range of ranges.toReversed()) list.insert(0, range);
    for (let at = 1; at < ranges.length; at += 2) expect(list.remove(at)).toBe(ranges.splice(at, 1)[0]);
    for (const key of [...keys, ...bounds]) {
      const place = list.placeOf(bytesOfString(`..${key}z`), 2, 2 + key.length);
      expect(place).toBe(ranges.findIndex(({ low, high }) => low <= key && key < high));
      expect(list.firstEndingAfter(key)).toBe(ranges.filter(({ high }) => high <= key).length);
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
});
