/** The interpreter agrees with the JSON Schema Test Suite, with ajv and with JavaScript's own patterns. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { Type } from "@sinclair/typebox";
import Ajv from "ajv/dist/2020";
import { z } from "zod";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../src/core/errors.ts";
import { Random } from "../../src/core/random.ts";
import { compilePattern } from "../../src/json-schema/pattern.ts";
import { CheckRun } from "../../src/json-schema/run.ts";
import { Schema } from "../../src/json-schema/schema.ts";
import { longTest, scaled } from "../scale.ts";
import { OUTSIDE_FILES } from "../outside-files.ts";
import { FIRST_SEED } from "../seed.ts";

const SUITE = OUTSIDE_FILES.jsonSchemaSuite;
const BY_NAME = /(remote references|dynamic references|unevaluated\.\.\. keywords|vocabularies) are not|only dialect/;

const schemaOf = (schema: unknown) => new Schema(JSON.stringify(schema));
const check = (schema: unknown, value: unknown) => schemaOf(schema).check(utf8(JSON.stringify(value)));
const pick = (random, items) => items[random.below(items.length)];
const some = (random, most, make) => Array.from({ length: random.below(most + 1) }, make);

test.skipIf(!existsSync(SUITE))("the test suite passes, apart from the schemas that are refused by name", async () => {
  const counts = { passed: 0, refused: 0 };
  const wrong: string[] = [];
  for (const [path, file] of await new Bun.Archive(readFileSync(SUITE)).files()) {
    if (!/draft2020-12\/([^/]+|optional\/(ecmascript-regex|non-bmp-regex|bignum|float-overflow))\.json$/.test(path))
      continue;
    for (const { description, schema, tests } of await file.json()) {
      const compiled = caught(() => schemaOf(schema));
      if (compiled instanceof EnvelopeError) {
        counts.refused += tests.length;
        if (!BY_NAME.test(compiled.message)) wrong.push(`${description}: ${compiled.message}`);
        continue;
      }
      for (const one of tests) {
        if ((compiled.check(utf8(JSON.stringify(one.data))) === null) === one.valid) counts.passed++;
        else wrong.push(`${description}: ${one.description}`);
      }
    }
  }
  expect({ wrong, counts }).toEqual({ wrong: [], counts: { passed: 1108, refused: 287 } });
});

const NAMES = ["a", "b", "ab", "c/~"];
const SCALARS = [null, true, false, 0, 1, 2, -3, 1.5, 6, "", "a", "ab", "b1", "😀😀"];

function randomValue(random: Random, depth = 0) {
  const kind = depth > 2 ? 2 : random.below(4);
  if (kind >= 2) return pick(random, SCALARS);
  const items = some(random, 3, () => randomValue(random, depth + 1));
  return kind === 0 ? items : Object.fromEntries(items.map((item) => [pick(random, NAMES), item]));
}

/** Only a schema below a property or an item may refer to the root. */
function randomSchema(random: Random, depth = 0, mayRecur = false) {
  if (depth > 2 || (depth > 0 && random.chance(0.15))) return random.chance(0.7);
  const same = () => randomSchema(random, depth + 1, mayRecur);
  const inner = () => randomSchema(random, depth + 1, true);
  const byName = (names, make) => Object.fromEntries(some(random, 2, () => [pick(random, names), make()]));
  const names = () => [...new Set(some(random, 2, () => pick(random, NAMES)))];
  const types = ["null", "boolean", "object", "array", "number", "string", "integer"];
  const makers = {
    type: () => [...new Set([pick(random, types), pick(random, types)])],
    const: () => randomValue(random, 2),
    enum: () => [randomValue(random, 2), "a", 1],
    "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf": () => pick(random, [0.5, 1, 2, 3]),
    "minLength maxLength minItems maxItems minProperties maxProperties": () => random.below(3),
    pattern: () => pick(random, ["^a", "\\d$", "^.{2}$"]),
    required: names,
    dependentRequired: () => byName(NAMES, names),
    properties: () => byName(NAMES, inner),
    patternProperties: () => byName(["^a", "b$"], inner),
    dependentSchemas: () => byName(NAMES, same),
    "additionalProperties propertyNames items": inner,
    prefixItems: () => [inner(), ...some(random, 1, inner)],
    uniqueItems: () => true,
    "allOf anyOf oneOf": () => [same(), ...some(random, 2, same)],
    "not if then else": same,
    ...(mayRecur && { $ref: () => "#" }),
  };
  // ajv carries the verdict of `contains` from one array over to the next one if that is empty.
  if (depth === 0 && random.chance(0.1))
    return { contains: inner(), minContains: random.below(3), maxContains: 2, minItems: 1 };
  const keywords = Array.from({ length: 1 + random.below(3) }, () => pick(random, Object.keys(makers)));
  return Object.fromEntries(keywords.map((key) => [pick(random, key.split(" ")), makers[key]()]));
}

test(`ajv agrees on random schemas and values (seed ${FIRST_SEED})`, () => {
  const random = new Random(FIRST_SEED);
  const ajv = new Ajv({ strict: false, validateSchema: false, code: { optimize: false } });
  // With its tracking of evaluated properties, the code of ajv throws for some schemas.
  ajv.opts.unevaluated = false;
  const counts = [0, 0];
  for (let i = 0; i < scaled(1000); i++) {
    const schema = randomSchema(random);
    const [ours, theirs] = [schemaOf(schema), ajv.compile(schema)];
    for (let k = 0; k < 30; k++) {
      const value = randomValue(random);
      const fits = ours.check(utf8(JSON.stringify(value))) === null;
      counts[Number(fits)]++;
      if (fits !== theirs(value)) throw new Error(`${fits} for ${JSON.stringify({ schema, value })}`);
    }
  }
  expect(Math.min(...counts)).toBeGreaterThan(scaled(5000));
});

test(`a damaged schema is refused or checks values, and never throws anything else (seed ${FIRST_SEED})`, () => {
  const random = new Random(FIRST_SEED);
  let refusedCount = 0;
  for (let i = 0; i < scaled(3000); i++) {
    const damage = (_, value) => (random.chance(0.1) ? randomValue(random) : value);
    const schema = caught(() => new Schema(JSON.stringify(randomSchema(random), damage)));
    if (schema instanceof EnvelopeError) refusedCount++;
    else schema.check(utf8(JSON.stringify(randomValue(random))));
  }
  expect(refusedCount).toBeWithin(scaled(500), scaled(2500));
});

test(`patterns match as those of JavaScript do (seed ${FIRST_SEED})`, () => {
  const random = new Random(FIRST_SEED);
  const pieces = String.raw`a b . ^ $ | * + ? {2} ( ) (?: [ ] [^ - \s \S \d \W \b \n \/ \[ \u00a0 \u{1F600} \ud83d\ude00 \x61 \cJ \p{Letter} \P{Lu} 😀 :`;
  let count = 0;
  for (let i = 0; i < scaled(4000); i++) {
    const source = some(random, 6, () => pick(random, pieces.split(" "))).join("");
    const pattern = compilePattern(source);
    let native: RegExp;
    try {
      native = new RegExp(source, "u");
    } catch {
      continue;
    }
    if (typeof pattern === "string") throw new Error(`${source}: ${pattern}`);
    for (let k = 0; k < 10; k++, count++) {
      const text = some(random, 4, () => pick(random, [..."aab1Z /[:-\n\r\b\u00a0😀"])).join("");
      if (pattern.test(text, new CheckRun(1e6)) !== native.test(text))
        throw new Error(JSON.stringify({ source, text }));
    }
  }
  expect(count).toBeGreaterThan(scaled(10_000));
});

test.each([
  [
    "syntax",
    String.raw`a b 1 8 _ , - ^ $ [ ] [ ] [^ { } {,2} {1} * \ \c \k \p \u \x \0 \1 \8 \141 \_ \- \w \d \B (?i: (?s: (?m: ) .`,
    "aAb18_,-{}\\ckpux\0\x01\x11\n",
  ],
  ["repetitions", "a b a [ab] . (?:a (?: ) ) | ^ $ {2} {0,3} {2,4} {3,} {0} * + ?", "aaab"],
])(`patterns without flags match as in JavaScript: %s (seed ${FIRST_SEED})`, (_, pieces, characters) => {
  const random = new Random(FIRST_SEED);
  let count = 0;
  for (let i = 0; i < scaled(6000); i++) {
    const source = some(random, 7, () => pick(random, pieces.split(" "))).join("");
    const pattern = compilePattern(source);
    if (typeof pattern === "string") {
      expect(() => new RegExp(source)).toThrow();
      continue;
    }
    if (source.includes("\\u{1")) continue;
    for (let k = 0; k < 10; k++, count++) {
      const text = some(random, 8, () => pick(random, [...characters])).join("");
      if (pattern.test(text, new CheckRun(1e6)) !== new RegExp(source).test(text))
        throw new Error(JSON.stringify({ source, text }));
    }
  }
  expect(count).toBeGreaterThan(scaled(10_000));
});

test.each([
  ["^[a-z]{1,2000}$", "a", 2000],
  [String.raw`^[\s\S]{1,1000}$`, "é", 1000],
  ["^.{0,200000}$", "😀", 200_000],
  [String.raw`^(?:\w{1,63}\.){1,3000}$`, "label.", 3000],
])("%s counts up to its bound, in linear time", (pattern, piece, count) => {
  const schema = schemaOf({ pattern });
  expect(schema.check(utf8(`"${piece.repeat(count)}"`))).toBeNull();
  expect(schema.stepCount).toBeLessThan(piece.length * count);
  expect(check({ pattern }, piece.repeat(count + 1)).rule).toBe("pattern");
});

test.each([
  ["UUIDs", z.uuid(), crypto.randomUUID()],
  ["times", z.iso.datetime(), "2024-02-29T10:00:00Z"],
  ["addresses", z.ipv6(), "2001:db8:85a3::8a2e:370:7334"],
])("an array of 25,000 %s is within the budget", (_, type, item) => {
  expect(check(z.toJSONSchema(z.array(type)), Array(25_000).fill(item))).toBeNull();
});

const Tree = Type.Recursive((self) => Type.Array(self));

test.each([
  [Type.Tuple([Type.String(), Type.Number()]), ["a", 1], [1, "a"]],
  [Type.Object({ a: Tree, b: Tree }), { a: [], b: [[]] }, { a: [], b: [[1]] }],
  [z.toJSONSchema(z.tuple([])), [], [1]],
  [z.toJSONSchema(z.tuple([z.string()], z.number()), { target: "draft-7" }), ["a", 1], ["a", "b"]],
])("generated schema %#", (schema, good, bad) => {
  expect(check(schema, good)).toBeNull();
  expect(check(schema, bad)).not.toBeNull();
});

test("a schema from zod works, and a refusal names path and rule", () => {
  const Part = z.object({
    price: z.number().multipleOf(0.01),
    get parts() {
      return z.array(Part).optional();
    },
  });
  const schema = z.toJSONSchema(
    z.object({ id: z.uuid(), mail: z.email(), at: z.iso.datetime(), ip: z.ipv6(), "a b": Part.nullable() }),
  );
  const good = {
    id: crypto.randomUUID(),
    mail: "a@b.at",
    at: "2024-02-29T10:00:00Z",
    ip: "::1",
    "a b": { price: 0.07 },
  };
  expect(check(schema, good)).toBeNull();
  const changes = [{ mail: "a@" }, { at: undefined }, { more: 1 }, { "a b": { price: 1, parts: [{ price: 0.075 }] } }];
  expect(
    changes.map((change) => check(schema, { ...good, ...change })).map(({ path, rule }) => `${path} ${rule}`),
  ).toEqual(["$.mail pattern", "$.at required", "$.more additionalProperties", '$["a b"].parts[0].price multipleOf']);
});

const nested = (depth, wrap, core) => (depth === 0 ? core : wrap(nested(depth - 1, wrap, core)));

test.each([
  [{ properties: { a: { minLenght: 1 } } }, '"#/properties/a/minLenght": unknown keyword'],
  [{ constructor: {} }, "unknown keyword"],
  [{ pattern: "a(?=b)" }, '"#/pattern": lookaround is not supported'],
  [{ patternProperties: { "(a)\\1": true } }, "backreferences are not supported"],
  [{ pattern: "((){99999}){99999}" }, "instructions"],
  [{ pattern: "(?<a>.)\\k<a>" }, "backreferences"],
  [{ anyOf: [{ $id: "a" }, { $id: "a", type: "null" }] }, "the same $id"],
  [{ pattern: "(" }, '"#/pattern"'],
  [{ pattern: "((ab){1000}){1000}" }, '"#/pattern"'],
  [{ pattern: "(ab){1000}".repeat(20) }, "more than 50000 instructions"],
  [{ $ref: "other.json" }, "remote references are not supported"],
  [{ $ref: "#/$defs/none" }, "points to no schema"],
  [{ anyOf: [{ $ref: "#" }] }, "a loop that never ends"],
  [nested(200, (not) => ({ not }), true), "nested deeper than 128"],
  [{ title: "x".repeat(30_000) }, "at most 24576 bytes"],
])("refused schema %#", (schema, reason) => {
  expect(() => schemaOf(schema)).toThrow(reason);
});

longTest("a check that would take long is ended, also below `not`", () => {
  const twice = (n) => ({ allOf: [0, 1].map(() => ({ $ref: `#/$defs/${n + 1}` })) });
  const $defs = { ...Array.from({ length: 60 }, (_, n) => twice(n)), 60: true };
  expect(check({ $defs, not: { not: { $ref: "#/$defs/0" } } }, 1).rule).toBe("budget");
  expect(check({ pattern: "^(a+)+$" }, `${"a".repeat(5000)}!`).rule).toBe("pattern");
  const deep = utf8(`${"[".repeat(400_000)}${"]".repeat(400_000)}`);
  for (const schema of [{ items: { $ref: "#" } }, { uniqueItems: true }])
    expect(schemaOf(schema).check(deep).rule).toBe("budget");
  expect(schemaOf(true).check(new Uint8Array(2 ** 20 + 1)).rule).toBe("size");
  expect(schemaOf(true).check(Uint8Array.of(0x22, 0xff, 0x22)).rule).toBe("json");
});
