/** RANDOMKEY: each key of a bucket has the same chance, in memtables and in tables, overwritten and removed ones left out. */
import { expect, test } from "bun:test";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { BUCKET, put, ShardHarness } from "../shard-harness.ts";

const KEYS = 1000;
const DRAWS = 3000;

function drawn(harness) {
  const counts = new Map();
  for (let i = 0; i < DRAWS; i++) {
    const result = harness.read({
      type: "sample",
      bucket: BUCKET,
      random: murmur3(Buffer.from(`${i}`), 0, `${i}`.length, 1),
    });
    // The harness searches all replies for each answer.
    harness.replies.length = 0;
    const key = Buffer.from(result.bytes).toString();
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return counts;
}

test.each([false, true])("in tables: %p", (isFlushed) => {
  using harness = new ShardHarness();
  // Names that share prefixes unevenly: a choice by bytes would favour the few.
  const puts = Array.from({ length: KEYS }, (_, i) => put(i < 5 ? `a${i}` : `user:2026:${i}`, "x"));
  for (let i = 0; i < KEYS; i += 20) harness.run(...puts.slice(i, i + 20));
  if (isFlushed) harness.maintain("flush");
  const counts = drawn(harness);
  // Of 1,000 keys 950 are expected to come up, with a deviation of 6.
  expect(counts.size).toBeGreaterThan(915);
  expect(Math.max(...counts.values())).toBeLessThan(16);
});
