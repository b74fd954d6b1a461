import { expect, test } from "bun:test";
import { compareBytes } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { type Table, tableFor } from "../../../src/engine/sstable/table.ts";
import { scaled } from "../../scale.ts";

/** The part of a table that a search uses. */
function tableOf(smallest: Uint8Array, largest: Uint8Array): Table {
  return { footer: { smallest, largest } } as Table;
}

/** Keys that share much: they have few different bytes, and some begin with others. */
function randomKey(random: Random, common: Uint8Array): Uint8Array {
  const own = Uint8Array.from({ length: random.below(10) }, () => random.below(3));
  return Uint8Array.from([...common, ...own]);
}

function distinctKeys(random: Random, common: Uint8Array, count: number): Uint8Array[] {
  const keys = Array.from({ length: count }, () => randomKey(random, common)).sort(compareBytes);
  return keys.filter((key, i) => i === 0 || compareBytes(keys[i - 1]!, key) !== 0);
}

test("finds the one table that spans a key, as looking at all of them does", () => {
  const random = new Random(7);
  for (let round = 0; round < scaled(300); round++) {
    const common = Uint8Array.from({ length: 4 + random.below(6) }, () => random.below(2));
    const keys = distinctKeys(random, common, 2 + random.below(60));
    // Keys of other buckets at the ends.
    if (round % 2 === 0) keys.unshift(Uint8Array.of(0, 0, 0, 0));
    if (round % 3 === 0) keys.push(Uint8Array.of(9, 9, 9, 9, 1));
    const run: Table[] = [];
    for (let i = 0; i < keys.length; i += 2) run.push(tableOf(keys[i]!, keys[i + 1] ?? keys[i]!));
    const targets = [...keys, ...Array.from({ length: 60 }, () => randomKey(random, common))];
    targets.push(...Array.from({ length: 20 }, () => randomKey(random, common.subarray(0, 3))));
    for (const target of targets) {
      const spans = run.find(
        ({ footer }) => compareBytes(footer.smallest, target) <= 0 && compareBytes(target, footer.largest) <= 0,
      );
      // Bytes after the target are ignored.
      const longer = Uint8Array.from([...target, 1, 2]);
      expect(tableFor(run, longer, target.length)).toBe(spans ?? null);
    }
  }
});

test("a run of one key finds that key only", () => {
  const key = Uint8Array.of(0, 0, 0, 1, 7, 7);
  const table = tableOf(key, key);
  expect(tableFor([table], key, key.length)).toBe(table);
  expect(tableFor([table], key, key.length - 1)).toBeNull();
  expect(tableFor([table], Uint8Array.of(...key, 0), key.length + 1)).toBeNull();
});
