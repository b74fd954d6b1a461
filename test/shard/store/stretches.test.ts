/** A walk that takes remembered stretches counts what a model counts, and no change of the tables outlives them. */
import { expect, spyOn, test } from "bun:test";
import { byteString, utf8 } from "../../../src/core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../../src/core/companions.ts";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { StoreRows } from "../../../src/modules/query/shard/store-rows.ts";
import { keyOf as keyOfRow, rangeOfPrefix } from "../../../src/indexing/rows.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { isVisible } from "../../../src/record/version.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { repair, Replicas } from "../repair/replicas.ts";
import { BUCKET, command, KIB, put, ShardHarness, u32 } from "../shard-harness.ts";

const SPACE = companionId(COMPANIONS.index, BUCKET);
/** The values of a document's only entry, and of one among several. */
const [ONLY, OTHER] = ["a.", "b."];
const SMALL = { stretchKeys: 4, pieceKeys: 2, writesMax: 12, bytesMax: 64 * KIB };
const KEY_COUNT = 200;
const ALL = { low: "0", high: "9" };

const keyOf = (i: number): string => String(i).padStart(4, "0");
const keysBelow = (count: number): string[] => Array.from({ length: count }, (_, i) => keyOf(i));
const entry = (key: string, value = ONLY, expiryMs = 0) => put(key, value, { bucket: SPACE, expiryMs });
const removal = (key: string) => command(CommandType.delete, key, { bucket: SPACE });
const storeOf = (shard: ShardHarness) => shard.shard.currentParts!.store;

function newShard(stretches = SMALL, more = {}, knows = () => true): ShardHarness {
  const shard = plainShard(stretches, more);
  const store = storeOf(shard);
  const write = store.write.bind(store);
  // The entries of these tests belong to no index, so this takes the place of its writer.
  store.write = (version) => {
    const atMs = shard.stamps.ms;
    const wasVisible = store.findKey(version.bucket, version.key()) && isVisible(store.kind, store.expiryMs, atMs);
    return write(version, knows() ? { wasVisible, atMs, expiryMs: store.expiryMs } : null);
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
  new StoreRows(storeOf(shard), BUCKET, nowMs).withStretches().walk("entries", range, false, visit, { take });
  return counts;
}

/** The group of a key is its first three characters. The walk pauses after each `visitsMax` keys. */
function countGroups(shard: ShardHarness, range = ALL, nowMs = shard.clock.nowMs, visitsMax = Infinity) {
  const groups: Record<string, number> = {};
  const add = (key: string, count: number) => (groups[key.slice(0, 3)] = (groups[key.slice(0, 3)] ?? 0) + count);
  const counter = {
    take({ low, high, count }): boolean {
      if (count === 0) return true;
      return low.length >= 3 && high <= rangeOfPrefix(low.slice(0, 3)).high && add(low, count) > 0;
    },
    groupOf: ({ keyMemory, keyStart }) => rangeOfPrefix(byteString(keyMemory, keyStart, keyStart + 3)),
  };
  let { low } = range;
  let visited = 0;
  const visit = (row, isLive: boolean): boolean => {
    if (!isLive) return true;
    add(keyOfRow(row), 1);
    low = `${keyOfRow(row)}\x00`;
    return ++visited % visitsMax !== 0;
  };
  const rows = new StoreRows(storeOf(shard), BUCKET, nowMs).withStretches();
  while (!rows.walk("entries", { low, high: range.high }, false, visit, counter) && low < range.high);
  return { groups, visited };
}

/** The JSON values of the bucket, which are all but `x`, and how many keys the walk has visited. */
function countKeys(shard: ShardHarness, range = { low: "", high: "" }, nowMs = shard.clock.nowMs) {
  const counts = { count: 0, visited: 0 };
  const visit = ({ bytes, start }, isLive: boolean): boolean => {
    counts.count += Number(isLive && bytes[start] !== utf8("x")[0]);
    counts.visited += Number(isLive);
    return true;
  };
  const take = ({ count }): boolean => {
    counts.count += count;
    return true;
  };
  new StoreRows(storeOf(shard), BUCKET, nowMs).walk("values", range, false, visit, { take });
  return counts;
}

function plainShard(stretches = SMALL, more = {}): ShardHarness {
  return new ShardHarness({ disk: new MemoryDisk(), directory: "/", options: { stretches }, ...more });
}

test.each(Array.from({ length: scaled(40) }, (_, i) => FIRST_SEED + i))(
  "counts agree with a model, seed %d",
  (seed) => {
    const random = new Random(seed);
    // Writes often find the small memtable full, and begin again.
    const sizes = random.pick([SMALL, { ...SMALL, stretchKeys: 12, pieceKeys: 3 }]);
    using shard = newShard(
      { ...sizes, bytesMax: random.pick([2 * KIB, 64 * KIB, 64 * KIB]) },
      { memtableBytes: 32 * KIB },
      () => random.chance(0.8),
    );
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
      if (random.chance(0.4)) {
        const groups = [...Map.groupBy(living, ([key]) => key.slice(0, 3))].map(([name, all]) => [name, all.length]);
        const counted = countGroups(shard, range, nowMs, random.pick([Infinity, 7]));
        expect(counted.groups, `round ${round}`).toEqual(Object.fromEntries(groups));
      }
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

test.each(Array.from({ length: scaled(40) }, (_, i) => FIRST_SEED + i))(
  "counts of a bucket's JSON values agree with a model, seed %d",
  (seed) => {
    const random = new Random(seed);
    using shard = plainShard(SMALL, { memtableBytes: 32 * KIB });
    const model = new Map<string, { value: string; expiryMs: number }>();
    const anyKey = (): string => random.pick(["", "", "z".repeat(30)]) + keyOf(random.below(40));
    let takenCount = 0;
    for (let round = 0; round < 400; round++) {
      const key = anyKey();
      const value = random.chance(0.1) ? "x" : random.pick(["{}", "1"]);
      const expiryMs = random.chance(0.8) ? 0 : shard.clock.nowMs + random.between(1, 200);
      const removes = random.chance(0.3);
      removes ? model.delete(key) : model.set(key, { value, expiryMs });
      shard.run(removes ? command(CommandType.delete, key) : put(key, value, { expiryMs }));
      shard.settle();
      if (random.chance(0.02)) shard.maintain(random.pick(["flush", "compact"]));
      shard.stamps.pass(2);
      shard.clock.nowMs += 2;
      if (random.chance(0.6)) continue;
      const nowMs = shard.clock.nowMs + (random.chance(0.05) ? random.below(100) : 0);
      const [low, high] = random.chance(0.5) ? ["", ""] : [anyKey(), `${anyKey()}a`].sort();
      const living = [...model].filter(
        ([key, one]) => key >= low && (high === "" || key < high) && (one.expiryMs === 0 || one.expiryMs > nowMs),
      );
      const counts = countKeys(shard, { low, high }, nowMs);
      expect(counts.count, `round ${round}`).toBe(living.filter(([, one]) => one.value !== "x").length);
      takenCount += living.length - counts.visited;
    }
    expect(takenCount).toBeGreaterThan(100);
  },
);

test("a repeated count of a bucket opens no cursor, also after puts and deletions", () => {
  using shard = plainShard();
  shard.run(...keysBelow(21).map((key) => put(key, "{}")));
  expect(countKeys(shard)).toEqual({ count: 21, visited: 21 });
  shard.run(put("0003", "1"), put("z", "2"), put("", "3"), command(CommandType.delete, "0007"));
  using cursors = spyOn(storeOf(shard), "rangeCursor");
  expect(countKeys(shard)).toEqual({ count: 22, visited: 0 });
  expect(cursors).not.toHaveBeenCalled();
  shard.run(put("0001", "x"));
  expect(countKeys(shard).count).toBe(21);
});

test("while the disk is cold, a count visits the keys of a written stretch, and of no other", () => {
  using shard = plainShard();
  shard.run(...keysBelow(8).map((key) => put(key, "{}")));
  countKeys(shard);
  shard.run(put("0001a", "{}"));
  storeOf(shard).cold.isCold = true;
  expect(countKeys(shard)).toEqual({ count: 9, visited: 5 });
});

test("a put into a counted bucket reads no table, and the next count looks up its key", () => {
  using shard = plainShard();
  shard.run(...keysBelow(8).map((key) => put(key, "{}")));
  shard.maintain("compact");
  countKeys(shard);
  using lookUps = spyOn(storeOf(shard).tree, "find");
  shard.run(put("0001", "1"), put("0001a", "1"), put("0001a", "2"), command(CommandType.delete, "0006"));
  expect(lookUps.mock.calls.filter(([, key, start, end]) => byteString(key, start, end).startsWith("0001"))).toEqual(
    [],
  );
  expect(countKeys(shard)).toEqual({ count: 8, visited: 0 });
});

test("a flush between a put and the next count does not hide a new key", () => {
  using shard = plainShard();
  shard.run(...keysBelow(8).map((key) => put(key, "{}")));
  countKeys(shard);
  shard.run(put("0001a", "1"));
  shard.maintain("flush");
  expect(countKeys(shard)).toEqual({ count: 9, visited: 5 });
});

test("a key that a compaction has dropped as expired does not count twice for a reader whose clock is behind", () => {
  using shard = plainShard();
  shard.run(...keysBelow(4).map((key) => put(key, "{}", { expiryMs: shard.clock.nowMs + 10 })));
  const nowMs = shard.clock.nowMs;
  countKeys(shard);
  shard.stamps.pass(3_600_000);
  shard.run(put("other", "1", { bucket: BUCKET + 1 }));
  shard.maintain("compact");
  shard.run(put(keyOf(1), "{}"));
  expect(countKeys(shard, undefined, nowMs).count).toBe(1);
});

test("each walk looks up a bounded number of written keys, and counts right meanwhile", () => {
  using shard = plainShard({ ...SMALL, bytesMax: 1024 * KIB }, { memtableBytes: 4096 * KIB });
  const keys = keysBelow(2000);
  shard.run(...keys.map((key) => put(key, "{}")));
  countKeys(shard);
  const added = keys.slice(0, 300).map((key) => `${key}a`);
  shard.run(...[...added, ...added].map((key) => put(key, "1")));
  expect(countKeys(shard)).toEqual({ count: 2300, visited: 2300 });
  shard.run(command(CommandType.delete, added[0]), command(CommandType.delete, added[299]));
  expect(countKeys(shard)).toEqual({ count: 2298, visited: 0 });
});

test("the notes of writes take bounded memory, and then end only the stretches of their keys", () => {
  using shard = plainShard();
  shard.run(...keysBelow(40).map((key) => put(key, "{}")));
  countKeys(shard);
  for (let i = 0; i < 300; i++) {
    shard.run(put(`0001-${i % 2}`, "1"));
    expect(storeOf(shard).stretches.byteCount).toBeLessThan(SMALL.bytesMax / 4);
  }
  expect(countKeys(shard)).toEqual({ count: 42, visited: 6 });
});

test("stretches end with their groups, so that a repeated count of groups opens no cursor", () => {
  using shard = newShard({ ...SMALL, stretchKeys: 16 });
  shard.run(...keysBelow(95).map((key) => entry(key)));
  count(shard);
  const { groups } = countGroups(shard);
  countGroups(shard);
  using cursors = spyOn(storeOf(shard), "rangeCursor");
  expect(countGroups(shard)).toEqual({ groups, visited: 0 });
  expect(count(shard)).toMatchObject({ only: 95, visited: 0 });
  expect(cursors).not.toHaveBeenCalled();
});

test("a stretch in which counts begin or end is split", () => {
  using shard = newShard({ ...SMALL, stretchKeys: 50, pieceKeys: 4 });
  shard.run(...keysBelow(150).map((key) => entry(key)));
  count(shard);
  expect(count(shard, { low: keyOf(5), high: keyOf(145) })).toMatchObject({ only: 140, visited: 90 });
  for (let i = 5; i < 50; i++)
    expect(count(shard, { low: keyOf(i), high: keyOf(150 - i) }).visited).toBeLessThan(2 * 8);
  expect(count(shard)).toMatchObject({ only: 150, visited: 10 });
});

test("a count whose end follows the new keys does not leave a stretch for each of them", () => {
  using shard = newShard({ ...SMALL, stretchKeys: 50, pieceKeys: 10, writesMax: 100 });
  for (let i = 0; i < 100; i++) {
    shard.run(entry(keyOf(i)));
    expect(count(shard, { low: "0", high: keyOf(i + 1) }).only).toBe(i + 1);
  }
  expect(storeOf(shard).stretches.byteCount).toBeLessThan(12 * 210);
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

test("stretches get longer until those of a large count fit into the memory", () => {
  using shard = newShard({ ...SMALL, bytesMax: 2 * KIB });
  shard.run(...keysBelow(KEY_COUNT).map((key) => entry(key)));
  for (let round = 0; round < 4; round++) count(shard);
  expect(count(shard)).toMatchObject({ only: KEY_COUNT, visited: 0 });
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
