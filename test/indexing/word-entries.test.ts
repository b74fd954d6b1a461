/** The entries of words are made in flat memory, and equal those of the plain rules. */
import { expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import { byteString, utf8 } from "../../src/core/bytes/bytes.ts";
import { auditStep } from "../../src/indexing/audit.ts";
import { parseDefinition, showDefinition } from "../../src/indexing/definition.ts";
import { entriesOf, frequencyAt, isWide, lengthCodeAt, partsOf } from "../../src/indexing/entry-format.ts";
import { ExpectedEntries } from "../../src/indexing/expected-entries.ts";
import { documentOf } from "../../src/indexing/json-document.ts";
import { marksOf } from "../../src/indexing/search-words.ts";
import { searchableWords } from "../../src/indexing/searchable-words.ts";
import { MemoryRows } from "../modules/query/memory-rows.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

// biome-ignore format: a list
const UNITS = [..."aabB1é-.  ,'™’ßя\u200b\u0301図書のか\u3099서울เกाहम𠮷😀ﷺ\n", "\ud800", "ال", "न्द", "12-", "x".repeat(70), "я".repeat(40)];
const FIELDS = { title: { type: "searchable", weight: 3 }, body: "searchable" };

function indexOf(fields: object, isRanked?: true) {
  return { ...parseDefinition("i", { fields }), number: 1, listsStrays: true, isRanked };
}

const RANKED = indexOf(FIELDS, true);

function entriesIn(index, value: unknown, key = "k") {
  return entriesOf(partsOf(index)[0], { key, document: documentOf(utf8(JSON.stringify(value))) });
}

/** The frequency of each word, and the code of the length. */
function countsIn(value: unknown) {
  const entries = entriesIn(RANKED, value);
  const frequencies = Object.fromEntries(entries.map(({ key, value }) => [key.slice(6, -2), frequencyAt(value, 0)]));
  return { frequencies, lengthCode: lengthCodeAt(entries[0].value, 0) };
}

function distinctText(count: number): string {
  return Array.from({ length: count }, (_, n) => `w${n}`).join(" ");
}

test("weights are shown and parsed again, and adjacent searchable fields count as one", () => {
  const numbers = Object.fromEntries([..."abcdefg"].map((name) => [name, "number"]));
  const index = parseDefinition("i", { fields: { ...numbers, ...FIELDS, tags: { type: "searchable", weight: 1 } } });
  const shown = showDefinition(index);
  expect(shown.fields.slice(7).map(({ weight }) => weight)).toEqual([3, undefined, undefined]);
  expect(parseDefinition("i", shown)).toEqual(index);
  expect(partsOf(index)[0].fields.slice(7)).toMatchObject([{ path: ["title"], laterPaths: [["body"], ["tags"]] }]);
  const separate = partsOf(parseDefinition("i", { fields: FIELDS, separate: true }));
  expect(separate.map(({ searched }) => searched.map(({ name }) => name))).toEqual([["title"], ["body"]]);
});

test.each([
  [{ a: "searchable", n: "number", b: "searchable" }, "must be adjacent"],
  [{ a: "searchable", b: "words" }, "give them all the type searchable"],
  [{ a: { type: "words", weight: 2 } }, "weight"],
  ...[0, 17, 1.5, "2"].map((weight) => [{ a: { type: "searchable", weight } }, "from 1 to 16"]),
])("the fields %j are refused", (fields, message) => {
  expect(() => parseDefinition("i", { fields })).toThrow(message);
});

test("a field has the values at its later paths, also in a long document and in one with many", () => {
  for (const rest of ["", "x".repeat(5000), new Array(100_001).fill(0)]) {
    const document = documentOf(utf8(JSON.stringify({ a: "One", b: ["Two", ...[rest].flat()] })));
    const valuesOf = (laterPaths) => [
      ...Iterator.from(document.valuesOf({ path: ["a"], laterPaths, type: "searchable" })).take(2),
    ];
    expect([valuesOf(undefined), valuesOf([["b"]])]).toEqual([["0one\0"], ["0one\0", "0two\0"]]);
  }
});

test("the entries of any text are those that follow from the list of its words", () => {
  const text = fc.tuple(fc.string({ unit: fc.constantFrom(...UNITS), maxLength: 40 }), fc.constantFrom(1, 1, 2, 90));
  const texts = fc.array(
    text.map(([unit, count]) => unit.repeat(count)),
    { maxLength: 2 },
  );
  const shared = (word: string, other = "") => [...word].findIndex((byte, at) => byte !== other[at]);
  const property = fc.property(texts, texts, (title, body) => {
    const wordsOf = (all: string[]) => all.flatMap((one) => [...searchableWords(one)].flat());
    const all = [title, title, title, body].flatMap(wordsOf);
    const occurrences = Map.groupBy(all, (word) => word);
    const sorted = [...occurrences.keys()].sort();
    const marks = new Uint8Array(Int32Array.from(marksOf(sorted)).buffer);
    const expected = sorted.map((word, at) => [
      `\0\0\0\x01\0${word}k`,
      [(2 * word.length + Number(sorted.length === 1)) & 0xff, word.length >>> 7, ...marks],
      [shared(word, sorted[at - 1]), Math.min(255, occurrences.get(word).length)],
      [shared(word, sorted[at + 1]), Math.floor(8 * Math.log2(all.length))],
    ]);
    const made = entriesIn(RANKED, { title, body }).map(({ key, value }) => [key, ...value]);
    expect(made).toEqual(expected.map((entry) => entry.flat()));
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
});

test("indexes without ranks have the entries that release 0.10.0 wrote", () => {
  let state = 1;
  const below = (count: number) => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state % count;
  };
  const text = () => Array.from({ length: [3, 30, 30, 400][below(4)] }, () => UNITS[below(UNITS.length)]).join("");
  const value = () => [undefined, 7, text(), text().repeat(9), [text(), text()]][below(5)];
  const indexes = ["searchable", "words"].flatMap((a) =>
    [{ a }, { t: "string", a, n: "number" }].map((one) => indexOf(one)),
  );
  const hash = new Bun.CryptoHasher("sha256");
  for (let round = 0; round < 100; round++) {
    const document = { a: value(), t: [["x", "y"], "x", 1][below(3)], n: [[1, 2], 1, undefined][below(3)] };
    const entries = indexes.flatMap((index) => entriesIn(index, document));
    hash.update(`${entries.map(({ key, value }) => key + byteString(value)).sort()}`);
  }
  expect(hash.digest("hex").slice(0, 16)).toBe("ac8d006d1ae552f4");
});

test("only the start of each field is counted, and a later word has the frequency 1", () => {
  const start = `${"ab ".repeat(100)}${" ".repeat(65_536 - 303)}`;
  const lengthCode = Math.floor(8 * Math.log2(3 * 2 + 101));
  for (const body of [`${start}cutoff ab late late`, [start, "cutoff ab", "late late"]])
    expect(countsIn({ title: "Wi-Fi", body })).toEqual({
      frequencies: { wifi: 3, fi: 3, ab: 100, cutoff: 1, late: 1 },
      lengthCode,
    });
  expect(countsIn({ body: `${" ".repeat(65_536)}late` })).toEqual({ frequencies: { late: 1 }, lengthCode: 0 });
});

test("a document of a ranked index is wide above 8,192 entries or 1 MiB of repeated key", () => {
  const isWideWith = (index, count: number, key?: string) =>
    entriesIn(index, { title: "w0", body: distinctText(count), t: ["x", "y"] }, key).some(isWide);
  const tagged = indexOf({ t: "string", ...FIELDS }, true);
  expect([8192, 8193].map((count) => isWideWith(RANKED, count))).toEqual([false, true]);
  expect([4096, 4097].map((count) => isWideWith(tagged, count))).toEqual([false, true]);
  expect([1025, 1026].map((count) => isWideWith(RANKED, count, "k".repeat(1024)))).toEqual([false, true]);
  expect([256, 257].map((count) => isWideWith(indexOf({ body: "searchable" }), count))).toEqual([false, true]);
});

test("an audit reads a long text once for all its entries, and still finds one that is stale", () => {
  const rows = new MemoryRows([RANKED]);
  rows.put("k", { body: distinctText(500) });
  using reading = spyOn(rows, "get");
  const staleCount = () => {
    let count = 0;
    let from = null;
    do {
      const answer = auditStep(rows, RANKED, { pass: "entries", from, visitsMax: 100 });
      count += answer.counts.stale;
      from = answer.reached;
    } while (from !== null);
    return count;
  };
  expect([staleCount(), reading.mock.calls.length]).toEqual([0, 1]);
  // This audit is given up, and the next one must not rely on it.
  auditStep(rows, RANKED, { pass: "entries", from: null, visitsMax: 100 });
  rows.spaces.values.get("k").bytes.set(utf8("w0  "), rows.spaces.values.get("k").end - 6);
  expect(staleCount()).toBe(1);
});

test("an audit that runs out of memory keeps the documents with the most entries", () => {
  const expected = new ExpectedEntries(10_000);
  const [part] = partsOf(RANKED);
  const documents = [20, 500, ...new Array(100).fill(20)].map((count, at) => {
    const entries = entriesIn(RANKED, { body: distinctText(count) }, `k${at}`);
    expected.note(part, `k${at}`, entries);
    return entries[0].key;
  });
  expect(documents.filter((entryKey, at) => expected.has(part, `k${at}`, entryKey))).toEqual([documents[1]]);
});
