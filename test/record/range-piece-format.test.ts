/** The pieces of ranges that a member of 0.10.0 sends are read, and ours hold the same versions. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { decodeRangePiece, RangePieceWriter } from "../../src/record/range-piece-format.ts";
import { VersionKind } from "../../src/record/version.ts";

const GOLDEN = [
  "45565050b9487d32010001000500000009000000000000000100000001000000020000000300000004000000000000000000010000006b0100000076",
  "455650508181297b020001000500000009000000000000000100000001000000020000000300000004000000000000000000010000006b0000000001",
];

test.each([
  [1, VersionKind.value, "v"],
  [2, VersionKind.tombstone, ""],
])("a piece of format %d is read", (format, kind, value) => {
  const version = {
    bucket: 1,
    key: utf8("k"),
    value: utf8(value),
    stampHigh: 2,
    stampLow: 3,
    origin: 4,
    expiryMs: 0,
    kind,
  };
  const writer = new RangePieceWriter();
  writer.begin(5, 9);
  writer.add(version);
  for (const bytes of [Uint8Array.fromHex(GOLDEN[format - 1]), writer.end(true)])
    expect(decodeRangePiece(bytes)).toEqual({ ordinal: 5, index: 9, isLast: true, versions: [version] });
});
