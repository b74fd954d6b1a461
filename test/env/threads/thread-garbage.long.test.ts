/** Buffers that survive a young collection do not pile up beside a large heap of shared or mapped memory. */
import { expect, test } from "bun:test";
import { join } from "node:path";

const source = (path: string): string => JSON.stringify(join(import.meta.dir, "../../../src", path));

test.each([
  ["messages", "noteWork(2 ** 20); collectIfDue()"],
  ["long values, which count less,", "noteWork(2 ** 20); discountWork(2 ** 20); collectIfDue()"],
  ["buffers within one command", "noteAllocated(2 ** 20)"],
])("400 MiB of %s take less than 150 MiB beside 1 GiB of memtables", async (_, notes) => {
  const script = `
    import { edenGC } from "bun:jsc";
    import { collectIfDue, discountWork, noteAllocated, noteWork } from ${source("core/bytes/allocation.ts")};
    import { startCollecting } from ${source("env/threads/thread-garbage.ts")};
    startCollecting(2 ** 30);
    globalThis.arena = new SharedArrayBuffer(2 ** 30);
    Bun.gc(true);
    const before = process.memoryUsage.rss();
    let peak = 0;
    for (let i = 0; i < 400; i++) {
      globalThis.held = new Uint8Array(2 ** 20).fill(1);
      edenGC();
      ${notes};
      peak = Math.max(peak, process.memoryUsage.rss() - before);
    }
    console.log(String(peak / 2 ** 20));`;
  const output = await Bun.spawn([process.execPath, "-e", script]).stdout.text();
  expect(Number.parseFloat(output)).toBeLessThan(150);
});

test("a worker whose heap does not grow sweeps it once a minute", async () => {
  const script = `
    import { noteAllocated } from ${source("core/bytes/allocation.ts")};
    import { startCollecting } from ${source("env/threads/thread-garbage.ts")};
    const sweptAt = [];
    let seconds = 0;
    performance.now = () => 1000 * seconds;
    Bun.gc = (sweeps) => sweeps && sweptAt.push(seconds);
    startCollecting();
    for (; seconds < 150; seconds += 10) noteAllocated(2 ** 25);
    postMessage(sweptAt);`;
  const worker = new Worker(URL.createObjectURL(new Blob([script])));
  const { data, message } = await new Promise((resolve) =>
    Object.assign(worker, { onmessage: resolve, onerror: resolve }),
  );
  worker.terminate();
  expect(data ?? message).toEqual([60, 120]);
});
