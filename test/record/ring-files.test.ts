import { expect, test } from "bun:test";
import { caught } from "../../src/core/errors.ts";
import { CATALOG_COPY_FILE, RING_FILE } from "../../src/record/system/ring-format.ts";

const layout = { number: 1, phase: "settled", hosts: [{ id: 1, rack: "a" }], formerHosts: [], holders: [1] };

test.each([
  ["ring.meta", RING_FILE, { ring: { epoch: 1, layout, buckets: [] }, retiredIds: [64] }],
  ["catalog.meta", CATALOG_COPY_FILE, { expectedVersion: 2, entries: [{ key: "access", value: Uint8Array.of(1) }] }],
])("%s is refused if it is cut, has any bit flipped, or lacks a field", (name, { encode, decode }, content) => {
  const file = encode(content);
  expect(decode(file, name)).toEqual(content);
  const cut = Array.from(file, (_, length) => file.subarray(0, length));
  const flipped = Array.from({ length: 8 * file.length }, (_, bit) =>
    file.with(bit >> 3, file[bit >> 3] ^ (1 << (bit & 7))),
  );
  const partial = Object.keys(content).map((field) => encode({ ...content, [field]: null }));
  const codes = [...cut, ...flipped, ...partial].map((bytes) => caught(() => decode(bytes, name)).code);
  expect(new Set(codes)).toEqual(new Set(["CORRUPTION"]));
});
