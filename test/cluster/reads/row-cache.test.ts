/** The row cache answers with what the shard would answer, or not at all. */
import { expect, test } from "bun:test";
import { ArenaPool } from "../../../src/engine/memtable/arena-pool.ts";
import { MemtableSet } from "../../../src/engine/memtable/memtable-set.ts";
import { NewVersion } from "../../../src/engine/memtable/new-version.ts";
import { createShardMemory } from "../../../src/bridge/shard-memory.ts";
import { SharedState } from "../../../src/engine/memtable/shared-state.ts";
import { RowCache } from "../../../src/cluster/reads/row-cache.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { Random } from "../../../src/core/random.ts";
import { rangeOf } from "../../../src/record/command-format.ts";
import { ValueInPlace } from "../../../src/record/result.ts";

function shard(bytesMax = 64 * 1024, hashMask = 0x8000_003f) {
  const memory = createShardMemory(64 * 1024, 3);
  const state = new SharedState(memory.state);
  const pool = new ArenaPool(state, memory.arenas);
  const memtables = new MemtableSet(state, memory.arenas);
  const cache = new RowCache({ state, memtables }, bytesMax);
  state.noteTables();
  const readOf = (key, bucket = 1) => ({ bucket, key: rangeOf(utf8(key)), metadataOnly: false });
  // By default there are few hashes, so that different keys share them.
  const hashOf = (key) => murmur3(utf8(key), 0, key.length, 1) & hashMask;
  /** Returns the function by which the shard answers. */
  const miss = (key) => {
    const waiter = cache.missed(readOf(key), hashOf(key), { resolve() {} });
    return (value, expiryMs = 0) => waiter.resolve(0, new ValueInPlace(utf8(value), 0, value.length, expiryMs));
  };
  const find = (key, bucket = 1) => {
    const row = cache.find(readOf(key, bucket), hashOf(key));
    return row && [text(row.value), row.expiryMs];
  };
  /** Deletes the keys in the active arena, and retires it. */
  const retire = (...keys) => {
    for (const key of keys) {
      const version = new NewVersion().setKey(1, utf8(key), 0, key.length, hashOf(key) >>> 0);
      pool.active.insert(version.setStamp(1, 1, 1).setTombstone());
    }
    pool.rotate();
    const arena = memtables.oldestArena;
    memtables.retire(arena);
    pool.returned(arena);
  };
  return { state, memtables, miss, find, retire };
}

test("a key is kept at its second miss, with its expiry, for its own bucket", () => {
  const { miss, find } = shard();
  miss("a")("one", 4_102_444_800_000);
  expect(find("a")).toBeNull();
  miss("a")("one", 4_102_444_800_000);
  expect([find("a"), find("a", 2)]).toEqual([["one", 4_102_444_800_000], null]);
});

test.each([
  ["a snapshot", ({ memtables }) => memtables.recall()],
  ["damage that has been repaired", ({ state }) => [1, 0].map((count) => state.setQuarantined(count))],
])("%s ends the rows, and the answers that are under way", (_, happen) => {
  const own = shard();
  const { miss, find } = own;
  for (const key of ["a", "a", "b"]) miss(key)("old");
  const answerLate = miss("b");
  happen(own);
  expect(find("a")).toBeNull();
  miss("b");
  answerLate("old");
  expect([find("a"), find("b")]).toEqual([null, null]);
  miss("b")("new");
  expect(find("b")).toEqual(["new", 0]);
});

test("a retired arena ends the rows of its keys and the answers that are under way, and no other row", () => {
  const { miss, find, retire } = shard(64 * 1024, -1);
  for (const key of ["a", "a", "long b", "long b", "c", "c", "d"]) miss(key)(key);
  const answerLate = miss("d");
  retire("long b", "d");
  answerLate("old");
  expect(["a", "long b", "c", "d"].map((key) => find(key)?.[0])).toEqual(["a", undefined, "c", undefined]);
  miss("long b")("new");
  retire("c");
  expect(["a", "long b", "c"].map((key) => find(key)?.[0])).toEqual(["a", "new", undefined]);
});

test("a retired arena ends all rows if they are many, or if damage has ended them before", () => {
  const [many, damaged] = [shard(4 * 1024 * 1024, -1), shard(64 * 1024, -1)];
  for (let i = 0; i < 20_000; i++) many.miss(`${i >> 1}`)("v");
  for (let i = 0; i < 2; i++) damaged.miss("0")("v");
  expect([many.find("0")?.[0], damaged.find("0")?.[0]]).toEqual(["v", "v"]);
  for (const count of [1, 0]) damaged.state.setQuarantined(count);
  for (const { retire, find } of [many, damaged]) {
    retire();
    expect(find("0")).toBeNull();
  }
});

test("nothing is kept beside damage, or without memory", () => {
  const damaged = shard();
  damaged.state.setQuarantined(1);
  for (const { miss, find } of [damaged, shard(0)]) {
    for (let i = 0; i < 3; i++) miss("a")("one");
    expect(find("a")).toBeNull();
  }
});

test.each([1024, 1500.5, 8192])("%p bytes that overflow again and again never give another key's value", (bytesMax) => {
  const { miss, find } = shard(bytesMax);
  const random = new Random(1);
  let hitCount = 0;
  for (let i = 0; i < 20_000; i++) {
    const number = random.below(random.below(4) === 0 ? 400 : 4);
    const [key, value] = [`${number || ""}`, `${number}`.repeat(number % 120)];
    const found = find(key);
    if (found === null) miss(key)(value, number);
    else {
      expect(found).toEqual([value, number]);
      hitCount += 1;
    }
  }
  expect(hitCount).toBeGreaterThan(5000);
});
