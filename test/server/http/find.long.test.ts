/** Indexes and queries through REST and gRPC, with rights, and through a backup. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { is } from "../../../src/client.ts";
import { packVector } from "../../../src/wire/find-request-format.ts";
import { grpcClient } from "../../process/ports/grpc-client.ts";
import { requester, basic, serve, until } from "./served.ts";

const BUCKET = "/v1/buckets/0";
const JSON_TYPE = { "content-type": "application/json" };
const fields = { odd: "boolean", n: "number" };
const vector = { type: "vector", dimensions: 2, metric: "l2" };

async function filled() {
  const served = await serve();
  await served.database
    .bucket("0")
    .putMany(Array.from({ length: 10 }, (_, n) => [`k${n}`, { odd: n % 2 === 1, n, at: [n, 0] }]));
  return { ...served, [Symbol.asyncDispose]: () => served.database.close() };
}

test("REST creates, lists, verifies and drops indexes, and answers queries", async () => {
  await using served = await filled();
  const { ask } = served;
  const query = { where: { odd: true, n: { gt: 1 } }, orderBy: "n", limit: 3 };
  expect((await ask(`POST ${BUCKET}/find`, query)).json.error.code).toBe("NO_INDEX");
  expect((await ask(`PUT ${BUCKET}/indexes/by%2Fn`, { fields })).json).toMatchObject({ name: "by/n", shardCount: 4 });
  await ask(`PUT ${BUCKET}/indexes/near`, { fields: [{ name: "at", ...vector }], prefix: "k" });
  await until(async () => (await ask(`GET ${BUCKET}/indexes`)).json.indexes.every(({ state }) => state === "ready"));
  const { cursor, index } = (await ask(`POST ${BUCKET}/find`, query)).json;
  expect((await ask(`POST ${BUCKET}/find`, { ...query, after: cursor })).json).toEqual({
    entries: [{ key: "k9", value: '{"odd":true,"n":9,"at":[9,0]}', expiresAtMs: null }],
    cursor: null,
    previous: expect.any(String),
    index,
    examined: 1,
  });
  const listed = { ...query, orderBy: ["odd", { field: "n", reverse: true }] };
  const first = (await ask(`POST ${BUCKET}/find`, listed)).json;
  const { previous } = (await ask(`POST ${BUCKET}/find`, { ...listed, after: first.cursor })).json;
  expect((await ask(`POST ${BUCKET}/find`, { ...listed, before: previous })).json).toMatchObject({
    entries: [{ key: "k9" }, { key: "k7" }, { key: "k5" }],
    previous: null,
  });
  expect((await ask(`POST ${BUCKET}/count`, { where: query.where })).json).toEqual({ count: 4, index: "by/n" });
  expect((await ask(`POST ${BUCKET}/count-by`, { field: "odd" })).json).toEqual({
    groups: [false, true].map((value) => ({ value, count: 5 })),
    index: "by/n",
  });
  const aggregate = (body: object) => ask(`POST ${BUCKET}/aggregate`, { field: "n", ...body });
  expect((await aggregate({ function: "sum", where: query.where })).json).toEqual({ result: 24, index: "by/n" });
  expect((await aggregate({ function: "min", field: "none" })).json).toEqual({ result: null, index: null });
  expect((await aggregate({ function: "average", by: "odd" })).json.groups).toEqual([
    { value: false, result: 4 },
    { value: true, result: 5 },
  ]);
  expect((await aggregate({ function: "median" })).status).toBe(400);
  const parts =
    '{"all":{"count":true},"__proto__":{"max":"n","by":"odd","top":1},"low":{"sum":"n","by":{"field":"n","ranges":[2,9007199254740993]}}}';
  const totals = (given: string) => ask(`POST ${BUCKET}/totals`, `{"scan":true,"parts":${given}}`, JSON_TYPE);
  expect((await totals(parts)).text).toStartWith(
    '{"parts":{"all":{"result":10},"__proto__":{"groups":[{"value":true,"result":9}]},' +
      '"low":{"groups":[{"value":null,"result":1},{"value":2,"result":44}]}},"index":',
  );
  for (const bad of ["{}", "null", "[]", '{"a":{"count":true,"top":1}}']) expect((await totals(bad)).status).toBe(400);
  expect((await ask(`POST ${BUCKET}/totals`, {})).status).toBe(400);
  const near = '{"field":"at","vector":[4.0,1e-30],"k":1,"keysOnly":true,"prefix":"k","where":{"n":{"gt":4.0}}}';
  expect((await ask(`POST ${BUCKET}/nearest`, near, JSON_TYPE)).json.hits).toEqual([
    { key: "k5", expiresAtMs: null, distance: 1 },
  ]);

  const long = `{"odd":true,"n":9007199254740993,"more":"${"x".repeat(300_000)}"}`;
  await ask(`PUT ${BUCKET}/keys/long`, long);
  const exact = (n: string) => ask(`POST ${BUCKET}/find`, `{"where":{"odd":true,"n":${n}}}`, JSON_TYPE);
  expect((await exact("9007199254740993")).json.entries).toMatchObject([{ value: long }]);
  expect((await exact("9007199254740992")).json.entries).toEqual([]);
  expect((await ask(`POST ${BUCKET}/count-by`, { field: "n", scan: true })).text).toContain(":9007199254740993,");
  expect((await aggregate({ function: "sum" })).text).toContain(":9007199254741038,");
  expect((await totals(parts)).text).toContain('{"value":9007199254740993,"result":9007199254740993}');
  for (const bad of ['{"near":1}', `${"[".repeat(40_000)}1.0${"]".repeat(40_000)}`])
    expect((await exact(bad)).status).toBeWithin(400, 414);

  expect((await ask(`POST ${BUCKET}/indexes/by%2Fn/verify`)).json).toMatchObject({ ok: true, entries: 11 });
  expect((await ask(`DELETE ${BUCKET}/indexes/by%2Fn`)).outcome).toBe("204");
  expect((await ask(`DELETE ${BUCKET}/indexes/by%2Fn`)).json.error.code).toBe("NO_INDEX");
});

test("REST and gRPC return the page that a bucket's only shard has planned", async () => {
  const served = await serve({}, { shards: 1 });
  const client = grpcClient(served.address);
  await using _ = { [Symbol.asyncDispose]: () => Promise.all([client.close(), served.database.close()]) };
  const documents = [{ n: 1 }, { n: 2, text: "x".repeat(100_000) }];
  await served.database.bucket("0").putMany(documents.map((document) => [`k${document.n}`, document]));
  const entries = documents.map((document) => ({ key: `k${document.n}`, value: JSON.stringify(document) }));
  expect((await served.ask(`POST ${BUCKET}/find`, {})).json).toMatchObject({ entries });
  expect(await client.call("Find", { bucket: "0" })).toMatchObject({
    entries: entries.map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value) })),
  });
});

test("a user finds and counts only the keys of the granted prefix, and changes no index", async () => {
  await using served = await filled();
  await served.database.bucket("0").indexes.create("by", { fields });
  await served.database.bucket("0").indexes.create("foreign", { fields, prefix: "k1" });
  await served.database.bucket("0").putMany(["k3x", "k4x"].map((key) => [key, { name: "Zoë", size: "1" }]));
  await served.database.bucket("0").indexes.create("names", { fields: { name: "words", size: "number" } });
  const redis = new Bun.RedisClient(`redis://${served.client}`);
  await redis.send("USER", "ADD root PASSWORD correct-horse ROLES admin,cluster".split(" "));
  await redis.send("AUTH", ["root", "correct-horse"]);
  await redis.send("USER", "ADD ann PASSWORD correct-horse GRANT 0 k3* read".split(" "));
  redis.close();
  const ask = requester(served.address, basic("ann", "correct-horse"));
  expect((await ask(`POST ${BUCKET}/find`, { where: { odd: true } })).json.entries).toMatchObject([{ key: "k3" }]);
  expect((await ask(`POST ${BUCKET}/count`, { where: { odd: true } })).json.count).toBe(1);
  expect((await ask(`POST ${BUCKET}/count-by`, { field: "odd" })).json.groups).toEqual([{ value: true, count: 1 }]);
  expect((await ask(`POST ${BUCKET}/aggregate`, { function: "sum", field: "n" })).json.result).toBe(3);
  expect((await ask("POST /v1/buckets/1/aggregate", { function: "sum", field: "n" })).status).toBe(403);
  const parts = { sum: { sum: "n" }, most: { max: "n" } };
  expect((await ask(`POST ${BUCKET}/totals`, { parts })).json.parts).toEqual({
    sum: { result: 3 },
    most: { result: 3 },
  });
  expect((await ask("POST /v1/buckets/1/totals", { parts })).status).toBe(403);
  const numbered = { where: { name: { endsWith: "OË", caseSensitive: false } }, scan: true };
  expect((await ask(`POST ${BUCKET}/find`, { ...numbered, offset: 0 })).json.entries).toMatchObject([{ key: "k3x" }]);
  expect((await ask(`POST ${BUCKET}/find`, { offset: 1 })).json.entries).toMatchObject([{ key: "k3x" }]);
  expect((await ask(`POST ${BUCKET}/count`, { ...numbered, offset: 1 })).json.count).toBe(1);
  expect((await ask(`POST ${BUCKET}/find`, { offset: -1 })).status).toBe(400);
  const search = { where: { name: { search: "zoe" } } };
  expect((await ask(`POST ${BUCKET}/find`, search)).json.entries).toMatchObject([{ key: "k3x" }]);
  const { indexes } = (await ask(`GET ${BUCKET}/indexes`)).json;
  expect(indexes).toMatchObject([{ name: "by", keysRead: 0 }, { name: "names" }]);
  expect(indexes[1]).not.toHaveProperty("warning");
  expect((await ask("POST /v1/buckets/1/count-by", { field: "odd" })).status).toBe(403);
  expect((await ask(`PUT ${BUCKET}/indexes/other`, { fields })).status).toBe(403);
  for (const line of [
    `DELETE ${BUCKET}/indexes/by`,
    `POST ${BUCKET}/indexes/by/verify`,
    "POST /v1/buckets/1/find",
    "GET /v1/buckets/1/indexes",
  ])
    expect([line, (await ask(line)).status]).toEqual([line, 403]);
});

test("gRPC has the same calls", async () => {
  await using served = await filled();
  const client = grpcClient(served.address);
  using _ = { [Symbol.dispose]: () => client.close() };
  const bucket = "0";
  await client.call("CreateIndex", {
    bucket,
    name: "by",
    fields: [
      { name: "odd", type: "boolean" },
      { name: "n", type: "number" },
    ],
  });
  await client.call("CreateIndex", { bucket, name: "near", fields: [{ name: "at", ...vector }] });
  await until(async () =>
    (await client.call("ListIndexes", { bucket })).indexes.every(({ state }) => state === "ready"),
  );
  const query = { bucket, where: '{"odd":true}', orderBy: "n", reverse: true, limit: 4 };
  const { cursor } = await client.call("Find", query);
  expect(await client.call("Find", { ...query, after: cursor })).toMatchObject({
    entries: [{ key: Buffer.from("k1") }],
    index: "by",
  });
  const keysOf = async (request: object) =>
    ((await client.call("Find", request)).entries ?? []).map(({ key }) => `${key}`).join();
  const { previous } = await client.call("Find", { ...query, after: cursor });
  expect(await keysOf({ ...query, before: previous })).toBe("k9,k7,k5,k3");
  const scanned = { bucket, scan: true, limit: 2 };
  expect(await keysOf({ ...scanned, orderFields: [{ field: "odd" }, { field: "n", reverse: true }] })).toBe("k8,k6");
  expect(await keysOf({ ...scanned, orderBy: "none" })).toBe("k0,k1");
  expect(await keysOf({ ...scanned, orderBy: "none", includeMissing: false })).toBe("");
  expect(await client.call("Find", { ...query, offset: 4 })).toMatchObject({
    entries: [{ key: Buffer.from("k1") }],
    offset: 4,
  });
  expect(await client.call("Find", { ...query, offset: 4, after: cursor })).toStartWith("INVALID_ARGUMENT");
  expect(await client.call("Count", { ...query, offset: 4 })).toEqual({ count: "5", index: "by" });
  expect(await client.call("CountBy", { bucket, where: '{"odd":true,"n":{"lt":2}}', field: "n" })).toEqual({
    groups: [{ value: "1", count: "1" }],
    index: "by",
  });
  const sum = { bucket, function: "sum", field: "n" };
  expect(await client.call("Aggregate", { ...sum, where: '{"odd":true}' })).toEqual({ result: "25", index: "by" });
  expect(await client.call("Aggregate", { ...sum, function: "max", by: "odd" })).toEqual({
    groups: [
      { value: "false", result: "8" },
      { value: "true", result: "9" },
    ],
  });
  expect(await client.call("Aggregate", { ...sum, function: "" })).toStartWith("INVALID_ARGUMENT");
  const parts = JSON.stringify({ all: { count: true }, best: { sum: "n", by: "n", top: 1 } });
  expect(await client.call("Totals", { bucket, where: '{"odd":true}', parts })).toEqual({
    parts: [
      { name: "all", result: "5" },
      { name: "best", groups: [{ value: "9", result: "9" }] },
    ],
    index: "by",
  });
  expect(await client.call("Totals", { bucket })).toStartWith("INVALID_ARGUMENT");
  const words = await client.call("CreateIndex", { bucket, name: "words", fields: [{ name: "n", type: "words" }] });
  expect(words.warning).toContain("10 of 10 sampled values have a number");
  expect(await client.call("Nearest", { bucket, field: "at", vector: packVector([4.25, 0]), k: 1 })).toMatchObject({
    hits: [{ entry: { key: Buffer.from("k4") }, distance: 0.0625 }],
  });
  expect(await client.call("Nearest", { bucket, field: "at", vector: Buffer.of(1) })).toStartWith("INVALID_ARGUMENT");
  expect(await client.call("Find", { bucket, where: "{" })).toStartWith("INVALID_ARGUMENT");
  expect(await client.call("VerifyIndex", { bucket, name: "by" })).toMatchObject({ ok: true, entries: "10" });
  expect(await client.call("DropIndex", { bucket, name: "by" })).toEqual({});
});

test("REST and gRPC pass weights on and rank a search, and FT.INFO shows its index", async () => {
  await using served = await filled();
  const { ask, database } = served;
  const client = grpcClient(served.address);
  using _ = { [Symbol.dispose]: () => client.close() };
  await database.bucket("0").putMany(Object.entries({ a: { x: "jam", y: "ink" }, b: { x: "ink", y: "jam" } }));
  const favouring = (heavy: string) =>
    ["x", "y"].map((name) => ({ name, type: "searchable", ...(name === heavy && { weight: 3 }) }));
  await ask(`PUT ${BUCKET}/indexes/x`, { fields: favouring("x") });
  await client.call("CreateIndex", { bucket: "0", name: "y", fields: favouring("y") });
  await until(async () => (await ask(`GET ${BUCKET}/indexes`)).json.indexes.every(({ state }) => state === "ready"));
  for (const { indexes } of [
    (await ask(`GET ${BUCKET}/indexes`)).json,
    await client.call("ListIndexes", { bucket: "0" }),
  ])
    expect(indexes.flatMap((index) => index.fields.map(({ weight }) => weight))).toEqual([3, undefined, undefined, 3]);

  for (const [index, keys] of Object.entries({ x: ["a", "b"], y: ["b", "a"] })) {
    const query = { where: { $search: "jam" }, orderBy: "$relevance", index };
    const byRest = (await ask(`POST ${BUCKET}/find`, query)).json;
    const byGrpc = await client.call("Find", { ...query, bucket: "0", where: JSON.stringify(query.where) });
    for (const { entries } of [byRest, byGrpc]) expect(entries.map(({ key }) => `${key}`)).toEqual(keys);
  }
  const redis = new Bun.RedisClient(`redis://${served.client}`);
  using __ = { [Symbol.dispose]: () => redis.close() };
  expect((await redis.send("FT.INFO", ["x"])).attributes).toMatchObject([{ type: "TEXT" }, { type: "TEXT" }]);
});

test("a restore builds the indexes of the backup, and drops those that a replaced bucket had", async () => {
  const directory = mkdtempSync(join(tmpdir(), "edb-index-backup-"));
  using _ = { [Symbol.dispose]: () => rmSync(directory, { recursive: true }) };
  await using source = await filled();
  await source.database.buckets.create("users", { placement: "single" });
  const users = source.database.bucket("users");
  await users.put(["u", 1], { email: "A" });
  const saved = [
    await source.database.bucket("0").indexes.create("by", { fields }),
    await source.database
      .bucket("0")
      .indexes.create("ranked", { fields: { a: { type: "searchable", weight: 2 }, b: "searchable" } }),
    await users.indexes.create("words", { fields: { email: "words" } }),
    await users.indexes.create("mail", {
      fields: { email: { type: "string", caseSensitive: false } },
      unique: true,
      prefix: ["u"],
    }),
  ];
  await source.database.backup(directory);
  await using target = await filled();
  const copy = target.database;
  await copy.bucket("0").indexes.create("by", { fields: { n: "number" } });
  await Bun.$`${process.execPath} ${join(import.meta.dir, "../../../src/main.ts")} restore ${directory} --replace --target ${target.client}`.quiet();
  expect([...(await copy.bucket("0").indexes.list()), ...(await copy.bucket("users").indexes.list())]).toEqual(saved);
  expect((await copy.bucket("users").find({ where: { email: is({ search: "á" }) } })).entries).toHaveLength(1);
  expect(
    await copy
      .bucket("0")
      .find({ where: { odd: true } })
      .count(),
  ).toBe(5);
  expect(
    await copy
      .bucket("users")
      .put(["u", 2], { email: "a" })
      .catch(({ code }) => code),
  ).toBe("DUPLICATE");
});
