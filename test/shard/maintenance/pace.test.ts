import { expect, test } from "bun:test";
import {
  compactionRatio,
  flushRatio,
  Instalments,
  type Pressure,
  writeDelayMicros,
} from "../../../src/shard/maintenance/pace.ts";

const MIB = 1024 * 1024;
const STEP = 128 * 1024;
const NO_PRESSURE: Pressure = { excessRuns: 0, level0Tables: 4, debtBytes: 0, debtBytesMax: 1024 * MIB };

function pressed(more: Partial<Pressure>): Pressure {
  return { ...NO_PRESSURE, ...more };
}

test("a flush paced by what is written ends before the arena is full, whatever the batches are", () => {
  for (const batch of [1, 30, 500, 1000].map((kib) => kib * 1024)) {
    const work = new Instalments(STEP);
    let done = 0;
    let used = 0;
    const arena = 64 * MIB;
    while (done < 2 * arena) {
      used += batch;
      expect(used, `batches of ${batch}`).toBeLessThan(arena);
      work.written(batch, 0);
      done += work.next(flushRatio(STEP, arena, done, { leftBytes: arena - used, arenaBytes: arena }));
    }
  }
});

test("a compaction of the whole debt ends before so many runs have come that writers are slowed", () => {
  const arena = 64 * MIB;
  const batch = 100 * 1024;
  const debtBytes = 512 * MIB;
  const work = new Instalments(STEP);
  let done = 0;
  let written = 0;
  while (done < debtBytes * 2) {
    written += batch;
    const excessRuns = Math.floor(written / arena);
    expect(excessRuns).toBeLessThan(4);
    work.written(batch, 0);
    done += work.next(compactionRatio(arena, pressed({ debtBytes, excessRuns })));
  }
});

test("the work for a large write is done in small instalments, all of it, and in whole bytes", () => {
  const work = new Instalments(STEP);
  work.written(0, 8 * MIB);
  const steps: number[] = [];
  for (; work.isBehind(2.5); expect(steps.length).toBeLessThan(100)) steps.push(work.next(2.5));
  steps.push(work.next(2.5));
  expect(Math.max(...steps)).toBe(4 * STEP);
  expect(steps.every(Number.isInteger)).toBe(true);
  const total = steps.reduce((sum, bytes) => sum + bytes, 0);
  expect(total).toBeWithin(20 * MIB, 20 * MIB + steps.length + 1);
  expect(work.next(2.5)).toBe(0);
});

test("no step is larger than a bounded number of steps, however far behind", () => {
  const work = new Instalments(STEP);
  work.written(1e12, 0);
  expect(work.next(3)).toBe(32 * STEP);
});

test("nothing is asked for and nobody is slowed while nothing is due", () => {
  expect(compactionRatio(64 * MIB, NO_PRESSURE)).toBe(0);
  const work = new Instalments(STEP);
  work.written(MIB, 0);
  expect(work.isBehind(0)).toBe(false);
  expect(work.next(0)).toBe(0);
  expect(writeDelayMicros(NO_PRESSURE)).toBe(0);
  expect(writeDelayMicros(pressed({ excessRuns: 4, debtBytes: 1024 * MIB }))).toBe(0);
});

test("the delay grows steadily with runs and with debt, up to a bound", () => {
  let last = 0;
  for (let excessRuns = 5; excessRuns <= 16; excessRuns++) {
    const delay = writeDelayMicros(pressed({ excessRuns }));
    expect(delay).toBeGreaterThan(last);
    last = delay;
  }
  expect(writeDelayMicros(pressed({ excessRuns: 1000 }))).toBe(last);
  expect(writeDelayMicros(pressed({ debtBytes: 4096 * MIB }))).toBe(last);
  expect(writeDelayMicros(pressed({ debtBytes: 1100 * MIB }))).toBeLessThan(last / 100);
});
