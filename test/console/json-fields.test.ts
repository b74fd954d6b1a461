/** The fields of a JSON value, as the console lists them. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { jsonFields } from "../../src/console/json-fields.ts";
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
