/** A cursor that is used again sees every write, and keeps neither tables nor buffers between two walks. */
import { expect, spyOn, test } from "bun:test";
import { EMPTY_BYTES, text } from "../../../src/core/bytes/bytes.ts";
import { ReadAhead } from "../../../src/engine/sstable/read-ahead.ts";
import { Replica } from "../repair/replicas.ts";
import { BUCKET, put, type ShardHarness, testOptions } from "../shard-harness.ts";

function newShard(): Replica {
  const tree = { ...testOptions("").tree, tableIo: "direct", level0Tables: 8 };
  return new Replica({ tree });
}

function walk(shard: ShardHarness, isReverse = false) {
  using cursor = shard.shard.currentParts!.store.rangeCursor(BUCKET);
  const row = cursor.newestIn(BUCKET, { low: EMPTY_BYTES, high: null }, isReverse);
  let keys = "";
  for (; row.valid; row.next()) keys += text(row.key);
  return { cursor, row, keys };
}

test("a cursor is used again until the memtables or the tables change", () => {
  using shard = newShard();
  shard.run(put("b", "1"));
  shard.maintain("flush");
  const first = walk(shard);
  shard.run(put("c", "1"), put("a", "1"));
  expect([walk(shard).keys, walk(shard, true).keys]).toEqual(["abc", "cba"]);
  expect(walk(shard).cursor).toBe(first.cursor);
  shard.shard.currentParts!.store.rotate();
  shard.run(put("d", "1"));
  expect(walk(shard).keys).toBe("abcd");
});

test("a walk within a walk gets a cursor of its own", () => {
  using shard = newShard();
  using outer = shard.shard.currentParts!.store.rangeCursor(BUCKET);
  expect(walk(shard).cursor).not.toBe(outer);
});

test("an unused cursor keeps no table and no buffer", () => {
  using shard = newShard();
  for (const key of "ab") {
    shard.run(put(key, "1"));
    shard.maintain("flush");
  }
  using reads = spyOn(ReadAhead.prototype, "take");
  const { row } = walk(shard);
  expect(reads.mock.contexts.map(({ bytes }) => bytes.length)).toEqual([0, 0]);
  expect(row.bytes).toHaveLength(0);
  shard.maintain("compact");
  shard.settle();
  expect(shard.disk.files().filter((name) => name.endsWith(".sst"))).toHaveLength(1);
  expect(walk(shard).keys).toBe("ab");
});
