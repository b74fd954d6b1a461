/** Reads give back the dates that a schema has accepted at the write, and run that schema a bounded number of times. */
import { afterAll, expect, test } from "bun:test";
import * as v from "valibot";
import { z } from "zod";
import { json, open, SchemaError } from "../../src/embedded.ts";

const AT = new Date("2027-03-01T02:00:00.000Z");
const TEXT = AT.toJSON();
const db = await open({ path: ":memory:", logLevel: "silent" });
afterAll(() => db.close());

const each = (count, make) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, make(i)]));

/** Stores the value without the schema. Returns the reads of it, and the number of validations so far. */
async function stored(schema, value) {
  const key = crypto.randomUUID();
  await db.bucket("0").put(key, value);
  let count = 0;
  const validate = (given) => ++count && schema["~standard"].validate(given);
  const bucket = db.bucket("0", { schema: { "~standard": { version: 1, vendor: "test", validate } } });
  return { get: () => bucket.get(key), getSync: () => bucket.getSync(key), count: () => count };
}

const CHECKS = { compares: (at) => at > new Date(0), "wants an object": (at) => typeof at === "object" };

for (const [library, s] of Object.entries({ zod: z, valibot: v }))
  for (const [name, check] of Object.entries(CHECKS))
    test(`${library}: a check that ${name} refuses the string and returns the Date, so it gets the Date`, async () => {
      const at = s.custom(check);
      for (const [schema, value] of [
        [at, AT],
        [s.array(at), [AT, AT]],
        [s.object({ at, to: s.date(), any: s.unknown(), text: s.string() }), { at: AT, to: AT, any: TEXT, text: TEXT }],
        [s.union([s.object({ at, text: s.string() }), s.null()]), { at: AT, text: TEXT }],
      ]) {
        const { get, getSync } = await stored(schema, value);
        expect([await get(), getSync()]).toEqual([value, value]);
      }
    });

test.each(Object.entries(CHECKS))("a transform may move the Date of a check that %s", async (_, check) => {
  const schema = z.object({ at: z.custom(check) }).transform(({ at }) => ({ when: at }));
  expect(await (await stored(schema, { at: AT })).get()).toEqual({ when: AT });
});

test("a Date that is compared reaches its branch, although a later branch accepts the value without it", async () => {
  const schema = z.union([z.object({ at: z.custom(CHECKS.compares), to: z.date() }), z.object({ to: z.date() })]);
  expect(await (await stored(schema, { at: AT, to: AT })).get()).toEqual({ at: AT, to: AT });
});

const trimmed = z.preprocess((text) => text.trim(), z.string());
const checkedDate = z.preprocess((at) => (at instanceof Date || typeof at === "string" ? at : at.missing()), z.date());

test.each([
  ["a Date", z.object({ text: trimmed, at: z.date() }), { text: TEXT, at: AT, old: AT }, { text: TEXT, at: AT }],
  ["a look-alike", z.object({ at: checkedDate.transform((at) => at.getTime()) }), { at: AT }, { at: AT.getTime() }],
])("getSync reads a value although a preprocess throws at %s", async (_, schema, value, output) => {
  const { get, getSync } = await stored(schema, value);
  expect([await get(), getSync()]).toEqual([output, output]);
});

test("getSync reads a union in which a preprocess throws at a Date", async () => {
  const value = { text: TEXT, at: AT };
  const { getSync } = await stored(z.union([z.object({ text: trimmed, at: z.date() }), z.null()]), value);
  expect(getSync()).toEqual(value);
});

test("getSync gives the real issue of a value although a preprocess throws at a Date", async () => {
  const { getSync } = await stored(z.object({ text: trimmed, n: z.number() }), { text: TEXT });
  expect(getSync).toThrow(SchemaError);
});

test.each([
  ["alone", (schema) => schema],
  ["with a fallback", (schema) => schema.catch({})],
])("a schema that is asynchronous only once it has its Date needs get: %s", async (_, around) => {
  const { get, getSync } = await stored(around(z.object({ at: z.date().refine(async () => true) })), { at: AT });
  expect(getSync).toThrow("validates asynchronously");
  expect(await get()).toEqual({ at: AT });
});

test("getSync does not claim that a schema is asynchronous if it may have thrown instead", async () => {
  const name = z.preprocess((text) => text.trim(), z.string().max(3));
  const { get, getSync } = await stored(z.object({ name }), { name: AT });
  expect(getSync).toThrow("or it has thrown");
  await expect(get()).rejects.toThrow(SchemaError);
});

/** 64 combinations, and the other experiments of a read. */
const RUNS_MAX = 100;
const withId = (count) => z.object({ id: z.number(), ...each(count, () => z.date()) });

test("a value that is accepted without its ten dates is not tried in all combinations", async () => {
  const schema = z.union([withId(10), z.object({ id: z.string() })]);
  const { get, count } = await stored(schema, { id: "a", ...each(10, () => AT) });
  expect(await get()).toEqual({ id: "a" });
  expect(count()).toBeLessThan(RUNS_MAX);
});

test.each([11, 40])("a refused union with %d dates is not tried in all combinations", async (size) => {
  const { get, count } = await stored(z.union([withId(size), z.null()]), { id: "a", ...each(size, () => AT) });
  await expect(get()).rejects.toThrow(SchemaError);
  expect(count()).toBeLessThan(RUNS_MAX);
});

test("a refused union with ten candidates is tried in all combinations", async () => {
  const branch = (odd) => z.object(each(10, (i) => (i % 2 === odd ? z.date() : z.string())));
  const value = each(10, (i) => (i % 2 === 1 ? AT : TEXT));
  expect(await (await stored(z.union([branch(0), branch(1)]), value)).get()).toEqual(value);
});

test("a codec that stores no UTF-8 gets its dates too, also where the schema accepts their loss", async () => {
  const inverted = (bytes) => bytes.map((byte) => ~byte);
  const { encode, decode } = json();
  const codec = { name: "own", encode: (value) => inverted(encode(value)), decode: (bytes) => decode(inverted(bytes)) };
  const bucket = db.bucket("0", { codec, schema: z.union([z.object({ at: z.date() }), z.object({})]) });
  await bucket.put("inverted", { at: AT });
  expect(await bucket.get("inverted")).toEqual({ at: AT });
});
