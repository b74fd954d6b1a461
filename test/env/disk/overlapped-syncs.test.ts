/** Syncs of several files that overlap. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { OverlappedSyncs } from "../../../src/env/disk/overlapped-syncs.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { temporaryDirectory } from "../../shard/shard-harness.ts";

/** A disk whose syncs take `syncMs`, and have been measured. */
function measuredDisk(syncMs: number) {
  const calls: string[] = [];
  const syncs = new OverlappedSyncs(() => disk.nowMs);
  const fileOf = (name: string) => ({
    sync() {
      disk.nowMs += disk.syncMs;
      calls.push(`sync ${name}`);
    },
    startSync() {
      const endMs = disk.nowMs + disk.syncMs;
      calls.push(`start ${name}`);
      return {
        hasEnded: () => disk.nowMs >= endMs,
        wait(timeoutMs: number) {
          disk.nowMs = Math.min(endMs, disk.nowMs + timeoutMs);
        },
        finish() {
          disk.nowMs = Math.max(endMs, disk.nowMs);
          calls.push(`finish ${name}`);
        },
      };
    },
  });
  const files = { a: fileOf("a"), b: fileOf("b") };
  const disk = {
    nowMs: 0,
    syncMs,
    syncs,
    /** The time for which other work could have woken the thread. */
    sleptMs: 0,
    wait: () =>
      syncs.wait((timeoutMs) => {
        disk.nowMs += timeoutMs;
        disk.sleptMs += timeoutMs;
      }),
    /** Begins a sync for each letter, and returns the calls that follow. */
    run(names: string): string {
      calls.length = 0;
      syncs.run(() => {
        for (const name of names) syncs.begin(files[name], (failure) => calls.push(`${failure ?? "done"} ${name}`));
      });
      return calls.join();
    },
  };
  for (let i = 0; i < 4; i++) disk.run("a");
  return disk;
}

test("very fast syncs stay on the calling thread", () => {
  expect(measuredDisk(0.01).run("ab")).toBe("sync a,done a,sync b,done b");
});

test("fast syncs overlap and end within the call, with one sync for each file", () => {
  const disk = measuredDisk(0.2);
  expect(disk.run("a")).toBe("sync a,done a");
  expect(disk.run("abba")).toBe("start b,sync a,done a,done a,finish b,done b,done b");
});

test("slow syncs leave the thread free, and each is reported when it has ended", () => {
  const disk = measuredDisk(4);
  expect(disk.run("a")).toBe("start a");
  expect([disk.wait(), disk.wait()]).toEqual([false, false]);
  expect(disk.run("b")).toBe("start b");
  while (!disk.wait());
  expect(disk.run("")).toBe("finish a,done a");
  expect(disk.syncs.isRunning).toBe(true);
});

test("other work can wake the thread during most of a slow sync, whose end is noticed at once", () => {
  const disk = measuredDisk(8);
  const begunMs = disk.nowMs;
  disk.run("a");
  while (!disk.wait());
  expect([disk.sleptMs, disk.nowMs - begunMs]).toEqual([6, 8]);
});

test("after the disk has become fast, syncs return to the calling thread", () => {
  const disk = measuredDisk(80);
  disk.syncMs = 0.2;
  for (let i = 0; i < 3; i++) {
    expect(disk.run("a")).toBe("start a");
    while (!disk.wait());
    disk.run("");
  }
  expect(disk.run("a")).toBe("sync a,done a");
});

test.skipIf(process.platform !== "linux")("a sync on the thread first ends the one in the background", () => {
  const directory = temporaryDirectory();
  const disk = new RealDisk();
  const [sound, failing] = [disk.open(`${directory}/a`, "create"), disk.open("/dev/full", "write")];
  const [ofSound, ofFailing] = [sound.startSync(), failing.startSync()];
  sound.sync();
  expect(() => failing.sync()).toThrow("EINVAL");
  expect([ofSound.hasEnded(), ofFailing.hasEnded()]).toEqual([true, true]);
  ofSound.finish();
  expect(() => ofFailing.finish()).toThrow("EINVAL");
  for (const file of [sound, failing]) file.close();
  rmSync(directory, { recursive: true });
});

test("a sync that hangs blocks the thread, even if it has other work", () => {
  const disk = measuredDisk(4);
  disk.syncMs = 60_000;
  disk.run("a");
  disk.nowMs += 150;
  expect(disk.run("")).toBe("finish a,done a");
});

test.skipIf(process.platform !== "linux")("a sync that fails in the background fails its file alone, for good", () => {
  const directory = temporaryDirectory();
  const disk = new RealDisk();
  const [first, last] = ["a", "b"].map((name) => disk.open(`${directory}/${name}`, "create"));
  const failing = disk.open("/dev/full", "write");
  const failures = [];
  disk.syncs.run(() => {
    for (const file of [first, failing, last]) file.beginSync((failure) => failures.push(failure));
    expect(failures).toEqual([]);
  });
  expect(failures).toMatchObject([null, { code: "IO", message: "cannot sync /dev/full: EINVAL" }, null]);
  failing.beginSync((failure) => failures.push(failure));
  expect(failures[3]).toBe(failures[1]);
  for (const file of [first, failing, last]) file.close();
  rmSync(directory, { recursive: true });
});
