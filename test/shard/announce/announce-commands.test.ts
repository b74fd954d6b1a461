/** A shard announces the keys of its log when entries arrive, and when it replays them. */
import { expect, test } from "bun:test";
import { logIndex } from "../../../src/core/ids.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { command, i64, KIB, put, ShardHarness, testOptions } from "../shard-harness.ts";
import { PageCacheModel } from "./page-cache-model.ts";

const KEYS = Array.from({ length: 300 }, (_, i) => `key ${1000 + i}`);
const increment = (key: string) => command(CommandType.increment, key, { value: i64(1n) });

/** Each counter has a block of its own, in one of about twenty tables. */
function coldShard(cache: PageCacheModel): ShardHarness {
  const tree = { ...testOptions("").tree, tableBytesMax: 64 * KIB };
  const harness = new ShardHarness({ memtableBytes: 4096 * KIB, options: { tree } });
  for (const key of KEYS) harness.append([put(key, "1"), put(`${key}+`, "x".repeat(4 * KIB))]);
  harness.maintain("flush");
  harness.stop();
  cache.evict();
  harness.reopen();
  cache.waitCount = 0;
  return harness;
}

test("a restart opens its tables together, and reads ahead across the entries that it replays", () => {
  using cache = new PageCacheModel();
  using harness = coldShard(cache);
  for (const key of KEYS) harness.append([increment(key)]);
  harness.stop();
  cache.evict();
  cache.waitCount = 0;
  harness.reopen();
  expect(KEYS.map((key) => harness.get(key))).toEqual(KEYS.map(() => "2"));
  expect(cache.waitCount).toBeWithin(2, 8);
});

test("a follower starts the reads of an entry before it is committed, and does not wait for them", () => {
  using cache = new PageCacheModel();
  using harness = coldShard(cache);
  const before = cache.fetchedPages;
  const index = harness.append(KEYS.slice(0, 100).map(increment), { applyThrough: 0 });
  harness.shard.turn();
  expect(cache.fetchedPages - before).toBeGreaterThan(80);
  expect(cache.waitCount).toBe(0);
  harness.send({ type: "commit", commitIndex: logIndex(index) });
  harness.shard.turn();
  expect(harness.resultsOf(index)).toHaveLength(100);
  expect(cache.waitCount).toBe(1);
});

test("plain puts read nothing", () => {
  using cache = new PageCacheModel();
  using harness = coldShard(cache);
  const before = cache.fetchedPages;
  harness.run(...KEYS.map((key) => put(key, "2")));
  expect(cache.fetchedPages).toBe(before);
});

test("a shard begins the reads of its queue without waiting, and tells whether they need the device", () => {
  using cache = new PageCacheModel();
  using harness = coldShard(cache);
  const begun = [KEYS[100], KEYS[200], KEYS[100]].map((key) => {
    harness.append([increment(key)]);
    return harness.shard.beginReads();
  });
  expect(begun).toEqual([true, true, false]);
  expect(cache.waitCount).toBe(0);
});
