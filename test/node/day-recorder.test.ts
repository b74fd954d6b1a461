/** The record of a node's last day, with a clock that the test turns and a real file. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { Random } from "../../src/core/random.ts";
import { DAY_BYTES, DAY_FILE, decodeDay, putMinute } from "../../src/core/reports/day-format.ts";
import { Histogram, NO_LATENCIES } from "../../src/core/reports/histogram.ts";
import { MINUTE_MS } from "../../src/core/reports/node-figures.ts";
import { DayRecorder } from "../../src/node/day-recorder.ts";

const ROOT = mkdtempSync(`${tmpdir()}/envelopedb-day-`);
afterAll(() => rmSync(ROOT, { recursive: true }));

/** A node that serves 10 writes a second. */
async function started(minute: number, directory = mkdtempSync(`${ROOT}/node-`)) {
  const time = { wallMs: minute * MINUTE_MS, monotonicMs: 0, due: null };
  const after = (ms: number, run: () => void) => {
    time.due = { ms, run };
    return { cancel: () => (time.due = null) };
  };
  const clock = { wallMs: () => time.wallMs, monotonicMs: () => time.monotonicMs, after };
  const warnings: unknown[] = [];
  const writes = new Histogram();
  const recorder = new DayRecorder({ clock, log: { warn: (_, { why }) => warnings.push(why) } }, directory, () => ({
    ...{ read: NO_LATENCIES, write: writes.read(), sync: NO_LATENCIES, errorCount: 0, cpuMs: time.monotonicMs / 4 },
    ...{ leaderChanges: 1, debtBytes: 0, residentBytes: 1e8, connections: 3 },
  }));
  await recorder.idle();
  const run = async (count: number) => {
    for (let i = 0; i < count; i++) {
      time.wallMs += time.due.ms;
      time.monotonicMs += time.due.ms;
      writes.add(10, time.due.ms / 100);
      time.due.run();
      await recorder.idle();
    }
  };
  const minutes = () => recorder.report().startsMs.map((ms) => ms / MINUTE_MS);
  return { recorder, time, warnings, run, minutes, directory, file: `${directory}/${DAY_FILE}` };
}

test("minutes survive without a stop, a pause stays a gap, and old minutes give way", async () => {
  const first = await started(1558);
  await first.run(3);
  const second = await started(1600.2, first.directory);
  await second.run(1);
  expect(second.minutes()).toEqual([1558, 1559, 1560, 1600]);
  expect(second.recorder.report().figures).toMatchObject({
    ...{ writesPerSecond: [10, 10, 10, 10], writeP50Ms: [7.5, 7.5, 7.5, 7.5], readP99Ms: [null, null, null, null] },
    ...{ cpu: [0.25, 0.25, 0.25, 0.25], leaderChanges: [0, 0, 0, 0] },
  });
  const third = await started(1558 + 1560, first.directory);
  await third.run(2);
  expect(third.minutes()).toEqual([1560, 1600, 3118, 3119]);
  const { size, mode } = statSync(first.file);
  expect([size, mode & 0o777, first.warnings]).toEqual([DAY_BYTES, 0o600, []]);
});

test("jumps of the clock distort no rate and leave no minute in the future", async () => {
  const node = await started(5000);
  await node.run(4);
  node.time.wallMs += 1e6 * MINUTE_MS;
  await node.run(1);
  expect(node.minutes()).toEqual([1_005_004]);
  node.time.wallMs -= (1e6 + 3) * MINUTE_MS;
  await node.run(1);
  expect(node.minutes()).toEqual([5000, 5001, 5002]);
  expect(node.recorder.report().figures.writesPerSecond).toEqual([10, 10, 10]);
});

test("a file that cannot be written causes one warning, and the figures stay in memory", async () => {
  const node = await started(5000);
  symlinkSync(`${node.directory}/missing/file`, node.file);
  await node.run(3);
  expect([node.minutes().length, node.warnings]).toEqual([3, ["ENOENT"]]);
  rmSync(node.file);
  await node.run(1);
  writeFileSync(node.file, Buffer.concat([readFileSync(node.file), Buffer.alloc(2 * DAY_BYTES, "junk")]));
  expect((await started(5004, node.directory)).minutes()).toEqual([5003]);
});

test("damage costs only the minutes that it touches", () => {
  const random = new Random(7);
  for (let round = 0; round < 20; round++) {
    const ring = new Uint8Array(DAY_BYTES).subarray(0, 64 * 50);
    for (let minute = 0; minute < 50; minute++) putMinute(ring, minute, { connections: minute });
    const [place, length] = [random.below(ring.length), random.below(ring.length)];
    ring[place] ^= random.between(1, 255);
    const sound = [...Array(length >> 6).keys()].filter((minute) => minute !== place >> 6);
    expect(decodeDay(ring.subarray(0, length), 50 * MINUTE_MS).figures.connections, `round ${round}`).toEqual(sound);
  }
});
