import { expect, test } from "bun:test";
import fc from "fast-check";
import { parseExact } from "../../../src/core/text/exact-json.ts";
import { FIRST_SEED } from "../../seed.ts";
import { scaled } from "../../scale.ts";

fc.configureGlobal({ seed: FIRST_SEED });

const SEED = 20261218;
const digits = (min, max) => fc.stringMatching(new RegExp(`^[0-9]{${min},${max}}$`));
const whole = fc
  .tuple(fc.constantFrom("", "-"), fc.constantFrom("0", "1", "90"), digits(0, 20))
  .map(([sign, first, rest]) => (first === "0" ? `${sign}0` : `${sign}${first}${rest}`));
const fraction = fc.oneof(
  fc.constant(""),
  digits(1, 20).map((text) => `.${text}`),
);
const exponent = fc.oneof(
  { weight: 3, arbitrary: fc.constant("") },
  fc.integer({ min: -400, max: 400 }).map((n) => `e${n}`),
);

test("every number is written as it was read", () => {
  const number = fc.tuple(whole, fraction, exponent).map((parts) => parts.join(""));
  fc.assert(
    fc.property(fc.array(number), (numbers) => {
      const text = `{"a":[${numbers.join(",")}],"b":"1.0"}`;
      expect(JSON.stringify(parseExact(text))).toBe(text);
    }),
    { seed: SEED, numRuns: scaled(2000) },
  );
});

test("ordinary numbers are numbers", () => {
  expect(parseExact('{"a":[1,-2.5,1000000]}')).toEqual({ a: [1, -2.5, 1_000_000] });
});
