/** A page that is decoded at once has the entries that decoding each value gives. */
import { expect, test } from "bun:test";
import { scannedJson } from "../../src/client/find/stored-page.ts";
import { valueEntry } from "../../src/client/ranges.ts";
import { Values } from "../../src/client/values.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const JSON_TEXTS = ["1", "null", ' {"a":[1e400,"é"]} ', '"\\u0000"', '"😀"', '{"a":1,"a":2}', "-0"].map(utf8);
/** Some of these would be JSON together with a neighbour, or without a zero byte. */
const OTHER_VALUES = [
  ...["", "[1", "2]", "1\0", "1\x002", "\ufeff1", '"a'].map(utf8),
  Uint8Array.of(0x22, 0xc3),
  Uint8Array.of(0xa9, 0x22),
];
const KEYS = [...["", "k", "k\0", "\ufeffé", "😀"].map(utf8), Uint8Array.of(0xff, 0x61)];
const VALUES = new Values({});
const seed = newSeed();

function decodedAlone(entries) {
  try {
    return entries.map((entry) => valueEntry(VALUES, entry, VALUES.decode(entry.value, entry.key)));
  } catch (cause) {
    if (cause.code === "NOT_JSON") return null;
    throw cause;
  }
}

test(`random pages are decoded as their single values are, or not at all (seed ${seed})`, () => {
  const random = new Random(seed);
  const outcomes = new Set();
  for (let i = 0; i < Math.max(500, scaled(5_000)); i++) {
    const entries = Array.from({ length: random.below(6) }, () => ({
      key: random.pick(KEYS),
      value: random.pick(random.chance(0.2) ? OTHER_VALUES : JSON_TEXTS),
      expiryMs: random.pick([0, 1_700_000_000_000]),
    }));
    const expected = decodedAlone(entries);
    expect(scannedJson(entries)).toEqual(expected);
    outcomes.add(expected === null);
  }
  expect(outcomes.size).toBe(2);
});
