/** The pool of reply buffers. */
import { expect, test } from "bun:test";
import { BufferPool } from "../../src/wire/buffer-pool.ts";

test("a piece has room for the request, wastes less than half, and is used again", () => {
  const pool = new BufferPool();
  for (const byteCount of [16_384, 16_385, 32_768, 65_560, 1 << 20]) {
    const piece = pool.take(byteCount);
    expect(piece.length).toBeWithin(byteCount, 2 * byteCount);
    pool.give(piece);
    expect(pool.take(byteCount)).toBe(piece);
  }
});

test("the memory that it keeps is bounded", () => {
  const pool = new BufferPool();
  const keptOf = (byteCount, count) => {
    const pieces = new Set(Array.from({ length: count }, () => pool.take(byteCount)));
    for (const piece of pieces) pool.give(piece);
    return [...pieces].filter(() => pieces.has(pool.take(byteCount))).length;
  };
  expect([keptOf(1, 600), keptOf(1 << 20, 10), keptOf((1 << 20) + 1, 1)]).toEqual([512, 8, 0]);
});
