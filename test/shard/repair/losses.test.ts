/** A damaged table of an earlier release has no summary of its keys, so only its range tells what it may have held. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { tableKeyOf } from "../../../src/engine/sstable/key-ranges.ts";
import { mayHaveBucket } from "../../../src/engine/sstable/table-contents.ts";
import { Losses } from "../../../src/shard/repair/losses.ts";

const footer = { contents: null, smallest: tableKeyOf(1, utf8("a")), largest: tableKeyOf(3, utf8("z")) };
const table = { damage: {}, damagedBlocks: [], footer };

function lossesWith(fenced: readonly number[], isAlone: boolean): Losses {
  return new Losses({ holdsFenced: () => false }, new Set(fenced), () => ({}), isAlone);
}

test("it is spared only if all buckets in its range are gone", () => {
  expect(
    [
      [1, 3],
      [1, 2, 3],
    ].map((fenced) => lossesWith(fenced, false).maySpare(table)),
  ).toEqual([false, true]);
});

test("newer versions never prove that its lost keys are hidden", () => {
  const check = lossesWith([], true).suffice({ table, lost: [{ footer }], keys: [] }, undefined);
  expect(check.next()).toEqual({ done: true, value: false });
});

test("it may hold any bucket", () => {
  expect(mayHaveBucket(null, 7)).toBe(true);
});
