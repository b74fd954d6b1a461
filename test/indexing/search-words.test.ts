/** The words of a search, and the values that countBy turns into JSON again. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { bytesOfString, text, utf8 } from "../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../src/indexing/definition.ts";
import { testOf } from "../../src/modules/query/language/filter.ts";
import { documentOf } from "../../src/indexing/json-document.ts";
import { eachWord } from "../../src/indexing/search-words.ts";
import { cutValue, endOfValue, jsonOfValue } from "../../src/indexing/value-format.ts";
import { parseWhere } from "../../src/modules/query/language/where.ts";
import { longTest, scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const wordsIn = (given: string) => [...eachWord(given)].map((value) => text(bytesOfString(value.slice(1, -1))));
const documentWith = (value: unknown) => documentOf(utf8(JSON.stringify({ value })));
const isFound = (value: unknown, search: string) =>
  testOf(parseWhere({ value: { search } }, (name) => ({ path: [name], type: "any" })))(documentWith(value));

test.each([
  ["Müller-Lüdenscheidt, Mu\u0308ller", "muller ludenscheidt muller"],
  ["STRAẞE Łódź Ærø İstanbul Diyarbakır Đà Nẵng", "strasse lodz aero istanbul diyarbakir da nang"],
  ["L’Aquila_2 Hawaiʻi soft\u00adware ﬁn Ａ１", "l aquila 2 hawai i software fin a1"],
  ["ΟΔΌΣ οδός Ёлка", "οδοσ οδοσ елка"],
  ["北京 서울 दिल्ली 𐐀", "北京 서울 दिल्ली 𐐨"],
  ["?! 🙂\ufe0f \ud800 \u0301", ""],
])("the words of %j", (given, words) => {
  expect(wordsIn(given).join(" ")).toBe(words);
});

longTest("the word of each character never changes, because stored entries depend on it", () => {
  const hash = new Bun.CryptoHasher("sha256");
  for (let code = 0; code < 0x20000; code++) hash.update([...eachWord(`a${String.fromCodePoint(code)}b`)].join());
  expect(hash.digest("hex").slice(0, 16)).toBe("0e6293dc3b384cf1");
});

longTest("a text with a word is found by each of its starts that has a word", () => {
  const property = fc.property(fc.string({ unit: "binary" }), fc.nat(10), (given, length) => {
    const start = [...given].slice(0, length).join("");
    return isFound(given, start) === wordsIn(start).length > 0;
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
});

longTest("a text with more words than a list may have is searched to its end", () => {
  const long = `${Array.from({ length: 100_100 }, (_, n) => `w${n}`).join(" ")} Énd`;
  expect([isFound([long], "en w7"), isFound(long, "ex")]).toEqual([true, false]);
});

test("an index has one field of words, on JSON values, and is not unique", () => {
  expect(() => parseDefinition("i", { fields: { a: "words", b: "words" } })).toThrow("no other field with words");
  expect(() => parseDefinition("i", { fields: { a: "words" }, unique: true })).toThrow("a unique index combines");
  expect(() => parseDefinition("i", { fields: { a: "words" }, on: "hash" })).toThrow("on hashes");
});

test("a value gives its JSON again, and its end is found in an entry", () => {
  const escapes = fc.string({
    unit: fc.constantFrom("\0", "\x01", "\x02", "\ufeff", "é"),
    maxLength: 200,
    size: "max",
  });
  const scalar = fc.oneof(fc.boolean(), fc.integer(), fc.double({ noNaN: true, noDefaultInfinity: true }), escapes);
  const property = fc.property(scalar, (given) => {
    const [value] = documentWith(given).valuesOf({ path: ["value"], type: "any" });
    expect(JSON.stringify(JSON.parse(jsonOfValue(value)))).toBe(JSON.stringify(given));
    expect(endOfValue(`ab${cutValue(value)}\0\xfe`, 2)).toBe(2 + cutValue(value).length);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
});
