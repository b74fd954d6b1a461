/** A walk that takes remembered stretches counts what a model counts, and no change of the tables outlives them. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../../src/core/companions.ts";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { StoreRows } from "../../../src/modules/query/shard/store-rows.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { isVisible } from "../../../src/record/version.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { repair, Replicas } from "../repair/replicas.ts";
import { BUCKET, command, KIB, put, ShardHarness, u32 } from "../shard-harness.ts";

const SPACE = companionId(COMPANIONS.index, BUCKET);
/** The values of a document's only entry, and of one among several. */
const [ONLY, OTHER] = ["a.", "b."];
const SMALL = { stretchKeys: 4, writesMax: 12, bytesMax: 64 * KIB };
const KEY_COUNT = 200;
const ALL = { low: "0", high: "9" };

const keyOf = (i: number): string => String(i).padStart(4, "0");
const keysBelow = (count: number): string[] => Array.from({ length: count }, (_, i) => keyOf(i));
const entry = (key: string, value = ONLY, expiryMs = 0) => put(key, value, { bucket: SPACE, expiryMs });
const removal = (key: string) => command(CommandType.delete, key, { bucket: SPACE });
const storeOf = (shard: ShardHarness) => shard.shard.currentParts!.store;

function newShard(stretches = SMALL, more = {}): ShardHarness {
  const shard = new ShardHarness({ disk: new MemoryDisk(), directory: "/", options: { stretches }, ...more });
  const store = storeOf(shard);
  const write = store.write.bind(store);
  // The entries of these tests belong to no index, so this takes the place of its writer.
  store.write = (version) => {
    const atMs = shard.stamps.ms;
    const wasVisible = store.findKey(version.bucket, version.key()) && isVisible(store.kind, store.expiryMs, atMs);
    return write(version, { wasVisible, atMs, expiryMs: store.expiryMs });
  };
  return shard;
}

/** The entries of a range by their kind, and how many of them the walk has visited. */
function count(shard: ShardHarness, range = ALL, nowMs = shard.clock.nowMs, takes = () => true) {
  const counts = { only: 0, other: 0, visited: 0 };
  const visit = ({ bytes, start }, isLive: boolean): boolean => {
    if (isLive) counts[bytes[start] === utf8(ONLY)[0] ? "only" : "other"] += 1;
    counts.visited += Number(isLive);
    return true;
  };
  const take = (stretch): boolean => {
    const isTaken = takes();
    if (isTaken) counts.only += stretch.count;
    return isTaken;
  };
  new StoreRows(storeOf(shard), BUCKET, nowMs).withStretches().walk("entries", range, false, visit, take);
  return counts;
}

test.each(Array.from({ length: scaled(40) }, (_, i) => FIRST_SEED + i))(
  "counts agree with a model, seed %d",
  (seed) => {
    const random = new Random(seed);
    // Writes often find the small memtable full, and begin again.
    using shard = newShard({ ...SMALL, bytesMax: random.pick([2 * KIB, 64 * KIB]) }, { memtableBytes: 32 * KIB });
    const model = new Map<string, { value: string; expiryMs: number }>();
    let [takenCount, totalCount] = [0, 0];
    for (let round = 0; round < 400; round++) {
      const first = random.below(KEY_COUNT);
      const keys = Array.from({ length: random.pick([1, 1, 1, 2, 30]) }, (_, i) => keyOf(first + i));
      const value = random.chance(0.05) && keys.length < 3 ? OTHER : ONLY;
      const expiryMs = random.chance(0.8) ? 0 : shard.clock.nowMs + random.between(1, 200);
      const removes = random.chance(0.3);
      for (const key of keys) removes ? model.delete(key) : model.set(key, { value, expiryMs });
      shard.run(...keys.map((key) => (removes ? removal(key) : entry(key, value, expiryMs))));
      shard.settle();
      if (random.chance(0.01)) shard.maintain(random.pick(["flush", "compact"]));
      shard.stamps.pass(2);
      shard.clock.nowMs += 2;
      // The clock of a reader is ahead of the log by varying times.
      const nowMs = shard.clock.nowMs + (random.chance(0.05) ? random.below(100) : 0);
      const range = {
        low: keyOf(random.below(KEY_COUNT / 2)),
        high: keyOf(random.between(KEY_COUNT / 2, KEY_COUNT + 40)),
      };
      const living = [...model].filter(
        ([key, one]) => key >= range.low && key < range.high && (one.expiryMs === 0 || one.expiryMs > nowMs),
      );
      const only = living.filter(([, one]) => one.value === ONLY).length;
      const counts = count(shard, range, nowMs, () => random.chance(0.95));
      expect(counts, `round ${round}`).toMatchObject({ only, other: living.length - only });
      takenCount += living.length - counts.visited;
      totalCount += living.length;
    }
    expect(takenCount).toBeGreaterThan(totalCount / 50);
  },
);

test("a repeated count visits only its edges, also after writes and a compaction", () => {
  using shard = newShard();
  shard.run(...keysBelow(100).map((key) => entry(key)));
  expect(count(shard)).toMatchObject({ only: 100, visited: 100 });
  shard.run(entry("0010a"), entry("0050"), removal("0070"), removal("0071"), removal("0080a"));
  shard.maintain("compact");
  expect(count(shard)).toMatchObject({ only: 99, visited: 0 });
  expect(count(shard, { low: keyOf(2), high: keyOf(97) })).toMatchObject({ only: 94, visited: 3 });
});

test("many writes end a stretch, so that it does not grow for ever", () => {
  using shard = newShard();
  shard.run(...keysBelow(4).map((key) => entry(key)));
  count(shard);
  shard.run(...keysBelow(SMALL.writesMax).map((key) => entry(`0000${key}`)));
  expect(count(shard)).toMatchObject({ only: 16, visited: 0 });
  shard.run(entry("0001a"));
  expect(storeOf(shard).stretches.byteCount).toBe(0);
});

test("a write that does not know what it replaces ends its stretch, and no other", () => {
  using shard = new ShardHarness({ disk: new MemoryDisk(), directory: "/", options: { stretches: SMALL } });
  shard.run(...keysBelow(12).map((key) => entry(key)));
  count(shard);
  shard.run(entry(keyOf(5)));
  expect(count(shard)).toMatchObject({ only: 12, visited: 4 });
});

test("a key that has expired for its writer does not count twice for a reader whose clock is behind", () => {
  using shard = newShard();
  shard.run(...keysBelow(4).map((key) => entry(key, ONLY, shard.clock.nowMs + 10)));
  count(shard);
  shard.stamps.pass(10);
  shard.run(entry(keyOf(1)));
  expect(count(shard).only).toBe(4);
});

test("the memory of stretches is bounded", () => {
  using shard = newShard({ ...SMALL, bytesMax: KIB });
  shard.run(...keysBelow(KEY_COUNT).map((key) => entry(key)));
  for (let round = 0; round < 2; round++) {
    expect(count(shard).only).toBe(KEY_COUNT);
    expect(storeOf(shard).stretches.byteCount).toBeWithin(KIB, KIB + 256);
  }
});

test("the stretches of a fenced bucket end before a compaction drops its entries", () => {
  using shard = newShard();
  shard.run(...keysBelow(20).map((key) => entry(key)));
  count(shard);
  shard.run(command(CommandType.fence, `fence/${BUCKET}`, { bucket: SYSTEM_BUCKET, value: u32(BUCKET) }));
  shard.maintain("compact");
  expect(storeOf(shard).stretches.byteCount).toBe(0);
});

test("a quarantine and a repair each end all stretches", () => {
  using replicas = new Replicas(2, { stretches: SMALL });
  const [whole, broken] = replicas.all;
  const keys = keysBelow(40);
  replicas.write(...keys.map((key) => put(key, "a value".repeat(10))));
  for (const replica of replicas.all) replica.maintain("flush");
  broken.damage(/\.sst$/, 0, 0.5);
  replicas.reopen(broken);
  replicas.write(...keys.map((key) => entry(key)));
  count(broken);
  expect(count(broken)).toMatchObject({ only: 40, visited: 0 });
  expect(broken.shown(keys)).toContain("CORRUPTION");
  expect(count(broken)).toMatchObject({ only: 40, visited: 40 });
  expect(repair(whole, broken)).toBe("repaired");
  expect(count(broken)).toMatchObject({ only: 40, visited: 40 });
});
