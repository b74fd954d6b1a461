/** A build writes the same entries as a put, although it makes most of them as bytes. */
import { expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import { byteString, utf8 } from "../../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../../src/indexing/definition.ts";
import { entriesOf, partsOf } from "../../../../src/indexing/entry-format.ts";
import { documentOf, JsonDocument } from "../../../../src/indexing/json-document.ts";
import { rangeOfPrefix } from "../../../../src/indexing/rows.ts";
import { EntryPortion } from "../../../../src/modules/query/shard/entry-portion.ts";
import { changesOfStep } from "../../../../src/modules/query/shard/upkeep.ts";
import { scaled } from "../../../scale.ts";
import { newSeed } from "../../../seed.ts";

const INDEXES = [
  { fields: { a: "number" } },
  { fields: { a: "string" } },
  { fields: { a: "boolean", "b.c": "string" } },
  { fields: { a: "string", "b.c": "number" }, separate: true },
  { fields: { a: "words", "b.c": "number" }, separate: true },
  { fields: { a: { type: "string", caseSensitive: false } } },
].flatMap((given) => [true, false].map((listsStrays) => ({ ...parseDefinition("i", given), number: 7, listsStrays })));
// biome-ignore format: a list
const SCALARS = fc.constantFrom("0", "-0.0", "-1.50", "1e400", "1e99999", "9".repeat(300), "true", "false", "null", "{}", '""', '"A b"', '"é\\u0000\\n"', ...[253, 254, 255, 9000].map((length) => `"${"x".repeat(length)}"`));
const listOf = (of) => fc.array(of, { maxLength: 2 }).map((all) => `[${all}]`);
const VALUES = fc.oneof(SCALARS, SCALARS, listOf(SCALARS), listOf(listOf(SCALARS)));
const INNER = VALUES.map((value) => `{"c":${value}}`);
const TEXTS = fc.oneof(
  {
    weight: 9,
    arbitrary: fc.tuple(VALUES, fc.oneof(INNER, INNER, listOf(INNER))).map(([a, b]) => `{"a":${a},"b":${b}}`),
  },
  { weight: 1, arbitrary: fc.constantFrom("no JSON", "5", '{"a":1,"a":"2"}', '[{"a":1}]', '{"a":1') },
);

/** The entries that a step writes for one value. Its first write finds the memtable full. */
function built(definition, json: string): string[] {
  const bytes = utf8(json);
  const version = {
    bytes,
    start: 0,
    end: bytes.length,
    expiryMs: 2 ** 41,
    stampHigh: 2 ** 31 + 1,
    stampLow: 2 ** 32 - 1,
  };
  const row = { ...version, keyMemory: utf8("..key."), keyStart: 2, keyEnd: 5 };
  const rows = { walk: (_space, _range, _isReverse, visit) => visit(row, true) };
  const walk = { space: "values", ranges: [rangeOfPrefix("")], isReverse: false, from: null };
  const written: string[] = [];
  let tries = 0;
  const write = (entry): boolean => {
    if (tries++ === 0) return false;
    if (entry.valueEnd === entry.valueStart) return true;
    expect(entry).toMatchObject({ expiryMs: row.expiryMs, stampHigh: row.stampHigh, stampLow: row.stampLow });
    return written.push(`${byteString(entry.key())}=${byteString(entry.copyValue())}`) > 0;
  };
  const task = { index: { state: "building", definition }, walk };
  for (const portion of changesOfStep(rows, task, { through: null }, null, new EntryPortion().begin(1, 0)))
    while (!portion.writeTo({ active: { warm() {} }, write }));
  return written;
}

test("a build makes the entries that a put makes", () => {
  const property = fc.property(TEXTS, (json) => {
    for (const index of INDEXES) {
      const entries = partsOf(index).flatMap((part) =>
        entriesOf(part, { key: "key", document: documentOf(utf8(json)) }),
      );
      expect(built(index, json)).toEqual(entries.map(({ key, value }) => `${key}=${byteString(value)}`));
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(4000) });
});

test("the only entry of a document needs no list of its values", () => {
  using listed = spyOn(JsonDocument.prototype, "fewValuesOf");
  expect(built(INDEXES[0], '{"a":5}')).toHaveLength(1);
  expect(listed).not.toHaveBeenCalled();
});
