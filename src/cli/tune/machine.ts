/** Measures what the best settings depend on: the disk's syncs and bandwidth, and the time to wake a thread. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { median } from "./verdict.ts";

const PROBE_MS = 300;
const LARGE_BYTES = 8_000_000;
const SMALL_BYTES = 4_096;
/** Sleeps until the word is 1, and answers with 0. */
const ECHO = `const word = require("node:worker_threads").workerData;
for (;;) { Atomics.wait(word, 0, 0); Atomics.store(word, 0, 0); Atomics.notify(word, 0); }`;

export async function describeMachine(directory: string): Promise<string> {
  return `${availableParallelism()} cores, ${describeDisk(directory)}, waking a thread and back ${await wakeMicros()} µs`;
}

export function describeDisk(directory: string): string {
  const path = join(directory, "probe");
  const file = openSync(path, "wx");
  const bytes = randomBytes(LARGE_BYTES);
  const syncedWriteMicros = (length: number): number =>
    medianMicros(() => {
      writeSync(file, bytes, 0, length, 0);
      fdatasyncSync(file);
    });
  const bandwidth = Math.round(LARGE_BYTES / syncedWriteMicros(LARGE_BYTES));
  const disk = `sync ${syncedWriteMicros(SMALL_BYTES)} µs, synced writes ${bandwidth} MB/s`;
  closeSync(file);
  rmSync(path);
  return disk;
}

async function wakeMicros(): Promise<number> {
  const word = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(ECHO, { eval: true, workerData: word });
  await once(worker, "online");
  const micros = medianMicros(() => {
    Atomics.store(word, 0, 1);
    Atomics.notify(word, 0);
    Atomics.wait(word, 0, 1, PROBE_MS);
  });
  void worker.terminate();
  return micros;
}

function medianMicros(work: () => void): number {
  const times: number[] = [];
  for (const endMs = performance.now() + PROBE_MS; performance.now() < endMs || times.length < 3; ) {
    const startMs = performance.now();
    work();
    times.push(performance.now() - startMs);
  }
  return Math.ceil(median(times) * 1000);
}
