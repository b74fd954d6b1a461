import { expect, test } from "bun:test";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { ByteWriter } from "../../src/core/bytes/byte-writer.ts";
import { concatBytes } from "../../src/core/bytes/bytes.ts";
import { slabBytes, unclearedBytes } from "../../src/core/bytes/slab-bytes.ts";

const KIB = 1024;

test.each<[string, () => unknown]>([
  ["small arrays from slabs", () => Array.from({ length: 1024 }, () => slabBytes(KIB))],
  ["a large array", () => slabBytes(1024 * KIB)],
  ["a large array that is not cleared", () => unclearedBytes(1024 * KIB)],
  ["a writer that grows", () => new ByteWriter().reserve(1024 * KIB)],
  ["joined pieces", () => concatBytes(Array(1024).fill(new Uint8Array(KIB)))],
])("1 MiB in %s is counted", (_, allocate) => {
  const before = allocatedBytes();
  allocate();
  expect(Math.abs(allocatedBytes() - before - 1024 * KIB)).toBeLessThanOrEqual(16 * KIB);
});
