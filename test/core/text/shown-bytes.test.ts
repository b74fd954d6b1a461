/** Any bytes are shown without control characters, and a shown key can be typed again. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { indentJson, showKey, showValue, typedKey } from "../../../src/core/text/shown-bytes.ts";
import { newSeed } from "../../seed.ts";
import { scaled } from "../../scale.ts";

const PIECES = fc.constantFrom(
  "\\",
  "xff",
  "u{41}",
  '"',
  "\u202e",
  "\ufeff",
  "\x1b",
  "\x9b",
  "\r",
  "\n",
  "\u{e0001}",
  "é",
);
const BYTES = fc.oneof(
  fc.uint8Array(),
  fc.string({ unit: PIECES }).map((text) => new TextEncoder().encode(text)),
);

test("keys and values are shown without controls, keys without loss", () => {
  const property = fc.property(BYTES, (bytes) => {
    expect(typedKey(showKey(bytes))).toEqual(bytes);
    expect(showKey(bytes) + showValue(bytes).text.replaceAll("\n", "")).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(1000) });
  expect(showKey(typedKey("\\u{110000}"))).toBe("\\\\u{110000}");
});

test("JSON is indented as by JSON.stringify, but keeps its digits", () => {
  const property = fc.property(
    fc.jsonValue({ maxDepth: 5 }),
    (value) => indentJson(JSON.stringify(value)) === JSON.stringify(value, null, 2),
  );
  fc.assert(property, { seed: newSeed() });
  expect(showValue(Buffer.from("[".repeat(5000) + "]".repeat(5000))).text.length).toBe(10_000);
  expect(indentJson("[1.50,[\r]]")).toBe("[\n  1.50,\n  []\n]");
});
