/** Main tells a thread that hangs from one that is idle, works, waits for a core, or makes slow reads in a row. */
import { expect, test } from "bun:test";
import { Worker } from "node:worker_threads";
import { Pulse } from "../../src/bridge/pulse.ts";
import { createRing, RingConsumer } from "../../src/bridge/ring-buffer.ts";
import { activityOf } from "../../src/env/threads/system-thread.ts";
import { until } from "../until.ts";

function sampled(activity) {
  const ring = createRing(1024);
  const pulse = new Pulse(ring, activity);
  let nowMs = 0;
  const isBlocked = () => {
    nowMs += 100;
    return pulse.isBlocked(nowMs);
  };
  return { ring, memory: pulse.memory, isBlocked };
}

test("a thread that sleeps on its ring has no work, and is not blocked", () => {
  const { ring, isBlocked } = sampled();
  const consumer = new RingConsumer(ring);
  consumer.layDown();
  expect(isBlocked()).toBe(false);
  consumer.getUp();
  expect(isBlocked()).toBe(true);
});

test("a thread without progress is blocked only if it stays in one wait", () => {
  const activity = { isRunnable: true, waitCount: 0 };
  const { isBlocked } = sampled(() => activity);
  expect([isBlocked(), isBlocked()]).toEqual([false, false]);
  Object.assign(activity, { isRunnable: false, waitCount: 1 });
  expect([isBlocked(), isBlocked()]).toEqual([false, true]);
});

test("a real thread is blocked while it waits, and its work ends that", async () => {
  const source = (path) => JSON.stringify(Bun.resolveSync(`../../src/${path}`, import.meta.dir));
  const program = `const { memory, steps } = require("node:worker_threads").workerData;
    const thread = require(${source("env/threads/system-thread.ts")}).ownThread()?.thread ?? 0;
    const { noteWork } = require(${source("core/bytes/allocation.ts")});
    require(${source("bridge/pulse.ts")}).startPulse(memory, thread);
    Atomics.store(steps, 0, 1);
    Atomics.wait(steps, 0, 1);
    noteWork(1);
    Atomics.store(steps, 0, 2);`;
  const seen = [];
  let asksSystem = true;
  const { memory, isBlocked } = sampled((thread) => (asksSystem ? seen[seen.push(activityOf(thread)) - 1] : null));
  const steps = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(program, { eval: true, workerData: { memory, steps } });
  await using _ = { [Symbol.asyncDispose]: () => worker.terminate() };
  await until(() => Atomics.load(steps, 0) === 1 && isBlocked());
  if (process.platform === "linux") {
    expect([seen.at(-1).isRunnable, activityOf(process.pid).isRunnable]).toEqual([false, true]);
    expect(seen.at(-1).waitCount).toBeGreaterThan(0);
  }
  asksSystem = false;
  Atomics.store(steps, 0, 0);
  Atomics.notify(steps, 0);
  await until(() => Atomics.load(steps, 0) === 2);
  expect(isBlocked()).toBe(false);
});
