import { expect, test } from "bun:test";
import { Random } from "../../src/core/random.ts";
import { ChunkQueue } from "../../src/wire/chunk-queue.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

test("bytes leave in the order in which they came, however they were cut", () => {
  const seed = newSeed();
  const random = new Random(seed);
  const queue = new ChunkQueue();
  let pushed = 0;
  let shifted = 0;
  for (let step = 0; step < scaled(3_000); step++) {
    if (random.below(5) < 3) {
      const chunk = new Uint8Array(random.below(3) === 0 ? random.below(6_000) : random.below(20));
      for (let i = 0; i < chunk.length; i++) chunk[i] = pushed++ % 251;
      queue.push(chunk);
    } else {
      const chunk = queue.shift() ?? new Uint8Array(0);
      for (const byte of chunk) if (byte !== shifted++ % 251) throw new Error(`seed ${seed}: byte ${shifted - 1}`);
    }
    if (queue.byteCount !== pushed - shifted) throw new Error(`seed ${seed}: ${queue.byteCount} bytes`);
  }
  for (let chunk = queue.shift(); chunk !== null; chunk = queue.shift()) shifted += chunk.length;
  expect(shifted).toBe(pushed);
  expect(queue.byteCount).toBe(0);
});

test("a byte at a time takes about as much memory as the bytes", () => {
  const queue = new ChunkQueue();
  const count = 200_000;
  for (let i = 0; i < count; i++) queue.push(Uint8Array.of(i));
  let chunkCount = 0;
  let bufferBytes = 0;
  for (let chunk = queue.shift(); chunk !== null; chunk = queue.shift()) {
    chunkCount += 1;
    bufferBytes += chunk.buffer.byteLength;
  }
  expect(chunkCount).toBeLessThan(count / 10_000);
  expect(bufferBytes).toBeLessThan(count * 1.1);
});
