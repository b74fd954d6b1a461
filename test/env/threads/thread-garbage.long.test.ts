/** Buffers that survive a young collection do not pile up beside a large heap of shared or mapped memory. */
import { expect, test } from "bun:test";
import { join } from "node:path";

test.each([
  ["short-lived buffers", 0],
  ["long values, which count less,", 2 ** 20],
])("400 MiB of %s take less than 150 MiB beside 1 GiB of memtables", async (_, longBytes) => {
  const script = `
    import { edenGC } from "bun:jsc";
    import { THREAD_GARBAGE } from ${JSON.stringify(join(import.meta.dir, "../../../src/env/threads/thread-garbage.ts"))};
    globalThis.arena = new SharedArrayBuffer(2 ** 30);
    Bun.gc(true);
    const before = process.memoryUsage.rss();
    let peak = 0;
    for (let i = 0; i < 400; i++) {
      globalThis.held = new Uint8Array(2 ** 20).fill(1);
      edenGC();
      THREAD_GARBAGE.note(2 ** 20);
      THREAD_GARBAGE.discount(${longBytes});
      THREAD_GARBAGE.collectIfDue();
      peak = Math.max(peak, process.memoryUsage.rss() - before);
    }
    console.log(String(peak / 2 ** 20));`;
  const output = await Bun.spawn([process.execPath, "-e", script]).stdout.text();
  expect(Number.parseFloat(output)).toBeLessThan(150);
});
