import { expect, test } from "bun:test";
import { settingsForShards } from "../../src/node/config.ts";
import { settingsForAdded } from "../../src/node/added-shards.ts";

const MIB = 2 ** 20;

test("however often a node grows, the added shards fill at most an eighth of its plan with memtables", () => {
  const memoryBytes = 2048 * MIB;
  const follows = ["memtableBytes", "blockCacheBytes"];
  const memory = { memoryBytes, memtableArenas: 3, tableIo: "mmap", replayBytes: 256 * MIB, follows, ceiling: {} };
  const given = { ...memory, keyBytesMax: 1024, valueBytesMax: 16 * MIB, requested: { cores: 4, memory } };
  const first = settingsForShards(given, 1);
  let [shards, filledBytes] = [1, 0];
  for (const [growthCount, count] of [2, 4, 8, 16].entries()) {
    const added = settingsForAdded({ ...first, shards }, count, growthCount, given.valueBytesMax);
    expect(added.memtableBytes).toBeGreaterThan(given.valueBytesMax);
    expect(added.workers).toBe(Math.min(count, 3));
    filledBytes += (count - shards) * 3 * Math.min(added.memtableBytes, added.replayBytes);
    shards = count;
  }
  expect(filledBytes).toBeLessThanOrEqual(memoryBytes / 8);
});
