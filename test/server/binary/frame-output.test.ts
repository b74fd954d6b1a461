/** The writers for replies are used again, within a limit. */
import { expect, test } from "bun:test";
import { WriterPool } from "../../../src/server/binary/frame-output.ts";

const KIB = 1024;

/** The number of such writers that a pool hands out again, all of them empty. */
function keptOf(count: number, byteCount: number): number {
  const pool = new WriterPool();
  const writers = Array.from({ length: count }, () => pool.take());
  for (const writer of writers) writer.reserve(byteCount);
  for (const writer of writers) pool.give(writer);
  const again = writers.map(() => pool.take());
  expect(again.filter(({ length }) => length > 0)).toEqual([]);
  return again.filter((writer) => writers.includes(writer) && writer.bytes.length >= byteCount).length;
}

test("a pool keeps writers that have grown up to 256 KiB, and at most 4 MiB of them", () => {
  expect([keptOf(300, 100), keptOf(20, 256 * KIB), keptOf(1, 257 * KIB)]).toEqual([256, 16, 0]);
});
