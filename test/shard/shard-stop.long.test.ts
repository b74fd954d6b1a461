/** A shard that is told to stop says how that ended, whatever its disk does. */
import { describe, expect, spyOn, test } from "bun:test";
import { EnvelopeError } from "../../src/core/errors.ts";
import { logIndex } from "../../src/core/ids.ts";
import { Log } from "../../src/engine/wal/log.ts";
import { SimDisk } from "../../src/sim/world/sim-disk.ts";
import { KIB, put, ShardHarness, testOptions } from "./shard-harness.ts";

test("a failure while it stops is told, and everything is there at the next start", () => {
  const disk = new SimDisk(1, { capacityBytes: 1 << 30, sync: null });
  using harness = new ShardHarness({ directory: "/data", disk, options: { stepBytes: KIB } });
  for (let i = 0; i < 40; i++) harness.run(put(`k${i}`, "x".repeat(500)));
  harness.send({ type: "flush", requestId: 1 });
  harness.shard.turn();
  const isWriting = (): boolean => disk.files().some((path) => path.endsWith(".sst"));
  while (!isWriting()) harness.shard.backgroundStep();
  disk.planCall("remove", 1, { kind: "fail", code: "IO" });
  harness.stop();
  expect(harness.ofType("failed").map(({ code }) => code)).toEqual(["IO"]);
  expect(harness.ofType("stopped")).toEqual([]);
  disk.kill();
  harness.reopen();
  expect(harness.content().size).toBe(40);
});

test("a failed write of the last proof is reported", () => {
  const disk = new SimDisk(1, { capacityBytes: 1 << 30, sync: null });
  using harness = new ShardHarness({ directory: "/data", disk });
  harness.run(put("k", "v"));
  using write = spyOn(Log.prototype, "write");
  write.mockImplementation(() => {
    throw new EnvelopeError("IO", "no next segment");
  });
  harness.stop();
  expect(harness.ofType("failed").map(({ code }) => code)).toEqual(["IO"]);
});

describe("a stop with time to spare", () => {
  const KEYS = 40;

  /** Fills two memtables, and leaves the log in a long segment with another one made in advance. */
  function filled(disk: SimDisk): ShardHarness {
    const log = { ...testOptions("/data").log, segmentBytes: 1024 * KIB };
    const tree = { ...testOptions("/data").tree, tableBytesMax: 1024 * KIB };
    const options = { log, tree, stepBytes: 256 * KIB };
    const harness = new ShardHarness({ directory: "/data", disk, memtableBytes: 1024 * KIB, options });
    for (let i = 0; i < KEYS; i++) {
      harness.run(put(`k${i}`, String(i).repeat(i < 10 ? 12_000 : 6_000)));
      if (i === 5) harness.send({ type: "flush", requestId: 1 });
      harness.shard.backgroundStep();
    }
    return harness;
  }

  const newDisk = (): SimDisk => new SimDisk(1, { capacityBytes: 1 << 30, sync: null });

  function expectEverything(harness: ShardHarness): void {
    const content = harness.content();
    expect(content.size).toBe(KEYS);
    for (const [key, value] of content) expect(value).toBe(key.slice(1).repeat(12_000 / (key.length - 1)));
  }

  test.each([
    ["leaves nothing to replay, and only a short segment to read", Number.MAX_SAFE_INTEGER, true],
    ["is not needed for the data", 0, false],
  ])("%s", (_, untilMs, isTidy) => {
    using harness = filled(newDisk());
    harness.stop(untilMs);
    expect(harness.ofType("stopped")).toHaveLength(1);
    for (let start = 0; start < 2; start++) {
      harness.reopen();
      harness.send({ type: "commit", commitIndex: logIndex(harness.lastIndex) });
      harness.shard.turn();
      const { store, log } = harness.shard.currentParts!;
      expect(store.active.entryCount === 0).toBe(isTidy);
      expect(log.recovery.segmentBytesRead < 300 * KIB).toBe(isTidy);
      expectEverything(harness);
      harness.stop(untilMs);
    }
  });

  test("does not add a segment for each short run", () => {
    const disk = newDisk();
    using harness = filled(disk);
    const segmentCount = (): number => disk.files().filter((path) => path.endsWith(".evp")).length;
    const countAtFirst = segmentCount();
    for (let run = 0; run < 24; run++) {
      harness.stop(Number.MAX_SAFE_INTEGER);
      harness.reopen();
      harness.run(put("short", "run"));
      while (harness.shard.backgroundStep());
    }
    expect(segmentCount()).toBeLessThanOrEqual(countAtFirst + 1);
  });

  test("ends at its time, in the middle of a flush", () => {
    using harness = filled(newDisk());
    let nowMs = 0;
    spyOn(harness.clock, "wallMs").mockImplementation(() => nowMs++);
    harness.stop(3);
    expect(harness.ofType("stopped")).toHaveLength(1);
    harness.reopen();
    expect(harness.shard.currentParts!.store.active.entryCount).toBeGreaterThan(0);
    expectEverything(harness);
  });

  test.each(["sync", "rename", "syncDirectory"] as const)(
    "loses nothing if any %s in it fails before a crash",
    (call) => {
      for (let nth = 1; ; nth++) {
        const disk = newDisk();
        using harness = filled(disk);
        disk.planCall(call, nth, { kind: "fail", code: "IO" });
        harness.stop(Number.MAX_SAFE_INTEGER);
        if (harness.ofType("stopped").length > 0) return expect(nth).toBeGreaterThan(2);
        disk.crash({ sector: 0 });
        harness.reopen();
        expectEverything(harness);
      }
    },
  );
});
