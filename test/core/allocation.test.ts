import { expect, test } from "bun:test";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { ByteWriter } from "../../src/core/bytes/byte-writer.ts";
import { concatBytes } from "../../src/core/bytes/bytes.ts";
import { slabBytes, unclearedBytes } from "../../src/core/bytes/slab-bytes.ts";
import { hitValue } from "../../src/indexing/hash-document.ts";
import { PageBuffer } from "../../src/core/bytes/page-buffer.ts";

const KIB = 1024;
const VALUE = new Uint8Array(1024 * KIB);
const VERSION = { bytes: VALUE, start: 0, end: VALUE.length };

test.each<[string, () => unknown]>([
  ["small arrays from slabs", () => Array.from({ length: 1024 }, () => slabBytes(KIB))],
  ["a large array", () => slabBytes(1024 * KIB)],
  ["a large array that is not cleared", () => unclearedBytes(1024 * KIB)],
  ["a writer that grows", () => new ByteWriter().reserve(1024 * KIB)],
  ["joined pieces", () => concatBytes(Array(1024).fill(new Uint8Array(KIB)))],
  ["a page that grows", () => new PageBuffer().addValue(VALUE, 0, VALUE.length, 0)],
  ["the value of a hit", () => hitValue(null, VERSION, undefined)],
])("1 MiB in %s is counted", (_, allocate) => {
  const before = allocatedBytes();
  allocate();
  expect(Math.abs(allocatedBytes() - before - 1024 * KIB)).toBeLessThanOrEqual(16 * KIB);
});
