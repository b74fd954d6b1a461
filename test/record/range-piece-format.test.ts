/** A piece of a range has the bytes that the previous release sends and reads. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { decodeRangePiece, RangePieceWriter } from "../../src/record/range-piece-format.ts";
import { VersionKind } from "../../src/record/version.ts";

const GOLDEN =
  "45565050f9c93bea030001000500000009000000000000000100000001000000020000000300000004000000000000000000010000006b010000007601";
const FORMAT_2 =
  "455650508181297b020001000500000009000000000000000100000001000000020000000300000004000000000000000000010000006b0000000001";

test("a piece has its golden bytes, and an earlier format is refused", () => {
  const stamp = { stampHigh: 2, stampLow: 3, origin: 4 };
  const version = { bucket: 1, key: utf8("k"), value: utf8("v"), ...stamp, expiryMs: 0, kind: VersionKind.value };
  const writer = new RangePieceWriter();
  writer.begin(5, 9);
  writer.add(version);
  expect(writer.end(true).toHex()).toBe(GOLDEN);
  expect(decodeRangePiece(writer.end(true))).toEqual({ ordinal: 5, index: 9, isLast: true, versions: [version] });
  expect(() => decodeRangePiece(Uint8Array.fromHex(FORMAT_2))).toThrow("the format 2");
});
