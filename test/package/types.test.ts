/**
 * The declarations of the package compile in strict projects, libraries checked too: for each way to resolve modules,
 * each supported TypeScript and each version of Node's types, without those of Bun.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  link,
  linkDependencies,
  pack,
  removeProjects,
  ROOT,
  run,
  temporaryProject,
  unpack,
} from "./installed-project.ts";
import { atFullScale } from "../scale.ts";

const NODENEXT = { module: "nodenext", moduleResolution: "nodenext" };
const BUNDLER = { module: "esnext", moduleResolution: "bundler" };

/** TypeScript 7 tries every combination; 5 is ten times slower, so that each version of Node's types comes once. */
const PROJECTS = [
  ["typescript", NODENEXT, "types-node-20"],
  ...atFullScale(["typescript", BUNDLER, "types-node-24"]),
  ["typescript-7", NODENEXT, "types-node-20"],
  ["typescript-7", NODENEXT, "types-node-24"],
  ["typescript-7", BUNDLER, "types-node-20"],
  ["typescript-7", BUNDLER, "types-node-24"],
];

const CLIENT = `
import { type Bucket, bytes, ConflictError, connect, type Database, json, text, type Version } from "envelopedb/client";

interface User { readonly name: string; readonly age?: number }
const db: Database = await connect({ nodes: ["127.0.0.1:9001"], timeoutMs: 1000 });
const users: Bucket<User> = db.bucket<User>("users", { codec: json<User>() });
await users.put("ann", { name: "Ann" }, { ifAbsent: true }).catch((error: unknown) => {
  if (!(error instanceof ConflictError)) throw error;
});
const name: string | undefined = (await users.get("ann"))?.name;
const version: Version | undefined = (await users.getVersioned("ann"))?.version;
for await (const { key, value } of users.scan({ prefix: "a" })) console.log(key, value.name, name, version);
await db.bucket("raw", { codec: bytes }).put(new Uint8Array(2), new Uint8Array(3));
await db.bucket("notes", { codec: text }).put("a", "b");
await db.close();
// @ts-expect-error a number is no user
await users.put("ann", 5);
`;

/** The type of a bucket checks the fields and values of indexes and queries. */
const QUERIES = `
import { is } from "envelopedb/client";
import type { Bucket, Database, Entry, FieldPath, FindOptions, FoundPage, NearestOptions, PageOptions, Query, ScanOptions, Tuple } from "envelopedb/client";
type City = { name: string; kind: "a" | "b"; pop?: number; tags: string[]; at: Date; address: { zip: string } | null; lines: { sku: string; n: number }[]; v: number[]; meta: Record<string, unknown>; ok: boolean; parent?: City };
export async function f(db: Database) {
  const c = db.bucket<City>("c");
  await c.indexes.create("i", { fields: { name: "string", pop: "number", tags: "string[]", at: "string", "address.zip": { type: "string", caseSensitive: false }, "lines.n": "number", v: { type: "vector", dimensions: 3 }, ok: "boolean", "meta.x": "number" } });
  const p = await c.find({ where: { kind: is({ in: ["a"], gte: "a0" }), pop: is({ gte: 5n }), tags: "x", at: is({ lt: new Date() }), address: is({ exists: false }), "lines.sku": "s", "meta.y": 5, "parent.name": "x", $or: [{ ok: true }] }, orderBy: "pop" });
  const n: string = p.entries[0]!.value.name + p.entries[0]!.key;
  for await (const e of c.find({ keysOnly: true })) e.key.length;
  const prepared = {} as { find: FindOptions<City>; near: NearestOptions<City>; scan: ScanOptions; page: PageOptions; keysOnly: boolean };
  (await c.find(prepared.find)).entries[0]!.value.name;
  (await c.nearest("v", [1], prepared.near))[0]!.value.name;
  (await c.scanPage(prepared.page)).entries[0]!.value.name;
  for await (const e of c.scan(prepared.scan)) e.value.name;
  (await c.find({ keysOnly: false })).entries[0]!.value.name;
  // @ts-expect-error the entries may lack their values
  (await c.find({ keysOnly: prepared.keysOnly })).entries[0]!.value;
  await c.putMany([], { ifAbsent: true });
  const byPop: Map<number, number> = await c.find({ where: { tags: is({ search: "x" }) } }).countBy("pop");
  // @ts-expect-error
  c.find({}).countBy("nope");
  const deleted: number = await c.find({ where: { name: is({ contains: "a", caseSensitive: false }), tags: is({ endsWith: "x" }) }, offset: 1 }).delete();
  // @ts-expect-error a number has no substrings
  c.find({ where: { pop: is({ contains: "1" }) } });
  (await c.nearest("v", new Float32Array(3)))[0]!.value.name;
  // @ts-expect-error the type has no such field or value
  c.find({ where: { nam: "x" } });
  // @ts-expect-error the type has no such field or value
  c.find({ where: { pop: "x" } });
  // @ts-expect-error the type has no such field or value
  c.find({ where: { pop: is({ gte: "x" }) } });
  // @ts-expect-error the type has no such field or value
  c.find({ where: { kind: "c" } });
  // @ts-expect-error the type has no such field or value
  c.find({ where: { "lines.n": "c" } });
  // @ts-expect-error the type has no such field or value
  c.find({ orderBy: "nope" });
  // @ts-expect-error the type has no such field or value
  c.indexes.create("i", { fields: { name: "number" } });
  // @ts-expect-error the type has no such field or value
  c.nearest("w", [1]);
  const ranked = await c.indexes.create("i", { fields: { name: { type: "searchable", weight: 3 }, tags: "searchable" } });
  const weight: number | undefined = ranked.fields[0]!.weight;
  (await c.find({ where: { ok: true, $search: "x", $not: { $search: "y" } }, orderBy: "$relevance" })).entries[0]!.value.name;
  // @ts-expect-error only a searchable field has a weight
  c.indexes.create("i", { fields: { name: { type: "words", weight: 3 } } });
  // @ts-expect-error a search is a string
  c.find({ where: { $search: 5 } });
  // @ts-expect-error the relevance stands alone
  c.find({ orderBy: ["$relevance", "pop"] });
  const u: Bucket<unknown> = c;
  const wide: Bucket<{ name: string }> = c;
  await u.find({ where: { any: is({ gt: 1 }) }, orderBy: "x" });
  await u.indexes.create("i", { fields: { x: "number", y: { type: "vector", dimensions: 1 } } });
  await db.bucket<any>("x").find({ where: { a: 1 } });
  await db.bucket<{ t: "a"; x: number } | { t: "b"; y: string }>("x").find({ where: { t: "a", x: 1, y: "s" } });
  const t = db.bucket<number, Tuple>("t", { keys: "tuple" });
  const k: Tuple = (await t.scanPage()).entries[0]!.key;
  return [n, u, wide, k];
}
export const g = <T>(b: Bucket<T>): Bucket<unknown> => b;

type Equal<A, B> = (<X>() => X extends A ? 1 : 2) extends <X>() => X extends B ? 1 : 2 ? true : false;
declare function typeOf<Given>(value: Given): { is<Wanted>(...none: Equal<Given, Wanted> extends true ? [] : [never]): void };
type Kind = City["kind"];
export async function totals(db: Database) {
  const c = db.bucket<City>("c");
  const q = c.find({ orderBy: [{ field: "pop", reverse: true }, "address.zip"], before: null });
  const all = [await q.sum("pop"), await q.average("lines.n"), await q.min("at"), await q.max("kind"), await q.max("v")] as const;
  typeOf(all).is<readonly [number, number | null, string | null, Kind | null, number | null]>();
  const counts = await q.countBy("kind");
  typeOf(counts).is<Map<Kind, number>>();
  typeOf(await q.sum("pop", { by: "kind", timeoutMs: 1 })).is<Map<Kind, number>>();
  typeOf(await q.average("v", { by: "ok" })).is<Map<boolean, number | null>>();
  typeOf(await q.min("at", { by: "tags" })).is<Map<string, string | null>>();
  typeOf(await q.max("pop", { by: "at" })).is<Map<string, number | null>>();
  await q.sum("meta.x", { by: "meta.y" });
  await q.sum("parent.parent.parent.parent.pop");
  for await (const page of q.live()) typeOf(page.entries[0]!.value.kind).is<Kind>();
  // @ts-expect-error the type has no such field
  c.find({ orderBy: ["pop", "nope"] });
  // @ts-expect-error the type has no such field
  c.find({ orderBy: [{ field: "nope" }] });
${["sum", "min", "max", "average"]
  .flatMap((call) => [`${call}("nope")`, `${call}("nope", { by: "kind" })`, `${call}("pop", { by: "nope" })`])
  .concat('sum("name")', 'average("at")', 'sum("ok", { by: "kind" })', 'average("lines", { by: "kind" })')
  .map((call) => `  // @ts-expect-error the type has no such field, or it is no number\n  q.${call};`)
  .join("\n")}
  await db.transaction(async (tx) => {
    typeOf(await tx.bucket(c).find({}).max("pop", { by: "kind" })).is<Map<Kind, number | null>>();
    // @ts-expect-error the type has no such field
    tx.bucket(c).find({}).sum("nope");
  });
  const parts = await q.totals({
    all: { count: true },
    kinds: { count: true, by: "kind", top: 3 },
    sizes: { average: "pop", by: { field: "pop", ranges: [10, 50] } },
    eras: { max: "name", by: { field: "at", ranges: [new Date()] } },
    days: { sum: "lines.n", by: { field: "at", unit: "day", timeZone: "Europe/Vienna" } },
    5: { min: "at" },
    maybe: Math.random() < 0.5 ? { sum: "pop" } : undefined,
  });
  typeOf(parts).is<{
    all: number;
    kinds: Map<Kind, number>;
    sizes: Map<number, number | null>;
    eras: Map<number | Date, string | null>;
    days: Map<string, number>;
    5: string | null;
    maybe: number | undefined;
  }>();
  typeOf(await q.count({ by: "kind", top: 1 })).is<Map<Kind, number>>();
  typeOf(await q.countBy({ field: "pop", ranges: [1] }, { top: 1 })).is<Map<number, number>>();
  typeOf(await q.sum("pop", { by: { field: "at", unit: "week" }, top: 1 })).is<Map<string, number>>();
${[
  'sum: "nope"',
  'sum: "name"',
  'count: true, by: "nope"',
  'count: true, sum: "pop"',
  "count: true, top: 1",
  'by: "kind"',
]
  .concat('count: true, by: "kind", tops: 1', 'min: "pop", by: { field: "at", unit: "days" }')
  .concat('min: "pop", by: { field: "nope", ranges: [1] }', 'min: "pop", by: { field: "at", unit: "day", ranges: [1] }')
  .map((part) => `  // @ts-expect-error this is no part\n  q.totals({ one: { ${part} } });`)
  .join("\n")}
  const dated = (null as unknown as Bucket<{ at: Date; id: bigint; n: number }>).find({});
  typeOf([await dated.min("at"), await dated.sum("id"), await dated.sum("n")] as const).is<readonly [Date | null, number | bigint, number]>();
  typeOf(await dated.totals({ a: { max: "at", by: "at" }, b: { sum: "id" } })).is<{ a: Map<string, Date | null>; b: number | bigint }>();
  const untyped = db.bucket("u").find({});
  typeOf(await untyped.totals({ a: { sum: "x", by: "y" } })).is<{ a: Map<string | number | bigint | boolean, number> }>();
  typeOf(await untyped.sum("x")).is<number>();
  typeOf(await untyped.min("x")).is<string | number | bigint | boolean | null>();
  // These are the forms of 0.10.0.
  typeOf(await q.countBy<string>("kind")).is<Map<string, number>>();
  typeOf(await untyped.countBy<string>("x")).is<Map<string, number>>();
  const inferred: Map<string, number>[] = [await untyped.countBy("x"), await q.countBy("kind")];
  const plain = db.bucket<{ n: number; s: "a" }>("p").find({});
  const named: Query<Entry<{ n: number }>, "n" | "s"> = plain;
  const loose: Query<Entry<{ n: number }>> = plain;
  const paths: Query<Entry<Omit<City, "at" | "parent">>, FieldPath<City>> = q;
  return [inferred, named, loose, paths];
}
export const h = <T>(b: Bucket<T>): Query<Entry<T>, FieldPath<T>> => b.find({});
export const i = <T>(b: Bucket<T>): AsyncIterable<FoundPage<Entry<T>>> => b.find({}).live();
`;

/** The types of reads, writes and keys follow from the codec, the schema and the type of the keys. */
const VALUES = `
import { type EmbeddedDatabase, is, trusted } from "envelopedb";
import { type Bucket, type Database, type FindOptions, json, type Queue, type StandardSchema, structured, type Tuple, type Version } from "envelopedb/client";

interface Session { user: string; at: Date; seen?: { times: Date[] }; pair?: [Date, number] }
type Tree = string | Tree[] | { [name: string]: Tree };
declare const dated: StandardSchema<Session, Session>;
declare const defaults: StandardSchema<{ name: string; role: "a" | "b" }, { name: string; role?: "a" | "b" | undefined }>;

export async function dates(db: Database, embedded: EmbeddedDatabase, prepared: FindOptions<Session>) {
  const sessions = db.bucket<Session>("s");
  const version: Version = await sessions.put("a", { user: "ann", at: new Date() });
  const read = (await sessions.get("a"))!;
  const texts: (string | undefined)[] = [read.at, read.seen?.times[0], read.pair?.[0], embedded.bucket<Session>("s").getSync("a")?.at];
  // @ts-expect-error a string is compared with a Date
  read.at < new Date();
  await sessions.put("a", { ...read, seen: { times: [new Date()] } }, { ifVersion: version });
  texts.push((await sessions.update("a", (old) => ({ ...old!, at: new Date() }))).at);
  await sessions.asList("l").push({ user: "ann", at: new Date() });
  await sessions.batch().put("a", { user: "ann", at: new Date() }).commit();
  await sessions.find({ where: { at: new Date(), "seen.times": is({ lt: new Date() }) } });
  await sessions.find(prepared);
  texts.push((await db.bucket("s", { codec: json<Session>() }).get("a"))?.at);
  texts.push((await (await db.snapshot()).bucket<Session>("s").get("a"))?.at);
  const past = (await db.snapshot()).bucket<Session>("s").find({ orderBy: "at" });
  texts.push((await past).entries[0]?.value.at, await past.max("at") ?? undefined);
  // @ts-expect-error a snapshot does not change
  await past.delete();
  const queue = db.queue<Session>("q");
  queue.work((job) => texts.push(job.value.at));
  for await (const { value } of db.subscribe<Session>("c")) texts.push(value.at);
  await db.transaction(async (tx) => {
    texts.push((await tx.bucket(sessions).get("a"))?.at, (await tx.bucket<Session>("s").get("a"))?.at);
    await tx.bucket(sessions).put("a", { user: "ann", at: new Date() });
    await tx.queue(queue).add({ user: "ann", at: new Date() });
  });
  const kept: Bucket<Session>[] = [
    db.bucket<Session>("s", { codec: structured() }),
    db.bucket("s", { schema: dated }),
    db.bucket<Session>("s", { schema: dated, codec: json() }),
  ];
  await db.transaction(async (tx): Promise<Date | undefined> => (await tx.bucket(kept[0]!).get("a"))?.at);
  // @ts-expect-error its reads give no Date
  const wrong: Bucket<Session> = db.bucket("s");
  const trees: Bucket<Tree> = db.bucket<Tree>("t");
  const wide: Bucket<unknown> = sessions;
  return sessions;
}
export const generic = <T>(db: Database): [Bucket<T>, Queue<T>] => [db.bucket<T>("b"), db.queue<T>("q")];
export const checked = <T>(db: Database, schema: StandardSchema<T>): Bucket<T> => db.bucket("b", { schema });
export const copy = <T>(db: Database, bucket: Bucket<T>, value: T) => db.transaction((tx) => tx.bucket(bucket).put("a", value));

export async function inputs(db: Database, embedded: EmbeddedDatabase) {
  const users = db.bucket("u", { schema: defaults });
  await users.put("a", { name: "Ann" });
  await users.putMany([["a", { name: "Ann" }]]);
  await users.asHash("h").set("a", { name: "Ann" });
  await embedded.bucket("u", { schema: defaults }).put("a", { name: "Ann" });
  await db.transaction((tx) => tx.bucket(users).put("a", { name: "Ann" }));
  await db.queue("q", { schema: defaults }).add({ name: "Ann" });
  const role: "a" | "b" = (await users.update("a", () => ({ name: "Ann" }))).role;
  // @ts-expect-error the name has no default
  await users.put("a", { role });
  const plain: Bucket<{ name: string; role: "a" | "b" }> = users;
  return db.bucket<{ name: string; role: "a" | "b" }>("u", { schema: defaults });
}

export async function tuples(db: Database) {
  const orders = db.bucket<number, [tenant: string, id: number]>("o", { keys: "tuple" });
  for await (const { key, keyBytes } of orders.scan({ prefix: ["acme"], end: ["acme", 5] })) await orders.getMany([key, keyBytes]);
  await orders.put(["acme", 17] as const, 1);
  // @ts-expect-error the id is a number
  await orders.get(["acme", "17"]);
  // @ts-expect-error the id is a number
  await db.transaction((tx) => tx.bucket(orders).delete(["acme", "17"]));
  // @ts-expect-error the id is missing
  orders.batch().put(["acme"], 1);
  // @ts-expect-error the tenant is a string
  await orders.count({ prefix: [17] });
  // @ts-expect-error the tenant is a string
  await orders.find({ prefix: [17] });
  const any: Bucket<number, Tuple> = orders;
  await any.get(["acme", "17"]);
  await db.bucket<number>("o").get(["acme", "17"]);
}

export async function conditions(db: Database, token: string | null) {
  type Ticket = { [name: string]: unknown; status: "open" | "done"; token: string | null; owner: { [name: string]: unknown; age: number } };
  const loose = db.bucket<Ticket>("t");
  await loose.find({ where: { $or: [{ status: "open" }, trusted({ other: 5 })], $not: { "owner.age": is({ lt: 5 }) }, token: is({ exists: false }) } });
  // @ts-expect-error there is no such status
  loose.find({ where: { status: "opne" } });
  // @ts-expect-error there is no such status
  loose.find({ where: { $or: [{ status: "opne" }] } });
  // @ts-expect-error the age is a number
  loose.find({ where: { "owner.age": "5" } });
  // @ts-expect-error null is no condition
  loose.find({ where: { token } });
  // @ts-expect-error null is no condition
  loose.find({ where: { token: is({ ne: null }) } });
  await db.bucket("t").find({ where: {} as Record<string, unknown> });
}
`;

/** Operators need a mark, and names are checked also where a type allows further fields. */
const CONDITIONS = `
import { type Bucket, type Database, is, type Operators, trusted, type Where } from "envelopedb/client";

type Loose<T> = T & { [name: string]: unknown };
type Item = { [name: string]: unknown; status: "new" | "old"; cents: number; tags: string[]; at: Date;
  owner?: Loose<{ age: number }>; lines: Loose<{ n: number }>[]; labels: Record<string, string>; extra: unknown };
type Strict = { status: "new" | "old"; cents: number };

export async function f(db: Database, saved: Record<string, unknown>, min: number | undefined, range: Operators<number>) {
  const items = db.bucket<Item>("i");
  const strict = db.bucket<Strict>("s");
  const record = db.bucket<Record<string, number>>("r");
  const untyped = db.bucket("u");
  const all = items.find({});
  const fresh = is({ in: ["new"] });
  const where: Where<Item> = { status: fresh, cents: is({ gte: min, lte: min }), tags: { eq: "a" }, at: new Date() };
  items.find({ where: { ...where, "owner.age": is(range), "lines.n": 1, "labels.any": is({ ne: "" }), "extra.a.b": 1 } });
  items.find({ where: { cents: { ...is({ gte: 1 }), lt: 5 } }, orderBy: ["owner.age", { field: "labels.any" }] });
  await all.sum("lines.n", { by: "labels.any" });
  await items.indexes.create("i", { fields: { "owner.age": "number", status: "string" } });
  for (const filter of [trusted(saved), trusted(JSON.parse("{}")), trusted({ other: { gte: 1 } }), trusted(where)]) {
    items.find({ where: filter });
    strict.find({ where: { ...filter, status: "new", $not: filter, $or: [saved].map(trusted) } });
    record.find({ where: { ...filter, n: 1 } });
    untyped.find({ where: filter });
  }
  record.find({ where: { a: 1, B: is({ gt: 1 }), $not: { search: 1 }, $or: [{ c: { eq: 1 } }] }, orderBy: "any" }).sum("any");
  record.find({ where: {} as Record<string, number> });
  untyped.find({ where: { a: saved["a"], b: is({ gte: saved["b"] }), c: is({ [String(min)]: 1 }) }, orderBy: "any" });
  const wide: Bucket<unknown>[] = [items, record];
${[
  ...["items", "strict", "record"].flatMap((bucket) =>
    [
      "{ cents: { gte: 1 } }",
      "{ cents: range }",
      "{ cents: { eq: 1, ne: 2 } }",
      "{ cents: { eq: is({ gte: 1 }) } }",
      "{ cents: is({ in: [{ gt: 1 }] }) }",
      "{ cents: is({ gte: 1, ltee: 2 }) }",
      "{ $and: [{ $or: [{ $not: { cents: { gte: 1 } } }] }] }",
      "{ ...trusted(saved), cents: { gte: 1 } }",
    ].map((where) => `${bucket}.find({ where: ${where} })`),
  ),
  'items.find({ where: { cents: 1, staus: "new" } })',
  'items.find({ where: { $not: { cents: 1, staus: "new" } } }).delete()',
  'items.find({ where: { ...trusted(saved), staus: "new" } })',
  'items.find({ where: { status: is({ in: ["nwe"] }) } })',
  'items.find({ where: { "owner.aeg": 1 } })',
  'items.find({ where: { "lines.m": 1 } })',
  'items.find({ where: { "labels.any": { gte: "" } } })',
  'items.find({ orderBy: "cent" })',
  'items.find({ orderBy: [{ field: "cent" }] })',
  'all.sum("cent")',
  'all.max("cents", { by: "staus" })',
  'all.countBy("staus")',
  'items.nearest("vector", [1])',
  'items.nearest("extra", [1], { where: { staus: "new" } })',
  'items.migrate((old: Item) => old, { where: { staus: "new" } })',
  'items.indexes.create("i", { fields: { staus: "string" } })',
  'db.transaction((tx) => tx.bucket(items).find({ where: { staus: "new" } }))',
]
  .map((call) => `  // @ts-expect-error\n  ${call};`)
  .join("\n")}
}
export const cheap = { cents: is({ lt: 5 }), ...trusted({}) };
`;

const QUEUES = `
import { type Database, type Job, type JobInfo, LeaseLostError, PermanentJobError, type Queue } from "envelopedb/client";

declare function send(mail: { to: string }, signal: AbortSignal): Promise<void>;
export const mailOf = (db: Database) => db.queue<{ to: string }>("mail", { attempts: 5, leaseMs: 30_000 });

export async function f(db: Database, order: { id: string; customer: string }, chosen: { id?: string }) {
  const mail = mailOf(db);
  const orders = db.bucket<typeof order>("orders");
  await db.transaction(async (tx) => {
    await tx.bucket(orders).put(order.id, order);
    const id: string = await tx.queue(mail).add({ to: order.customer }, { delayMs: 60_000 });
    // @ts-expect-error a job with this id may exist
    const again: string = await tx.queue(mail).add({ to: "ann" }, { id });
    // @ts-expect-error a number is no mail
    await tx.queue(mail).add(5);
  });
  await using worker = mail.work((job) => send(job.value, job.signal), { concurrency: 20 });
  using other = mail.work((job: Job<{ to: string }>) => db.transaction((tx) => tx.queue(mail).finish(job)), {
    onError: (error, job) => console.log(error instanceof LeaseLostError, job?.value.to, new PermanentJobError("no")),
  });
  const ids: string[] = [await mail.add({ to: "ann" }), await mail.add({ to: "ann" }, { at: new Date() })];
  const orNull: string | null = await mail.add({ to: "ann" }, { id: "a" });
  // @ts-expect-error a job with this id may exist
  const sure: string = await mail.add({ to: "ann" }, { id: "a" });
  // @ts-expect-error the options may have an id
  const unsure: string = await mail.add({ to: "ann" }, chosen);
  // @ts-expect-error there is no such state
  mail.list("done");
  const found: JobInfo<{ to: string }> | undefined = await mail.get("a");
  const wide: Queue<unknown> = mail;
  using news = db.subscribe<{ title: string }>("news");
  await db.publish("news", { title: "a" });
  for await (const { channel, value } of news) console.log(channel, value.title);
  await db.buckets.create("tenant", { queues: true });
}
`;

const EMBEDDED = `
import { type EmbeddedDatabase, open, type OpenOptions, type ServedAddresses } from "envelopedb";

const options: OpenOptions = { path: "./data", workers: 1 };
const db: EmbeddedDatabase = await open(options);
const served: ServedAddresses = await db.serve({ client: "127.0.0.1:0" });
await db.bucket<number>("n").put(served.client, 1);
await db.close();
const derived: Parameters<typeof open>[0] = { path: "./data" };
await open({ ...derived, path: derived.path }, { readOnly: true });
await Promise.all(["./a", options].map((one) => open(one)));
await Promise.all(["./a"].map(open));
await db.buckets.alter("n", { defaultTtlMs: 1000, historyMs: 1000, changesMs: 0 });
// @ts-expect-error a path is needed
await open({ workers: 1 });
`;

let tarball;

/** Every exported name, types too, taken by name. */
function everyExport(entry, file) {
  const declarations = readFileSync(join(ROOT, "lib", file), "utf8");
  const names = [...declarations.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(([, list]) => list.split(","));
  const exported = names.map((name) => name.replace(/^\s*type\s/, "").trim());
  expect(exported.length).toBeGreaterThan(40);
  return `export type { ${exported.join(", ")} } from "${entry}";\n`;
}

beforeAll(() => {
  tarball = pack(ROOT, temporaryProject());
});

afterAll(removeProjects, 120_000);

test.each(PROJECTS)(
  "%s, %j, %s",
  (compiler, resolution, nodeTypes) => {
    const project = temporaryProject({
      "client.ts": CLIENT,
      "values.ts": VALUES,
      "queries.ts": QUERIES,
      "conditions.ts": CONDITIONS,
      "queues.ts": QUEUES,
      "client-exports.ts": everyExport("envelopedb/client", "client.d.ts"),
      "embedded.ts": EMBEDDED,
      "embedded-exports.ts": everyExport("envelopedb", "embedded.d.ts"),
    });
    unpack(tarball, project, "envelopedb");
    linkDependencies(project);
    link(project, nodeTypes, "@types/node");
    const compilerOptions = {
      ...resolution,
      target: "es2023",
      types: ["node"],
      strict: true,
      declaration: true,
      exactOptionalPropertyTypes: true,
      noEmit: true,
      skipLibCheck: false,
    };
    writeFileSync(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, include: ["*.ts"] }));
    const { code, out } = run([process.execPath, join(ROOT, "node_modules", compiler, "bin/tsc"), "-p", "."], project);
    expect({ code, out }).toEqual({ code: 0, out: "" });
  },
  120_000,
);
