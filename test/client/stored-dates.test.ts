/** A schema with dates reads what it has written as JSON. */
import { describe, expect, test } from "bun:test";
import * as v from "valibot";
import { z } from "zod";
import { Values } from "../../src/client/values.ts";
import { is, open, SchemaError } from "../../src/embedded.ts";

const AT = new Date("2027-03-01T02:00:00.000Z");
const TEXT = AT.toJSON();
const inMemory = () => open({ path: ":memory:", logLevel: "silent" });
const read = (schema, value) => new Values({ schema }).decode(new Values({}).encode(value), "key");
const roundTrip = async (schema, value) => {
  const values = new Values({ schema });
  return values.decode(await values.encode(value), "key");
};

const shapesOf = (s, oneOf) => ({
  "a date alone": [s.date(), AT],
  "a nested date": [s.object({ a: s.object({ at: s.date() }) }), { a: { at: AT } }],
  "optional dates": [
    s.object({ at: s.optional(s.date()), to: s.nullable(s.date()), no: s.optional(s.date()) }),
    { at: AT, to: null },
  ],
  "arrays of dates": [
    s.array(s.object({ all: s.array(s.date()) })),
    [{ all: [AT, new Date(0)] }, { all: [new Date(-1e13)] }],
  ],
  "a record of dates": [s.record(s.string(), s.date()), { "a.b": AT, 0: AT }],
  "a tuple": [s.tuple([s.string(), s.date()]), [TEXT, AT]],
  "a string that looks like a date": [s.object({ at: s.date(), text: s.string() }), { at: AT, text: TEXT }],
  "unions with dates and such strings": [
    s.array(
      oneOf([
        s.object({ a: s.date(), b: s.string(), c: s.array(s.date()), n: s.number() }),
        s.object({ a: s.string(), b: s.date(), c: s.array(s.string()), is: s.boolean() }),
      ]),
    ),
    [
      { a: AT, b: TEXT, c: [AT, AT], n: 1 },
      { a: TEXT, b: AT, c: [TEXT], is: true },
    ],
  ],
});

for (const [library, s] of Object.entries({ zod: z, valibot: v }))
  for (const [name, [schema, value]] of Object.entries(shapesOf(s, s.union)))
    test(`${library}: ${name}`, async () => expect(await roundTrip(schema, value)).toEqual(value));

test("an asynchronous schema, and one that stops at its first issue, get their dates too", async () => {
  const value = { at: AT, all: [AT, AT, AT] };
  expect(
    await roundTrip(
      z.object({ at: z.date(), all: z.array(z.date()) }).refine(async () => true),
      value,
    ),
  ).toEqual(value);
  expect(
    await roundTrip(v.config(v.object({ at: v.date(), all: v.array(v.date()) }), { abortEarly: true }), value),
  ).toEqual(value);
});

test("a value that fits is validated once, and a write still refuses a string for a date", async () => {
  const { validate } = z.object({ at: z.string() })["~standard"];
  let count = 0;
  const counted = (value) => {
    count += 1;
    return validate(value);
  };
  await roundTrip({ "~standard": { version: 1, vendor: "test", validate: counted } }, { at: TEXT });
  expect(count).toBe(2);
  await expect(roundTrip(z.date(), TEXT)).rejects.toThrow("the value to be written does not fit");
});

test("a stored value that no dates make fit is refused with its real issue and the remedy", async () => {
  const schema = z.object({ at: z.date(), n: z.number() });
  expect(() => read(schema, { at: AT })).toThrow(/schema: n: [^;]*coerce the field, use the codec `structured`/);
  for (const at of ["2027-03-01", "2027-02-30T02:00:00.000Z", "2027-03-01T02:00:00Z"])
    expect(() => read(schema, { at, n: 1 })).toThrow(SchemaError);
  const many = Object.fromEntries(Array.from({ length: 40 }, (_, i) => [`at${i}`, AT]));
  expect(() => read(z.number(), many)).toThrow(SchemaError);
  await expect(roundTrip(z.instanceof(URL), new URL("https://example.com"))).rejects.toThrow("coerce the field");
});

test("a schema that throws at a string, or at a date, is asked again", async () => {
  const schema = z.object({ at: z.custom((at) => at.getTime() > 0), text: z.custom((text) => text.endsWith("Z")) });
  expect(await roundTrip(schema, { at: AT, text: TEXT })).toEqual({ at: AT, text: TEXT });
  const checked = v.object({ at: v.custom((at) => at.getTime() > 0) });
  expect(await roundTrip(checked, { at: AT })).toEqual({ at: AT });
  const broken = v.pipe(
    v.object({ at: v.string() }),
    v.check((value) => value.missing.length > 0),
  );
  expect(() => read(broken, { at: TEXT })).toThrow(TypeError);
  let callCount = 0;
  const failsOnce = v.custom(() => {
    if (callCount++ === 0) throw new RangeError("a lookup has failed");
    return true;
  });
  expect(() => read(failsOnce, TEXT)).toThrow(RangeError);
  // The date that is tried must not turn a refusal into another error.
  const short = v.custom((text) => text.trim().length < 5);
  expect(() => read(short, TEXT)).toThrow(SchemaError);
});

test("a date that breaks a rule is refused for that rule, and not for being a string", () => {
  const schema = z.object({ at: z.date().max(new Date(0), "too late") });
  expect(() => read(schema, { at: AT })).toThrow("at: too late");
});

test("a schema that wants a string, or only tolerates a Date, gives its own refusal", () => {
  expect(() =>
    read(
      z.string().refine(() => false, "the offer has ended"),
      TEXT,
    ),
  ).toThrow("the offer has ended");
  const tolerant = [
    z.object({ day: z.string().optional() }),
    z.looseObject({}),
    v.record(v.string(), v.number()),
    z.coerce.number(),
    z.coerce.string().refine((text) => text !== TEXT),
  ];
  for (const schema of tolerant) expect(() => read(schema, TEXT)).toThrow(SchemaError);
});

test("beside a date in a union, a string stays where the schema keeps it", () => {
  const fields = { at: z.date(), any: z.unknown(), text: z.coerce.string(), either: z.union([z.date(), z.string()]) };
  const value = { at: AT, any: TEXT, text: TEXT, either: TEXT };
  expect(read(z.union([z.object(fields), z.number()]), value)).toEqual(value);
});

test("a date reaches its branch of a union, although a later branch accepts the value without it", async () => {
  const shipped = { total: z.number(), shippedAt: z.date(), carrier: z.string() };
  const orders = (fields) => z.union([z.object({ ...shipped, ...fields }), z.object({ total: z.number() })]);
  const value = { total: 1, shippedAt: AT, carrier: "DHL" };
  expect(read(orders({}), value)).toEqual(value);
  expect(read(orders({ shippedAt: z.instanceof(Date) }), value)).toEqual(value);
  const tagged = z.custom((at) => Object.prototype.toString.call(at) === "[object Date]");
  expect(read(orders({ shippedAt: tagged }), value)).toEqual(value);
  expect(read(orders({ shippedAt: z.date().transform(() => undefined) }), value).carrier).toBe("DHL");
  expect(
    await read(
      orders({}).refine(async () => true),
      value,
    ),
  ).toEqual(value);
  const year = orders({}).transform((order) => order.shippedAt?.getUTCFullYear());
  expect(read(year, value)).toBe(2027);
  await using db = await inMemory();
  const bucket = db.bucket("0", { schema: orders({}) });
  await bucket.put("a", value);
  await bucket.update("a", (old) => ({ ...old, total: 2 }));
  expect(await db.bucket("0").get("a")).toEqual({ total: 2, shippedAt: TEXT, carrier: "DHL" });
});

describe.each([
  ["zod", z],
  ["valibot", v],
])("with too many dates for all combinations, in %s", (_, s) => {
  const each = (count, make) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, make(i)]));
  const events = s.array(
    s.union([
      s.object({ kind: s.literal(0), at: s.date(), to: s.string() }),
      s.object({ kind: s.literal(1), at: s.string(), to: s.date() }),
    ]),
  );
  const log = Array.from({ length: 40 }, (_, i) =>
    i % 3 ? { kind: 0, at: AT, to: TEXT } : { kind: 1, at: TEXT, to: AT },
  );

  test.each([0, 1])("branches that disagree on every field lose none; branch %d", (odd) => {
    const branch = (rest) =>
      s.object({ kind: s.literal(rest), ...each(30, (i) => (i % 2 === rest ? s.date() : s.string())) });
    const value = { kind: odd, ...each(30, (i) => (i % 2 === odd ? AT : TEXT)) };
    expect(read(s.union([branch(0), branch(1), s.object({})]), value)).toEqual(value);
  });

  test("the items of an array in a union each find their own branch", () => {
    for (const rest of [s.object({}), s.null()])
      expect(read(s.union([s.object({ log: events }), rest]), { log })).toEqual({ log });
  });

  test("a branch that fails for another reason is passed over", () => {
    const schema = s.union([s.object({ id: s.number(), days: s.array(s.date()) }), s.object({ id: s.string() })]);
    let count = 0;
    const validate = (given) => ++count && schema["~standard"].validate(given);
    const counting = { "~standard": { version: 1, vendor: "test", validate } };
    expect(read(counting, { id: "a", days: log.slice(0, 12).map(() => AT) })).toEqual({ id: "a" });
    expect(count).toBeLessThan(100);
  });

  test("an inner union of a branch that fails does not mislead the next branch", () => {
    const branch = (version) => s.object({ version: s.literal(version), log: events });
    const schema = s.object({ order: s.union([branch(1), branch(2), s.object({ at: s.date() })]) });
    const order = (version) => ({ order: { version, log, at: AT } });
    for (const version of [1, 2]) expect(read(schema, order(version))).toEqual({ order: { version, log } });
  });

  test("a transform may drop the dates that it has got", () => {
    const [schema, count] = [s.object({ log: events }), ({ log }) => ({ count: log.length })];
    expect(read(s === z ? schema.transform(count) : v.pipe(schema, v.transform(count)), { log })).toEqual({
      count: 40,
    });
  });
});

test("a string that a transform moves is kept, and one that it cannot take as a Date is read synchronously", () => {
  const moved = z.object({ at: z.union([z.date(), z.string()]) }).transform(({ at }) => ({ when: at }));
  expect(read(moved, { at: TEXT })).toEqual({ when: TEXT });
  expect(
    read(
      z.preprocess((text) => text.slice(0, 4), z.string()),
      TEXT,
    ),
  ).toBe("2027");
});

test("the number of validations does not grow with the length of an array", () => {
  const countOf = (schema, value) => {
    let count = 0;
    const validate = (given) => ++count && schema["~standard"].validate(given);
    expect(read({ "~standard": { version: 1, vendor: "test", validate } }, value)).toEqual(value);
    return count;
  };
  const many = (item) => Array.from({ length: 500 }, (_, i) => item(i));
  const event = z.union([
    z.object({ kind: z.literal(0), at: z.date(), to: z.string() }),
    z.object({ kind: z.literal(1), at: z.unknown(), to: z.date() }),
    z.object({ kind: z.number() }),
  ]);
  const events = many((i) => (i % 2 === 0 ? { kind: 0, at: AT, to: TEXT } : { kind: 1, at: TEXT, to: AT }));
  expect(
    countOf(
      z.array(z.object({ n: z.number() })),
      many((n) => ({ n })),
    ),
  ).toBe(1);
  expect(
    countOf(
      z.array(z.coerce.date()),
      many(() => AT),
    ),
  ).toBe(1);
  expect(
    countOf(
      z.array(z.date()),
      many(() => AT),
    ),
  ).toBe(3);
  expect(
    countOf(
      z.union([z.array(z.date()), z.null()]),
      many(() => AT),
    ),
  ).toBeLessThan(6);
  expect(countOf(z.array(event), events)).toBeLessThan(20);
});

test("a refused value with cycles is searched once", () => {
  let visitCount = 0;
  const value = {
    at: TEXT,
    get left() {
      if (++visitCount > 1000) throw new Error("the search does not end");
      return value;
    },
  };
  value.right = value;
  const codec = { name: "cyclic", encode: () => new Uint8Array(), decode: () => value };
  expect(() => new Values({ codec, schema: z.number() }).decode(new Uint8Array(), "key")).toThrow(SchemaError);
});

test("get, update, find, a transaction, a migration and a job all see dates", async () => {
  await using db = await inMemory();
  const schema = z.object({ at: z.date(), n: z.number().default(0) });
  const events = db.bucket("0", { schema });
  await events.put("a", { at: AT });
  expect(await events.get("a")).toEqual({ at: AT, n: 0 });
  await events.update("a", (old) => ({ ...old, n: old.at.getUTCFullYear() }));
  await events.migrate((old) => ({ ...old, n: old.n + 1 }));
  await events.indexes.create("byTime", { fields: { at: "string" } });
  expect((await events.find({ where: { at: is({ gte: AT }) } })).entries[0].value).toEqual({ at: AT, n: 2028 });
  expect(await db.transaction((tx) => tx.bucket(events).get("a"))).toEqual({ at: AT, n: 2028 });
  const queue = db.queue("mail", { schema });
  await queue.add({ at: AT });
  const ran = Promise.withResolvers();
  await using _worker = queue.work((job) => ran.resolve(job.value), { onError: ran.reject });
  expect(await ran.promise).toEqual({ at: AT, n: 0 });
});
