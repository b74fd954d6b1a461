/** No codec stores a value empty without an error, and correct programs get neither that nor a warning. */
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { EventEmitter } from "node:events";
import { readdirSync, statfsSync, statSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { z } from "zod";
import { InvalidArgumentError, json, open, structured } from "../../src/embedded.ts";

const CODECS = { json: json(), structured: structured() };
const inMemory = () => open({ path: ":memory:", logLevel: "silent" });
const back = (codec, value) => codec.decode(codec.encode(value));

let emitWarning;
const warnings = () => emitWarning.mock.calls.map(([text]) => text);
beforeEach(() => {
  emitWarning = spyOn(process, "emitWarning").mockImplementation(() => undefined);
});
afterEach(() => emitWarning.mockRestore());

function subclassOf(Base) {
  const name = `Class${crypto.randomUUID().slice(0, 8)}`;
  return { [name]: class extends Base {} }[name];
}

class HttpError extends Error {
  status = 404;
  [Symbol.toStringTag] = "HttpError";
}

class Money {
  #cents = 5;
  get cents() {
    return this.#cents;
  }
}

const LOST_BY_BOTH = {
  "object with only private fields": new Money(),
  "subclass with only private fields": new (subclassOf(Money))(),
  "object with only inherited fields": Object.create({ cents: 5 }),
  Promise: Promise.resolve(1),
  "subclass of Promise": subclassOf(Promise).resolve(1),
  Error: new Error("lost"),
  "Error with fields": new HttpError("lost"),
  "Error of another realm": runInNewContext("new TypeError('lost')"),
  "Map of another realm": runInNewContext("new Map([[1, 2]])"),
  DOMException: new DOMException("lost"),
  File: new File(["lost"], "name"),
  Blob: new Blob(["lost"]),
  Response: new Response("lost"),
  Request: new Request("http://127.0.0.1/"),
  ReadableStream: new ReadableStream(),
  AbortSignal: AbortSignal.abort(),
  RegExp: /lost/,
  WeakMap: new WeakMap(),
  WeakRef: new WeakRef(CODECS),
  ArrayBuffer: new ArrayBuffer(1),
  SharedArrayBuffer: new SharedArrayBuffer(1),
  iterator: new Map([[1, 2]]).values(),
  generator: (function* () {})(),
  "asynchronous generator": (async function* () {})(),
  "Intl.Locale": new Intl.Locale("de"),
};
const LOST_BY_STRUCTURED = {
  URL: new URL("http://127.0.0.1/"),
  "subclass of URL": new (subclassOf(URL))("http://127.0.0.1/"),
  URLSearchParams: new URLSearchParams("a=1"),
  Headers: new Headers({ a: "1" }),
  Number: Object(1),
  "Error with toJSON": Object.assign(new (subclassOf(Error))("lost"), { toJSON: () => "kept" }),
};

test.each(Object.entries(LOST_BY_BOTH))("both codecs refuse a whole %s, and recommend no other", (_, value) => {
  for (const codec of Object.values(CODECS)) expect(() => codec.encode(value)).toThrow(InvalidArgumentError);
  expect(() => CODECS.json.encode(value)).not.toThrow("structured");
});

test.each(Object.entries(LOST_BY_STRUCTURED))("only structured refuses a whole %s", (_, value) => {
  expect(() => CODECS.structured.encode(value)).toThrow(InvalidArgumentError);
  expect(back(CODECS.json, value)).toEqual(JSON.parse(JSON.stringify(value)));
  expect(warnings()).toEqual([]);
});

test("a query that was not awaited is refused like a promise", async () => {
  await using db = await inMemory();
  for (const codec of Object.values(CODECS))
    expect(() => codec.encode(db.bucket("0").find({}))).toThrow("await it first");
});

test("the refusal of a promise names await", () => {
  for (const codec of Object.values(CODECS)) expect(() => codec.encode(Promise.resolve(1))).toThrow("await");
});

test("JSON recommends structured only for a value that it keeps whole", () => {
  const cyclic = {};
  cyclic.self = cyclic;
  const kept = [new Map([[1, new Date()]]), [new Set()], Number.NaN, { a: Buffer.from("x") }];
  const lost = [() => 1, [Symbol()], cyclic, [new ArrayBuffer(1)], new Float32Array(1), new Map([[1, /a/]])];
  for (const value of kept) expect(() => CODECS.json.encode(value)).toThrow("the codec `structured`");
  for (const value of [...lost, [new Set(), new URL("http://127.0.0.1/")]]) {
    expect(() => CODECS.json.encode(value)).toThrow(InvalidArgumentError);
    expect(() => CODECS.json.encode(value)).not.toThrow("structured");
  }
  expect(warnings()).toEqual([]);
});

test("a schema that refuses a stored value recommends structured only for dates in another codec", async () => {
  await using db = await inMemory();
  const schema = z.object({ link: z.instanceof(URL) });
  await db.bucket("0").put("json", { link: new URL("http://127.0.0.1/") });
  await db.bucket("0", { codec: CODECS.structured }).put("structured", { link: new Date().toJSON() });
  for (const [key, codec] of Object.entries(CODECS))
    await expect(db.bucket("0", { codec, schema }).get(key)).rejects.toThrow("coerce the field, or `migrate`");
});

test.each(Object.entries(LOST_BY_BOTH))("both codecs refuse a nested %s, and name its place", (_, part) => {
  for (const codec of Object.values(CODECS)) expect(() => codec.encode({ list: [{ part }] })).toThrow("$.list[0].part");
});

test.each([
  ["a value of a Map", (part) => new Map([[1, part]])],
  ["a key of a Map", (part) => new Map([[part, 1]])],
  ["a member of a Set", (part) => new Set([part])],
  ["a field of an instance", (part) => Object.assign(new (subclassOf(Object))(), { part })],
])("structured refuses a lost part that is %s", (_, around) => {
  for (const part of [...Object.values(LOST_BY_STRUCTURED), /lost/, new Float32Array(1), new Date(Number.NaN)])
    expect(() => CODECS.structured.encode(around(part))).toThrow(InvalidArgumentError);
});

test.each([Object, Array])("structured refuses to ignore the toJSON of a subclass of %p", (Base) => {
  const Class = subclassOf(Base);
  Class.prototype.toJSON = () => "text";
  expect(back(CODECS.json, new Class())).toBe("text");
  for (const value of [new Class(), [new Class()]])
    expect(() => CODECS.structured.encode(value)).toThrow(InvalidArgumentError);
});

test("json refuses the dates whose text would sort wrongly, and structured keeps them", () => {
  const [first, last] = [new Date("0000-01-01T00:00:00.000Z"), new Date("9999-12-31T23:59:59.999Z")];
  expect(back(CODECS.json, [first, last])).toEqual([first.toJSON(), last.toJSON()]);
  for (const at of [new Date(first.getTime() - 1), new Date(last.getTime() + 1), new Date(8.64e15)]) {
    expect(() => CODECS.json.encode({ at })).toThrow("years 0 to 9999 at $.at");
    expect(back(CODECS.structured, { at })).toEqual({ at });
  }
  expect(() => CODECS.json.encode({ at: new Date(Number.NaN) })).toThrow("an invalid Date at $.at");
});

describe.each(Object.entries(CODECS))("%s", (_, codec) => {
  class Tagged {
    get [Symbol.toStringTag]() {
      return "Promise";
    }
  }
  const Defined = subclassOf(Object);
  Object.defineProperty(Defined.prototype, Symbol.toStringTag, { value: "Money" });

  test("plain objects and class instances are stored without a warning", () => {
    const instances = [Object, EventTarget, EventEmitter, Tagged, Defined].map((Base) => new (subclassOf(Base))());
    const others = [Object.create(null), runInNewContext("({})"), { [Symbol.toStringTag]: "Error" }];
    for (const value of [...instances, ...others, Object.create(Error.prototype)]) {
      Object.assign(value, { message: "kept" });
      expect(back(codec, value).message).toBe("kept");
      expect(back(codec, [value])[0].message).toBe("kept");
    }
    expect(back(codec, [new (subclassOf(Object))(), Object.create(null), runInNewContext("({})")])).toEqual([
      {},
      {},
      {},
    ]);
    back(codec, [new Date(), new (subclassOf(Date))(), subclassOf(Array).of(1), runInNewContext("[1]")]);
    expect(warnings()).toEqual([]);
  });

  test("the results of node:fs are stored as their fields, without a warning", () => {
    const [entry] = readdirSync(import.meta.dir, { withFileTypes: true });
    for (const value of [statSync(import.meta.dir), statfsSync(import.meta.dir), entry])
      expect([back(codec, value), back(codec, [value])]).toEqual([{ ...value }, [{ ...value }]]);
    expect(warnings()).toEqual([]);
  });

  test("every call that writes refuses a lost value, and stores nothing", async () => {
    await using db = await inMemory();
    await db.buckets.create("ledger", { integrity: "ledger" });
    const [bucket, queue, value] = [db.bucket("0", { codec }), db.queue("jobs", { codec }), new Error("lost")];
    const writesOf = (bucket, queue) => [
      () => bucket.put("a", value),
      () => bucket.swap("a", value),
      () => bucket.putMany([["a", value]]),
      () => bucket.setPath("a", "field", value),
      () => bucket.asHash("a").set("field", value),
      () => bucket.asList("a").push(value),
      () => bucket.asStream("a").add({ value }),
      () => queue.add(value),
    ];
    const writes = [
      ...writesOf(bucket, queue),
      ...writesOf().map((_, i) => () => db.transaction((tx) => writesOf(tx.bucket(bucket), tx.queue(queue))[i]())),
      () => bucket.update("a", () => value),
      () => bucket.migrate(() => value),
      () => bucket.batch().put("a", value).commit({ atomic: true }),
      () => db.bucket("0", { codec, schema: z.unknown() }).put("a", value),
      () => db.bucket("ledger", { codec }).add("a", value),
      () => queue.schedule("often", value, { everyMs: 1000 }),
      () => db.publish("news", value, { codec }),
    ];
    await bucket.put("old", 1);
    for (const write of writes) await expect(Promise.try(write)).rejects.toThrow("the content of an Error");
    expect((await bucket.scanPage()).entries).toMatchObject([{ key: "old", value: 1 }]);
  });
});

test("structured stores bytes, and the results of the database, without a warning", async () => {
  await using db = await inMemory();
  const bucket = db.bucket("0", { codec: CODECS.structured });
  await bucket.put("a", [Buffer.from("x"), new (subclassOf(Map))(), new Set([new Date()])]);
  await bucket.asHash("hash").set("field", 1);
  await bucket.put("b", [await bucket.getVersioned("a"), await bucket.asHash("hash").getAll()]);
  expect(warnings()).toEqual([]);
});

test("with structured, an update whose function returns nothing is refused, and no other undefined", async () => {
  await using db = await inMemory();
  const codec = CODECS.structured;
  const bucket = db.bucket("0", { codec });
  await bucket.put("a", { n: 1 });
  for (const handle of [bucket, db.bucket("0", { codec, schema: z.unknown() })])
    for (const change of [() => undefined, async () => undefined])
      await expect(handle.update("a", change)).rejects.toThrow("has returned nothing");
  expect(await bucket.get("a")).toEqual({ n: 1 });

  await bucket.update("null", () => null);
  await bucket.put("undefined", undefined);
  await bucket.update("parts", () => ({ none: undefined, list: [undefined] }));
  await db.bucket("0", { codec, schema: z.number().default(7) }).update("default", () => undefined);
  const own = { name: "own", encode: (value) => codec.encode(value), decode: codec.decode };
  await db.bucket("0", { codec: own }).update("own", () => undefined);
  const stored = await bucket.getMany(["null", "undefined", "parts", "default", "own"]);
  expect(stored).toEqual([null, null, { list: [null] }, 7, null]);
  await db.queue("jobs", { codec }).add(undefined);
});

test("a schema does not turn a promise into its defaults, unless it awaits the promise", async () => {
  await using db = await inMemory();
  await db.buckets.create("counts");
  const schema = z.object({ n: z.number().default(0) });
  const plain = db.bucket("counts", { schema });
  for (let i = 0; i < 2; i++) {
    await expect(plain.put("a", Promise.resolve({ n: 1 }))).rejects.toThrow("await it first");
    await plain.put("b", {});
  }
  const slow = schema.refine(async () => true);
  await expect(db.bucket("counts", { schema: slow }).put("a", Promise.resolve({ n: 1 }))).rejects.toThrow("await it");
  for (const inner of [schema, slow]) {
    const nested = db.bucket("counts", { schema: z.object({ inner }) });
    await expect(nested.put("a", { inner: Promise.resolve({ n: 1 }) })).rejects.toThrow("$.inner; await it first");
  }
  await db.bucket("counts", { schema: z.promise(schema) }).put("c", Promise.resolve({ n: 1 }));
  expect(await plain.getMany(["a", "c"])).toEqual([undefined, { n: 1 }]);
});

test("a promise does not pass for the fields of a hash or of a stream's entry", async () => {
  await using db = await inMemory();
  await db.buckets.create("fields");
  const fields = Promise.resolve({ a: 1 });
  await expect(db.bucket("fields").asHash("h").setMany(fields)).rejects.toThrow("await it first");
  await expect(db.bucket("fields").asStream("s").add(fields)).rejects.toThrow("await it first");
});
