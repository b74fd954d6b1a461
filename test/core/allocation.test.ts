import { expect, test } from "bun:test";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { ByteWriter } from "../../src/core/bytes/byte-writer.ts";
import { concatBytes } from "../../src/core/bytes/bytes.ts";
import { slabBytes, unclearedBytes } from "../../src/core/bytes/slab-bytes.ts";
import { hitValue } from "../../src/indexing/hash-document.ts";
import { VersionKind } from "../../src/record/version.ts";
import { StoreRows } from "../../src/modules/search/shard/store-rows.ts";

const KIB = 1024;
const VALUE = new Uint8Array(1024 * KIB);
/** A store in whose memtables every key has that value. */
const STORE = {
  ...{ memtables: { warm() {} }, tree: { tableCount: 0 }, undecided: {}, cold: {}, find: () => true },
  ...{ kind: VersionKind.value, expiryMs: 0, valueBytes: VALUE, valueStart: 0, valueEnd: VALUE.length },
};

test.each<[string, () => unknown]>([
  ["small arrays from slabs", () => Array.from({ length: 1024 }, () => slabBytes(KIB))],
  ["a large array", () => slabBytes(1024 * KIB)],
  ["a large array that is not cleared", () => unclearedBytes(1024 * KIB)],
  ["a writer that grows", () => new ByteWriter().reserve(1024 * KIB)],
  ["joined pieces", () => concatBytes(Array(1024).fill(new Uint8Array(KIB)))],
  ["a value that a query reads", () => [...new StoreRows(STORE, 1, 0).values([new Uint8Array(1)])]],
  ["the value of a hit", () => hitValue(null, { value: VALUE }, undefined)],
])("1 MiB in %s is counted", (_, allocate) => {
  const before = allocatedBytes();
  allocate();
  expect(Math.abs(allocatedBytes() - before - 1024 * KIB)).toBeLessThanOrEqual(16 * KIB);
});
