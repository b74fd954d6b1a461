/** Blocks of LevelDB in Snappy's format are expanded, and invalid ones are refused with bounded time and memory. */
import { expect, test } from "bun:test";
import { expandSnappy } from "../../../src/cli/import/sources/leveldb-format.ts";
import { ByteReader } from "../../../src/core/bytes/byte-reader.ts";

const expanded = (hex: string) => expandSnappy(new ByteReader("CORRUPTION", "a block").over(Uint8Array.fromHex(hex)));

test("literals and copies of each kind are expanded", () => {
  expect(expanded("150801020301032201001307000000").toHex()).toBe(`010203010203${"01".repeat(15)}`);
});

test.each([
  ["a length of 4 GiB", "ffffffff0f0007"],
  ["a literal whose length is negative as a signed number", "05fcfaffffff0000"],
  ["less data than announced", "050007"],
  ["more data than announced", "01040707"],
  ["a copy from before the start", "0500070102"],
])("%s is damage", (_what, hex) => {
  expect(() => expanded(hex)).toThrow(expect.objectContaining({ code: "CORRUPTION" }));
});
