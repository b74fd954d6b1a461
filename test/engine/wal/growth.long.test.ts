import { expect, spyOn, test } from "bun:test";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { grownSegmentBytes, SegmentPreparation } from "../../../src/engine/wal/segments/segment-preparation.ts";
import { open } from "../../../src/embedded.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { append, DIRECTORY, entriesOf, openLog } from "./log-kit.ts";
import { MemoryDisk } from "./memory-disk.ts";

const KIB = 1024;
const USUAL = 32 * 1024 * KIB;

test("segments double from a quarter of a MiB to the usual length", () => {
  const lengths = [0];
  while (lengths.at(-1) < USUAL) lengths.push(grownSegmentBytes(lengths.at(-1), USUAL));
  expect(lengths.slice(1).map((length) => length / KIB)).toEqual([256, 512, 1024, 2048, 4096, 8192, 16384, 32768]);
  expect(grownSegmentBytes(0, 8 * KIB)).toBe(8 * KIB);
});

test("a start begins a short segment, although the last one was long", () => {
  const disk = new MemoryDisk();
  const lastBytes = () => {
    const name = disk
      .list(DIRECTORY)
      .sort()
      .findLast((name) => name.endsWith(".evp"));
    return disk.readWhole(`${DIRECTORY}/${name}`).length;
  };
  const log = openLog(disk, USUAL);
  append(log, entriesOf(1, 30, 1, 100_000));
  append(log, [], 30);
  expect(lastBytes()).toBeGreaterThan(2048 * KIB);
  openLog(disk, USUAL);
  expect(lastBytes()).toBe(256 * KIB);
});

test("a new directory takes less than a MB, and grows with its data", async () => {
  using directory = temporaryDirectory();
  const disk = new RealDisk();
  const shard = `${directory.path}/shard-0000`;
  const byteCount = () => disk.list(shard).reduce((sum, name) => sum + disk.readWhole(`${shard}/${name}`).length, 0);
  const db = await open({ path: directory.path });
  await db.buckets.create("b");
  expect(byteCount()).toBeLessThan(1_000_000);
  for (let i = 0; i < 40; i++) await db.bucket("b").put(`k${i}`, "x".repeat(100_000));
  expect(byteCount()).toBeGreaterThan(4_000_000);
  expect(await db.bucket("b").get("k0")).toHaveLength(100_000);
  await db.close();
});

test.each([
  [100, false],
  [100_000, true],
])(
  "with %p bytes for each sync, segments are reserved instead of filled with zeros: %p",
  async (length, isReserved) => {
    using directory = temporaryDirectory();
    const db = await open({ path: directory.path });
    using allocations = spyOn(SegmentPreparation.prototype, "allocate");
    for (let i = 0; i < 30; i++) await db.bucket("0").put(`k${i}`, "x".repeat(length));
    await db.close();
    expect(allocations.mock.calls.length > 0).toBe(isReserved);
    await using again = await open({ path: directory.path });
    expect(await again.bucket("0").count()).toBe(30);
  },
);
