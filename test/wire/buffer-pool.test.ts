/** The pool of reply buffers. */
import { expect, test } from "bun:test";
import { BufferPool } from "../../src/wire/buffer-pool.ts";
import { RespWriter } from "../../src/wire/resp-writer.ts";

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

test("a piece that is too long to be kept is freed at once", () => {
  const pool = new BufferPool();
  const piece = pool.take((1 << 20) + 1);
  pool.give(piece);
  expect(piece.buffer.detached).toBe(true);
});

test("a writer takes the replies of another after its own, and a long reply keeps its array", () => {
  const pool = new BufferPool();
  const lengths = [0, 5, 16_380, 16_384, 40_000, 3 << 20];
  for (const [ownLength, otherLength] of lengths.flatMap((one) => lengths.map((another) => [one, another]))) {
    const parts = [Buffer.alloc(ownLength, "own"), Buffer.alloc(otherLength, "the other")];
    const [own, other] = parts.map((part) => {
      const writer = new RespWriter(pool);
      writer.reserve(part.length + 10);
      writer.encoded(part);
      return writer;
    });
    const { bytes } = other;
    own.takeFrom(other);
    expect(Buffer.concat(parts).equals(own.bytes.subarray(0, own.length))).toBe(true);
    expect([other.length, other.bytes.length]).toEqual([0, 0]);
    if (ownLength <= 5 && otherLength >= 40_000) expect(own.bytes === bytes).toBe(true);
  }
});

test("a short reply does not keep an array that was reserved for a long one", () => {
  const pool = new BufferPool();
  const [own, other] = [new RespWriter(pool), new RespWriter(pool)];
  other.reserve(8 << 20);
  other.encoded(new Uint8Array(20_000));
  own.takeFrom(other);
  expect([own.length, own.bytes.length]).toEqual([20_000, 32_768]);
});
