/** Level 0 gathers more runs during a burst of writes, and is compacted as usual when reads begin or the writes pause. */
import { expect, test } from "bun:test";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { KIB, put, ShardHarness, testOptions } from "../shard-harness.ts";

const KEY_COUNT = 2000;

function filled(level0TablesMax = 6, keyCount = KEY_COUNT, disk = new RealDisk()) {
  const tree = { ...testOptions("").tree, level0TablesMax, levelBytesBase: 128 * KIB };
  const harness = new ShardHarness({ disk, options: { tree }, memtableBytes: 1024 * KIB });
  harness.run(...Array.from({ length: keyCount }, (_, i) => put(`key${i}`, "v".repeat(100))));
  harness.maintain("compact");
  return harness;
}

/** Overwrites every tenth key, `count` times. Returns the runs of level 0 after each flush. */
function flush(harness, count) {
  return Array.from({ length: count }, (_, round) => {
    harness.run(...Array.from({ length: KEY_COUNT / 10 }, (_, i) => put(`key${10 * i}`, `${round}`.padEnd(100))));
    harness.maintain("flush");
    return level0Runs(harness);
  });
}

function level0Runs(harness) {
  harness.settle();
  const { runCount, tablesPerLevel } = harness.stats();
  return runCount - tablesPerLevel.slice(1).filter((count) => count > 0).length;
}

test("unread tables gather runs up to the limit, which saves more than half of the rewriting", () => {
  using deferring = filled();
  using eager = filled(2);
  const before = eager.stats().compactionBytes;
  expect(flush(deferring, 6)).toEqual([1, 2, 3, 4, 5, 0]);
  expect(flush(eager, 6)).toEqual([1, 0, 1, 0, 1, 0]);
  expect(deferring.stats().compactionBytes - before).toBeLessThan((eager.stats().compactionBytes - before) / 2);
  // The runs went straight to the last level.
  expect(deferring.stats().runCount).toBe(1);
  expect(deferring.content()).toEqual(eager.content());
});

test("the gathered runs do not outgrow the data below them", () => {
  using harness = filled(6, 500);
  expect(flush(harness, 3)).toEqual([1, 2, 0]);
});

test("on a disk with little room the runs are compacted earlier", () => {
  const disk = new RealDisk();
  using harness = filled(6, KEY_COUNT, disk);
  disk.freeBytes = () => 600 * KIB;
  expect(flush(harness, 4)).toEqual([1, 2, 3, 0]);
});

test("reads make the compaction due, without slowing down writers", () => {
  using harness = filled(8);
  flush(harness, 7);
  for (let i = 0; i < 5000; i++) {
    harness.replies = [];
    harness.get("key1");
  }
  harness.shard.backgroundStep();
  expect(harness.state.writeDelayMicros).toBe(0);
  expect(level0Runs(harness)).toBe(0);
});

test("a pause of the writes makes it due, and the shard wakes up for that", () => {
  using harness = filled();
  flush(harness, 3);
  harness.clock.nowMs += 990;
  expect([level0Runs(harness), harness.shard.idleMs]).toEqual([3, 10]);
  harness.clock.nowMs += 10;
  expect(level0Runs(harness)).toBe(0);
});

test("background steps are shorter while requests arrive", () => {
  const [busy, idle] = [0, 100].map((pauseMs) => {
    using harness = new ShardHarness({ options: { stepBytes: 256 * KIB }, memtableBytes: 4096 * KIB });
    harness.run(...Array.from({ length: 1000 }, (_, i) => put(`key${i}`, "v".repeat(1000))));
    harness.settle();
    harness.send({ type: "flush", requestId: 1 });
    harness.shard.turn();
    harness.clock.nowMs += pauseMs;
    let stepCount = 0;
    for (; stepCount < 1000 && harness.ofType("done").length === 0; stepCount++) harness.shard.backgroundStep();
    return stepCount;
  });
  expect(busy).toBeWithin(4 * idle, 8 * idle);
});
