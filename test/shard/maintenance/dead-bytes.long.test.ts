/** The files of a shard follow its live data. The loads have small sizes and a moved clock. */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { BUCKET, command, KIB, put, ShardHarness, type TestCommand, testOptions, u32 } from "../shard-harness.ts";
import { atFullScale, SCALE, scaled } from "../../scale.ts";

const MEMTABLE_BYTES = 128 * KIB;
const VALUE = "v".repeat(500);
const SEPARATE = { values: { thresholdBytes: 400, collectBelow: 0.5, segmentBytes: 64 * KIB, hotKeyBytes: 0 } };

class AgeingShard extends ShardHarness {
  markCount = 0;

  constructor(tree = {}, options = {}, memtableBytes = MEMTABLE_BYTES) {
    const usual = testOptions("");
    const sizes = { blockBytes: 2 * KIB, tableBytesMax: 32 * KIB, levelBytesBase: 512 * KIB, level0Tables: 4 };
    // The writes of four seconds fill such a segment. One of 64 KiB would hold three, and be two fifths padding.
    const log = { ...usual.log, segmentBytes: 76 * KIB };
    const all = {
      tree: { ...usual.tree, ...sizes, ...tree },
      log,
      memtableAgeMs: 600_000,
      idleProofMs: 5000,
      stepBytes: 64 * KIB,
    };
    super({ disk: new MemoryDisk(), directory: "/", memtableBytes, options: { ...all, ...options } });
  }

  get fileBytes(): number {
    const { tableBytes, valueFileBytes } = this.stats();
    return tableBytes + valueFileBytes;
  }

  write(count: number, commandOf: (i: number) => TestCommand): void {
    for (let first = 0; first < count; first += 50) {
      this.replies = [];
      this.run(...Array.from({ length: Math.min(50, count - first) }, (_, i) => commandOf(first + i)));
      this.release(this.lastIndex + 1);
      this.settle();
    }
  }

  /** Lets time pass. The shard works only when it says that something is due, and gets the marks that it wants. */
  idle(ms: number): void {
    for (const endMs = this.clock.nowMs + ms; this.clock.nowMs < endMs; ) {
      const stepMs = Math.ceil(Math.min(endMs - this.clock.nowMs, Math.max(1, this.shard.idleMs)));
      this.clock.nowMs += stepMs;
      this.stamps.pass(stepMs);
      this.shard.turn();
      this.settle();
      if (this.state.wantedTimeMs !== this.clock.nowMs) continue;
      this.markCount += 1;
      this.write(1, () => command(CommandType.renewPins, "", { bucket: 0, value: u32(0) }));
    }
  }
}

const keyOf = (i: number, prefix = "k"): string => prefix + String(i).padStart(7, "0");
const remove = (key: string): TestCommand => command(CommandType.delete, key);

const TREES = [
  ["leveled", {}],
  ["tiered", { compaction: "tiered" }],
  ["with value files", SEPARATE],
];

describe.each(SCALE !== "small" ? TREES : TREES.slice(0, 1))("%s", (_, tree) => {
  test.each([
    ...atFullScale(["ascending keys expire", false, true]),
    ["random keys expire", true, true],
    ["ascending keys are deleted", false, false],
    ...atFullScale(["random keys are deleted", true, false]),
  ])("the files stay under 2.5 times the live data and a memtable while %s", (_, isRandom, expires) => {
    using shard = new AgeingShard(tree);
    const [perSecond, seconds] = [25, 20];
    const nameOf = (i: number): string => keyOf(isRandom ? (i * 7_654_321) % 9_999_991 : i);
    let peakBytes = 0;
    for (let second = 0; second < (SCALE === "full" ? 12 : 6) * seconds; second++) {
      const expiryMs = expires ? shard.clock.nowMs + seconds * 1000 : 0;
      const numbers = Array.from({ length: perSecond }, (_, i) => second * perSecond + i);
      const ended = expires || second < seconds ? [] : numbers.map((n) => remove(nameOf(n - seconds * perSecond)));
      const commands = [...numbers.map((n) => put(nameOf(n), VALUE, { expiryMs })), ...ended];
      shard.write(commands.length, (i) => commands[i]);
      shard.idle(1000);
      peakBytes = Math.max(peakBytes, shard.fileBytes);
    }
    expect(peakBytes).toBeLessThan(2.5 * perSecond * seconds * VALUE.length + MEMTABLE_BYTES);
    expect(shard.content().size).toBe(perSecond * (seconds - Number(expires)));
  });

  test("a prefix that has expired goes while only another one is written", () => {
    using shard = new AgeingShard(tree);
    shard.write(2000, (i) => put(keyOf(i), VALUE, { expiryMs: shard.clock.nowMs + 1_800_000 }));
    for (let round = 0; round < 12; round++) {
      shard.write(150, (i) => put(keyOf(i, "other"), VALUE));
      shard.idle(700_000);
      if (round > 2) expect(shard.fileBytes).toBeLessThan((tree === SEPARATE ? 5 : 3) * 150 * VALUE.length);
    }
    expect(shard.content().size).toBe(150);
  });

  test("an idle shard frees what expires, and then sleeps", () => {
    using shard = new AgeingShard(tree);
    shard.write(2000, (i) => put(keyOf(i), VALUE, { expiryMs: shard.clock.nowMs + 3_600_000 }));
    shard.idle(3_599_000);
    expect(shard.stats().deadBytes).toBeLessThan(shard.fileBytes / 3);
    expect(shard.markCount).toBe(0);
    shard.idle(10_000);
    expect([shard.fileBytes, shard.markCount, shard.stats().deadBytes]).toEqual([0, 1, 0]);
    shard.idle(100_000);
    expect(shard.shard.idleMs).toBe(Number.POSITIVE_INFINITY);
  });

  test("a snapshot holds deleted data, which goes after its end", () => {
    using shard = new AgeingShard(tree);
    shard.write(1000, (i) => put(keyOf(i), VALUE));
    const { store } = shard.shard.currentParts!;
    const snapshot = store.holdReadPoint();
    shard.write(1000, (i) => remove(keyOf(i)));
    shard.idle(3_600_000);
    expect(shard.stats().snapshotHeldBytes).toBeGreaterThan(900 * VALUE.length);
    for (let i = 0; i < 1000; i++) expect(store.findAsOf(BUCKET, utf8(keyOf(i)), snapshot.stamp)).toBe(true);
    snapshot.release();
    shard.idle(60_000);
    expect(shard.fileBytes).toBe(0);
  });

  test("overwrites at full speed write at most a tenth more than ordinary compactions alone", () => {
    const writtenWith = (pauseMs: number): number => {
      using shard = new AgeingShard(tree);
      const random = new Random(1);
      for (let round = 0; round < (SCALE === "full" ? 60 : 30); round++) {
        shard.write(100, () => put(keyOf(random.below(400)), VALUE));
        // No pass begins while the clock stands still.
        shard.clock.nowMs += pauseMs;
      }
      const { logBytes, flushBytes, compactionBytes } = shard.stats();
      return logBytes + flushBytes + compactionBytes;
    };
    expect(writtenWith(1000) / writtenWith(0)).toBeLessThan(1.1);
  });

  test.each([
    ["overwrite the data", false],
    ["write keys that expire", true],
  ])("short runs that %s compact when they stop", (_, expires) => {
    using shard = new AgeingShard({ ...tree, tableBytesMax: 512 * KIB, levelBytesBase: 8192 * KIB }, {}, 1024 * KIB);
    for (let run = 0; run < 20; run++) {
      const more = expires ? { expiryMs: shard.stamps.ms + 1 } : {};
      for (let i = 0; i < 30; i++) shard.run(put(keyOf(expires ? 30 * run + i : i), "v".repeat(10 * KIB), more));
      shard.release(shard.lastIndex + 1);
      shard.stop(shard.clock.nowMs + 2500);
      shard.reopen();
      expect(shard.fileBytes).toBeLessThan((tree === SEPARATE ? 12 : 10) * 300 * KIB);
    }
  });
});

test("a shard without dead data writes nothing and sleeps", () => {
  using shard = new AgeingShard();
  shard.write(1000, (i) => put(keyOf(i), VALUE));
  shard.idle(700_000);
  expect([shard.shard.idleMs, shard.markCount, shard.stats().deadBytes]).toEqual([Number.POSITIVE_INFINITY, 0, 0]);
});

test("a read-only shard frees nothing, also when it stops", () => {
  using shard = new AgeingShard({}, { isReadOnly: true });
  shard.write(2000, (i) => put(keyOf(i), VALUE, { expiryMs: shard.clock.nowMs + 1000 }));
  shard.idle(3_600_000);
  const { runCount, compactionCount } = shard.stats();
  shard.stop(shard.clock.nowMs + 2500);
  shard.reopen();
  expect([compactionCount, shard.markCount, shard.stats().runCount]).toEqual([0, 0, runCount]);
});

test("a few pointers among many short values count with their value files", () => {
  using shard = new AgeingShard({ ...SEPARATE, blockBytes: 256, tableBytesMax: 1024 * KIB });
  shard.write(5000, (i) => put(keyOf(i), "short"));
  shard.write(20, (i) => put(keyOf(i, "z"), "v".repeat(15 * KIB), { expiryMs: shard.clock.nowMs + 1000 }));
  shard.maintain("compact");
  expect(shard.stats()).toMatchObject({ tableCount: 1, valueFileCount: expect.not.closeTo(0) });
  shard.idle(10_000);
  expect(shard.stats().valueFileBytes).toBe(0);
});

test("tables whose pointers a sample misses are read whole one after the other, and not all at the start", () => {
  using shard = new AgeingShard({ ...SEPARATE, blockBytes: 256, tableBytesMax: 128 * KIB });
  shard.write(6000, (i) => put(keyOf(i), "s".repeat(300)));
  shard.maintain("flush");
  const expiryMs = shard.clock.nowMs + 1000;
  shard.write(240, (i) => put(`${keyOf(300 * (i % 20))}/${i}`, "v".repeat(15 * KIB), { expiryMs }));
  shard.maintain("compact");
  const { tree } = shard.shard.currentParts!;
  shard.idle(1500);
  expect(tree.liveTables.filter((table) => tree.samples.isRough(table)).length).toBeGreaterThan(0);
  shard.idle(300_000);
  expect(shard.stats().valueFileBytes).toBe(0);
});

/** Counts and lengths of the values that stay, and of the videos, which are deleted. */
const MIXES = {
  "photos in one block": { rows: [6000, 20], photos: [60, 6000], videos: [24, 40_000] },
  "photos in a few blocks": { rows: [6000, 20], photos: [200, 2500], videos: [24, 40_000] },
  "thumbnails in many blocks, and photos in one": {
    rows: [3000, 20],
    thumbs: [400, 400],
    photos: [20, 20_000],
    videos: [36, 40_000],
  },
  "photos that are nearly half of all values": { rows: [2000, 20], photos: [1200, 500], videos: [16, 45_000] },
  "videos that weigh a little less than the table": { rows: [6000, 100], videos: [14, 45_000] },
};

test.each(Object.keys(MIXES))("deleted videos leave the disk, whichever blocks the sample has: %s", (name) => {
  const ratios = Array.from({ length: scaled(24) + 5 }, (_, round) => {
    using shard = new AgeingShard(
      { ...SEPARATE, blockBytes: 512, tableBytesMax: 4096 * KIB, levelBytesBase: 65_536 * KIB },
      {},
      2048 * KIB,
    );
    const { videos, ...kept } = MIXES[name];
    // The rows of each round move the other keys to other blocks.
    shard.write(37 * round, (i) => put(keyOf(i, "a"), "short"));
    for (const [prefix, [count, length]] of Object.entries(kept))
      shard.write(count, (i) => put(keyOf(i, prefix), "v".repeat(length)));
    shard.maintain("compact");
    const liveBytes = shard.fileBytes;
    for (let i = 0; i < videos[0]; i++) shard.write(1, () => put(keyOf(i, "videos"), "v".repeat(videos[1])));
    shard.maintain("compact");
    shard.idle(60_000);
    shard.write(videos[0], (i) => remove(keyOf(i, "videos")));
    shard.idle(900_000);
    return shard.fileBytes / liveBytes;
  });
  expect(ratios.filter((ratio) => ratio > 1.5)).toEqual([]);
});

test("the number of value files levels off under random overwrites that leave a few values of each file", () => {
  using shard = new AgeingShard(SEPARATE);
  const random = new Random(1);
  for (let round = 0; round < 60; round++) {
    shard.write(200, (i) => put(i % 100 === 0 ? keyOf(200 * round + i, "kept") : keyOf(random.below(10)), VALUE));
    shard.maintain("flush");
    expect(shard.stats().valueFileCount).toBeLessThan(20);
  }
  for (let i = 0; i < 60 * 200; i += 100) expect(shard.get(keyOf(i, "kept"))).toBe(VALUE);
});

test("a value file goes when the collection of one table has made that of another pay", () => {
  const values = { ...SEPARATE.values, thresholdBytes: 1000, segmentBytes: 512 * KIB };
  const tree = { values, tableBytesMax: 64 * KIB, levelBytesBase: 65_536 * KIB, level0Tables: 8 };
  using shard = new AgeingShard(tree, { log: { ...testOptions("").log, segmentBytes: 512 * KIB } }, 1024 * KIB);
  // Among so many tables, one collection is a small change.
  shard.write(20_000, (i) => put(keyOf(i), VALUE));
  shard.maintain("compact");
  shard.idle(100_000);
  shard.write(17, (i) => put(`m${i}`, "v".repeat(1500)));
  shard.write(1, () => put(`${keyOf(50, "n")}/long`, "v".repeat(1000)));
  for (const prefix of "mno") shard.write(110, (i) => put(keyOf(i, prefix), VALUE));
  shard.maintain("flush");
  shard.write(1200, () => put("p", VALUE));
  shard.maintain("flush");
  shard.idle(100_000);
  const { valueFileBytes, valueBytesLive } = shard.stats();
  expect(valueFileBytes).toBeLessThan(2 * valueBytesLive);
});

test("among many tables, the passes that free expired keys do not wait for each other's long rest", () => {
  using shard = new AgeingShard({ blockBytes: 64, tableBytesMax: 64 }, { stepBytes: 1024 * KIB }, 4096 * KIB);
  const expiryMs = shard.clock.nowMs + 200_000;
  shard.write(8000, (i) => put(keyOf(i), "s".repeat(100)));
  shard.write(10, (i) => put(keyOf(i, "z"), "v".repeat(15 * KIB), { expiryMs }));
  shard.maintain("flush");
  expect(shard.stats().tableCount).toBe(8010);
  shard.idle(expiryMs - shard.clock.nowMs + 60_000);
  expect(shard.stats().tableCount).toBeLessThanOrEqual(8000);
});

test("the remains of mostly expired tables are joined", () => {
  using shard = new AgeingShard();
  shard.write(4000, (i) => put(keyOf(i), VALUE, { expiryMs: i % 50 === 0 ? 0 : shard.clock.nowMs + 1000 }));
  expect(shard.stats().tableCount).toBeGreaterThan(50);
  shard.idle(100_000);
  expect(shard.stats().tableCount).toBeLessThan(15);
  expect(shard.content().size).toBe(80);
});

test("a deleted range goes although its tombstones share a table with keys of the whole tree", () => {
  using shard = new AgeingShard();
  shard.write(6000, (i) => put(keyOf(i), VALUE));
  shard.maintain("compact");
  const before = shard.stats();
  shard.run(put("a", "first"), put("z", "last"));
  shard.write(600, (i) => remove(keyOf(3000 + i)));
  shard.idle(100_000);
  const after = shard.stats();
  expect(before.tableBytes - after.tableBytes).toBeGreaterThan(500 * VALUE.length);
  expect(after.compactionBytes - before.compactionBytes).toBeLessThan(before.tableBytes / 10);
  expect([shard.get(keyOf(2999)), shard.get(keyOf(3000)), shard.get(keyOf(3599))]).toEqual([VALUE, null, null]);
});

test.each(["the memtable", "tables"])("reads that keep skipping tombstones in %s get them removed", (place) => {
  using shard = new AgeingShard({ tableBytesMax: 2048 * KIB }, {}, 2048 * KIB);
  shard.write(1000, (i) => put(keyOf(i, "z"), VALUE));
  shard.write(2000, (i) => put(keyOf(i), ""));
  if (place === "tables") shard.maintain("compact");
  shard.write(2000, (i) => remove(keyOf(i)));
  if (place === "tables") shard.maintain("flush");
  const skippedByCount = (): number => {
    const { skippedKeys } = shard.stats();
    shard.read({
      type: "page",
      bucket: BUCKET,
      after: null,
      examineMax: 9000,
      bytesMax: 0,
      pattern: utf8("k*"),
      mode: "count",
    });
    return shard.stats().skippedKeys - skippedKeys;
  };
  shard.idle(100_000);
  expect(skippedByCount()).toBe(2000);
  for (let read = 0; read < 100; read++) skippedByCount();
  shard.idle(3000);
  expect(skippedByCount()).toBe(0);
});

test.each([
  ["one short value", put("k", "v")],
  ["no key", command(CommandType.renewPins, "", { bucket: 0, value: u32(0) })],
])("the log stays short over many runs that write %s", (_, written) => {
  using shard = new AgeingShard({}, { log: { ...testOptions("").log, segmentBytes: 16 * KIB } });
  for (let run = 0; run < 20; run++) {
    shard.write(1, () => written);
    shard.stop(shard.clock.nowMs + 2500);
    shard.reopen();
  }
  expect(shard.stats().segmentCount).toBeLessThan(4);
});
