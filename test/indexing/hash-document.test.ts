import { expect, test } from "bun:test";
import fc from "fast-check";
import { HashDocument } from "../../src/indexing/hash-document.ts";
import { numberValue } from "../../src/indexing/value-format.ts";
import { scaled } from "../scale.ts";

test("a field is a number exactly if it is decimal text, and then has that value", () => {
  const typed = fc.string({ unit: fc.constantFrom(..."0015+-.eE x"), maxLength: 4 });
  const holds = (text: string): void => {
    const isDecimal = /^[^ x]+$/.test(text) && Number.isFinite(Number(text));
    const values = new HashDocument({ get: () => text }).valuesOf({ path: ["n"], type: "number" });
    expect(values).toEqual(isDecimal ? [numberValue(String(Number(text)))] : []);
  };
  fc.assert(fc.property(typed, holds), { seed: 1, numRuns: scaled(2000) });
});
