import { expect, test } from "bun:test";
import { HashTable } from "../../src/core/hash-table.ts";
import { Random } from "../../src/core/random.ts";

test.each([1, 2, 3])("a table agrees with a Map while it grows and empties, seed %d", (seed) => {
  const random = new Random(seed);
  const table = new HashTable<object>();
  const model = new Map<number, object>();
  // Few low bits differ, so that hashes collide, also around the end of the table.
  const hashes = Array.from({ length: 20 * seed ** 2 }, () => ((random.u32() << 12) + random.between(-9, 9)) | 0);
  for (let step = 0; step < 2000; step++) {
    const hash = random.pick(hashes);
    const [known, value] = [model.get(hash), {}];
    if (random.chance(step % 1000 < 500 ? 0.7 : 0.1)) {
      expect(table.set(hash, value)).toBe(known);
      model.set(hash, value);
    } else if (known === undefined || random.chance(0.2)) table.delete(hash, value);
    else {
      table.delete(hash, known);
      model.delete(hash);
    }
    expect(hashes.filter((one) => table.get(one) !== model.get(one))).toEqual([]);
  }
});
