/** A query on a path that indexes nothing gets an error with a remedy. Paths that match keep working. */
import { afterAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { connect } from "../../../../src/client.ts";
import { RespPeer } from "../../../cluster/changes/resp-peer.ts";
import { serve } from "../../http/served.ts";

const served = await serve();
const redis = new Redis(`redis://${served.client}`);
afterAll(() => {
  redis.disconnect();
  return served.database.close();
});

const VECTOR = "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
const KNN = "*=>[KNN 3 @f $v]";
const V = [1, 2];
let indexCount = 0;

/** Indexes the documents under a prefix of their own, and returns a function that counts the matches of a query. */
async function indexed(path, type, ...documents) {
  const name = `i${indexCount++}`;
  await redis.call(
    ...`FT.CREATE ${name} ON JSON PREFIX 1 ${name}: SCHEMA $.n AS n TAG ${path} AS f ${type}`.split(" "),
  );
  for (const [i, one] of documents.entries()) await redis.set(`${name}:${i}`, JSON.stringify({ n: "x", ...one }));
  const parameters = ["PARAMS", 2, "v", Buffer.from(Float32Array.from(V).buffer)];
  return (query) =>
    redis.call("FT.SEARCH", name, query, ...parameters).then(
      (reply) => [reply].flat().find(Number.isInteger) ?? reply.total_results,
      ({ message }) => message,
    );
}

test.each([
  ["$.a[*].v", VECTOR, KNN, { a: [{ v: V }, { v: V }] }, "several vectors"],
  ["$.a[*].v", VECTOR, "@f:[VECTOR_RANGE 1 $v]", { a: [{ v: V }, { v: V }] }, "several vectors"],
  ["$.a[*]", VECTOR, KNN, { a: [V, V] }, "objects or nested arrays"],
  ["$.a.*", VECTOR, KNN, { a: { title: V } }, "enters only arrays"],
  ["$.*.v", VECTOR, KNN, { a: { v: V } }, "enters only arrays"],
  ["$.a.*", "TAG", "@f:{red}", { a: { color: "red" } }, "enters only arrays"],
  ["$.a.*.price", "NUMERIC", "@f>=1", { a: { shop: { price: 3 } } }, "enters only arrays"],
  ["$.a[*][*]", "TEXT", "@f:red", { a: [["red"]] }, "objects or nested arrays"],
])("%s as %s refuses %s, and the other fields work", async (path, type, query, document, cause) => {
  const count = await indexed(path, type, document);
  expect(await count(query)).toContain(cause);
  expect([await count("@n:{x}"), await count("@n:{y}")]).toEqual([1, 0]);
});

test.each([
  ["$.a[*].v", VECTOR, KNN, [{ a: [{ v: V }] }], 1],
  ["$.a[*]", VECTOR, KNN, [{ a: V }], 1],
  ["$.a[*].v", VECTOR, KNN, [{}], 0],
  ["$.a", VECTOR, KNN, [{ a: [1, 2, 3] }], 0],
  ["$.a", VECTOR, KNN, [{ a: V }, { a: [V, V] }, { a: {} }], 1],
  ["$.a.*", "TAG", "@f:{blue}", [{ a: ["red"] }, { a: {} }], 0],
])("%s as %s answers %s on %j", async (path, type, query, documents, total) => {
  expect(await (await indexed(path, type, ...documents))(query)).toBe(total);
});

test("documents with one chunk do not hide that those with several are left out", async () => {
  const count = await indexed("$.a[*].v", VECTOR, { a: [{ v: V }] }, { a: [{ v: V }, { v: V }] });
  expect(await count(KNN)).toContain("several vectors");
});

test("the typed search names the remedy too", async () => {
  const bucket = served.database.bucket("1");
  await bucket.indexes.create("near", { fields: { "a.v": { type: "vector", dimensions: 2 } } });
  await bucket.put("k", { a: [{ v: V }, { v: V }] });
  await expect(bucket.nearest("a.v", V)).rejects.toThrow("under a key of its own");
});

test("a user with a prefix gets the error for its own documents only", async () => {
  const own = await serve();
  await using _ = own.database;
  const bucket = own.database.bucket("0");
  await bucket.indexes.create("near", { fields: { "a.v": { type: "vector", dimensions: 2 } } });
  await bucket.put("bob:1", { a: [{ v: V }, { v: V }] });
  using admin = new RespPeer(Number(own.client.split(":")[1]));
  await admin.ask("ACL SETUSER root on >password ~* &* +@all", "AUTH root password");
  expect(await admin.ask("ACL SETUSER ann on >password ~ann:* +@read")).toBe("OK");
  await using ann = await connect({ nodes: [own.client], user: "ann", password: "password" });
  expect(await ann.bucket("0").nearest("a.v", V)).toEqual([]);
  await bucket.put("ann:1", { a: [{ v: V }, { v: V }] });
  await expect(ann.bucket("0").nearest("a.v", V)).rejects.toThrow("several vectors");
});
