/** A disk with room for the log and for flushes, but not for the output of a compaction. */
import { expect, test } from "bun:test";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { SimDisk } from "../../../src/sim/world/sim-disk.ts";
import { command, KIB, put, ShardHarness, testOptions, u32 } from "../shard-harness.ts";

const KEY_COUNT = 3000;
const SMALL_BUCKET = 2;
const VALUE = "v".repeat(1000);

/** 3 MB in one level, and 1.5 MB free. */
function crowded() {
  const disk = new SimDisk(1, { capacityBytes: 1 << 28, sync: null });
  const tree = { ...testOptions("").tree, levelBytesBase: 8192 * KIB };
  const harness = new ShardHarness({ disk, directory: "/data", options: { tree }, memtableBytes: 4096 * KIB });
  for (let i = 0; i < KEY_COUNT; i += 100) {
    harness.run(...Array.from({ length: 100 }, (_, j) => put(`key${i + j}`, VALUE)));
  }
  harness.run(...Array.from({ length: 200 }, (_, i) => put(`key${i}`, VALUE, { bucket: SMALL_BUCKET })));
  harness.maintain("compact");
  harness.settle();
  disk.leaveRoom(1500 * KIB);
  return { harness, disk };
}

/** Adds a run that overlaps all tables. */
function addRun(harness, value) {
  harness.run(put("a", value), put("z", value));
  harness.maintain("flush");
}

function stuck() {
  const { harness, disk } = crowded();
  addRun(harness, "1");
  addRun(harness, "2");
  harness.settle();
  expect(harness.stats().runCount).toBe(3);
  return { harness, disk };
}

test("writes and flushes continue, and the compaction follows when there is room", () => {
  const { harness, disk } = stuck();
  expect(harness.state.writable).toBe(true);
  addRun(harness, "3");
  expect(harness.stats().runCount).toBe(4);
  disk.leaveRoom(8192 * KIB);
  harness.clock.nowMs += 1000;
  harness.settle();
  expect([harness.stats().runCount, harness.content().size, harness.get("z")]).toEqual([1, KEY_COUNT + 2, "3"]);
});

test("the pauses between attempts double up to a limit, and the shard wakes up after each", () => {
  const { harness } = stuck();
  harness.clock.nowMs += 60_000;
  for (const seconds of [2, 4, 8, 16, 32, 32]) {
    harness.settle();
    harness.shard.turn();
    expect(harness.shard.idleMs).toBe(seconds * 1000);
    harness.clock.nowMs += seconds * 1000;
  }
});

test("an emptied bucket gives its room back at once, beside a compaction that still does not fit", () => {
  const { harness, disk } = stuck();
  harness.run(command(CommandType.fence, `fence/${SMALL_BUCKET}`, { bucket: SYSTEM_BUCKET, value: u32(SMALL_BUCKET) }));
  harness.maintain("flush");
  harness.settle();
  expect(disk.freeBytes("")).toBeGreaterThan(1650 * KIB);
});

test("a flush takes the room of a running compaction", () => {
  const { harness, disk } = crowded();
  addRun(harness, "1");
  addRun(harness, "2");
  for (let i = 0; i < 10_000 && disk.freeBytes("") > 500 * KIB; i++) harness.shard.backgroundStep();
  disk.leaveRoom(0);
  addRun(harness, "3");
  expect([harness.stats().runCount, harness.state.writable]).toEqual([4, true]);
});

test("a request to compact everything is refused, and succeeds when there is room", () => {
  const { harness, disk } = stuck();
  expect(harness.ask({ type: "compact" }).result).toMatchObject({ code: "DISKFULL" });
  disk.leaveRoom(8192 * KIB);
  expect(harness.ask({ type: "compact" }).result).toMatchObject({ kind: "ok" });
  expect(harness.stats().runCount).toBe(1);
});
