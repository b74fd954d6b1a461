/** The fields of a JSON value, as the console lists them. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { fieldColumns, jsonFields } from "../../src/console/json-fields.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

test("the fields of any JSON are those that a parser finds", () => {
  const agrees = (value: unknown, indent: number): void => {
    const json = JSON.stringify(value, null, indent);
    const isObject = json.startsWith("{");
    const found = jsonFields(json).map((field) => [JSON.parse(`"${field.name}"`), JSON.parse(field.json)]);
    expect(found).toEqual(isObject ? Object.entries(JSON.parse(json)) : []);
  };
  const values = fc.oneof(fc.jsonValue(), fc.dictionary(fc.string(), fc.jsonValue()));
  fc.assert(fc.property(values, fc.nat(2), agrees), { seed: newSeed(), numRuns: scaled(1000) });
});

test("fields become columns, and a value without fields is the rest", () => {
  const values = [
    '{"id": 12345678901234567890, "a": [1, "x y"]}',
    '{"__proto__":null,"\\u0069d":2}',
    "[1]",
    "{}",
    '{"a',
  ];
  const { names, rows } = fieldColumns(values, []);
  expect(names).toEqual(["id", "a", "__proto__"]);
  expect(rows.slice(0, 2).map(({ fields }) => names.map((name) => fields.get(name)))).toEqual([
    ["12345678901234567890", '[1,"x y"]', undefined],
    ["2", undefined, "null"],
  ]);
  expect(rows.map(({ rest }) => rest)).toEqual(["", "", ...values.slice(2)]);
});

test("of many fields, the wanted and the frequent ones get the columns, and none is lost", () => {
  const wide = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`f${i}`, i]));
  const { names, rows } = fieldColumns([JSON.stringify(wide), '{"f300":1}'], ["f400", "absent"]);
  expect(names).toEqual([...Object.keys(wide).slice(0, 10), "f300", "f400"]);
  expect(Object.keys(JSON.parse(rows[0].rest))).toEqual(Object.keys(wide).filter((name) => !names.includes(name)));
});
