/** Indexes on hashes through RESP, on a node with four shards. `verify` compares the entries with the hashes. */
import { afterAll, expect, test } from "bun:test";
import { createClient, RESP_TYPES } from "redis";
import { connect } from "../../../../src/client.ts";
import { Random } from "../../../../src/core/random.ts";
import { serve } from "../../http/served.ts";

const served = await serve();
const redis = await createClient({ url: `redis://${served.client}`, RESP: 2 }).connect();
const database = await connect(`envelopedb://${served.client}`);
const bucket = database.bucket("0");
afterAll(async () => {
  redis.destroy();
  await database.close();
  await served.database.close();
});

/** 1536 numbers give a hash pages. */
const vector = (first, length = 1536) =>
  Buffer.from(Float32Array.from({ length }, (_, i) => (i === 0 ? first : 1)).buffer);
const call = (line, ...more) => redis.sendCommand([...line.split(" "), ...more]);
const search = (index, query, options, ...more) => call(`FT.SEARCH ${index}`, query, ...options.split(" "), ...more);
const verified = async (name) => {
  while ((await bucket.indexes.list()).some(({ state }) => state === "building")) await Bun.sleep(2);
  return bucket.indexes.verify(name);
};

test("replies have the fields of the hash, and an index on JSON under the same prefix stays apart", async () => {
  await call("HSET p:1 title", "Red shoe", "tags", "Sale, new", "price", "+10.50", "v", vector(1, 2), "größe", "9");
  await call("HSET p:2 title hat tags new price 9 v", vector(5, 2));
  await call("HSET p:3 title 7 price cheap v short");
  await call("SET p:json", '{"price":9}');
  await call("RPUSH p:list price 9");
  const schema = "title TEXT tags TAG price AS cost NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
  await call(`FT.CREATE p PREFIX 1 p: SCHEMA ${schema} größe NUMERIC`);
  await call("FT.CREATE pj ON JSON PREFIX 1 p: SCHEMA $.price AS price NUMERIC");

  expect(await search("p", "*", "SORTBY cost NOCONTENT")).toEqual([3, "p:2", "p:1", "p:3"]);
  expect(await search("p", "*", "SORTBY title DESC NOCONTENT")).toEqual([3, "p:2", "p:1", "p:3"]);
  expect(await search("p", "@tags:{sale} @cost:[10.5 11] @größe:[9] shoe", "RETURN 5 cost tags AS t none")).toEqual([
    1,
    "p:1",
    ["cost", "+10.50", "t", "Sale, new"],
  ]);
  expect(await search("p", "ismissing(@cost)", "SORTBY title")).toEqual([
    1,
    "p:3",
    ["title", "7", "price", "cheap", "v", "short"],
  ]);
  const knn = ["*=>[KNN 5 @v $v AS d]", "PARAMS 2 v", vector(4, 2)];
  expect(await search("p", ...knn, "RETURN", "1", "d")).toEqual([2, "p:2", ["d", "1"], "p:1", ["d", "9"]]);
  expect(await search("p", ...knn, "SORTBY", "cost", "DESC", "NOCONTENT")).toEqual([2, "p:1", "p:2"]);
  const typeMapping = { [RESP_TYPES.BLOB_STRING]: Buffer };
  const whole = await redis.sendCommand(["FT.SEARCH", "p", knn[0], "PARAMS", "2", "v", knn[2]], { typeMapping });
  expect(whole[2]).toEqual([
    ..."d 1 title hat tags new price 9 v".split(" ").map((word) => Buffer.from(word)),
    vector(5, 2),
  ]);

  expect(await search("pj", "@price:[9]", "NOCONTENT")).toEqual([1, "p:json"]);
  const info = await redis.ft.info("p");
  expect(info).toMatchObject({ num_docs: 3, index_definition: { key_type: "HASH" } });
  expect(info.attributes[1]).toMatchObject({ identifier: "tags", SEPARATOR: "," });
  expect(await verified("p")).toMatchObject({ ok: true, entries: 8 });
  expect((await Array.fromAsync(bucket.find({ where: { price: 9 }, prefix: "p:" }))).map(({ key }) => key)).toEqual([
    "p:json",
  ]);
  await expect(Array.fromAsync(bucket.find({ index: "p", where: { cost: 9 } }))).rejects.toThrow("is on hashes");
  await call("FT.DROPINDEX p DD");
  expect((await call("KEYS p:*")).sort()).toEqual(["p:json", "p:list"]);
});

test("entries follow every kind of write, to small hashes and to those with pages", async () => {
  const seed = 32;
  const random = new Random(seed);
  const keys = ["r:{a}1", "r:{a}2", "r:1", "r:2", "r:3", "r:4", "outside"];
  const [key, n] = [() => random.pick(keys), () => String(random.pick([1, 2, 3]))];
  const filling = Array.from({ length: 2000 }, (_, i) => [`field${i}`, "x".repeat(20)]).flat();
  // biome-ignore format: a table
  const writes = [
    () => ["HSET", key(), "n", n(), "t", `a${n()},b${n()}`], () => ["HSET", key(), "n", n(), "v", vector(Number(n()))],
    () => ["HSET", key(), "v", vector(Number(n()))], () => ["HSET", key(), ...filling], () => ["HINCRBY", key(), "n", "1"],
    () => ["HDEL", key(), random.pick(["n", "t", "v"])], () => ["DEL", key()], () => ["SET", key(), "text"],
    () => ["EXPIRE", key(), "1000"], () => ["PERSIST", key()], () => ["PEXPIREAT", key(), "1"],
    () => ["RENAME", key(), key()], () => ["COPY", key(), key(), "REPLACE"],
    () => ["EVAL", "for _, k in ipairs(KEYS) do redis.call('HSET', k, 'n', ARGV[1], 'v', ARGV[2]) end", "2", key(), key(), n(), vector(7)],
  ];
  const write = async () => {
    const commands = Array.from({ length: random.pick([1, 1, 3]) }, () => random.pick(writes)());
    const all = commands.length === 1 ? commands : [["MULTI"], ...commands, ["EXEC"]];
    for (const { reason } of await Promise.allSettled(all.map((command) => redis.sendCommand(command))))
      if (reason !== undefined) expect(reason.message).toMatch(/WRONGTYPE|no such key|are the same/);
  };
  for (const one of keys) await call(`HSET ${one} n 1 t a1 v`, vector(1));
  await call(
    "FT.CREATE r ON HASH PREFIX 1 r: SCHEMA n NUMERIC t TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC L2",
  );
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < 5; i++) await write();
    expect(await verified("r"), `seed ${seed}, round ${round}`).toMatchObject({ missing: 0, stale: 0 });
    const having = async (test) => {
      const passes = await Promise.all(keys.slice(0, -1).map((one) => test(one).catch(() => false)));
      return keys.filter((_, at) => passes[at]).sort();
    };
    const found = async (...query) => (await search("r", ...query)).slice(1).sort();
    expect(await found("@n:[2 2]", "NOCONTENT")).toEqual(
      await having(async (one) => (await call(`HGET ${one} n`)) === "2"),
    );
    expect(await found("*=>[KNN 9 @v $v]", "NOCONTENT PARAMS 2 v", vector(0))).toEqual(
      await having((one) => call(`HEXISTS ${one} v`)),
    );
  }
});

test("a hash leaves the index when it expires, and one of 5 MB is found but not returned whole", async () => {
  await call("FT.CREATE big PREFIX 1 big: SCHEMA n NUMERIC");
  await call("HSET big:gone n 1 v", vector(1));
  await call("PEXPIRE big:gone 5");
  for (let i = 0; i < 10; i++) await call(`HSET big:1 n 1 part${i}`, "x".repeat(500_000));
  while ((await call("EXISTS big:gone")) === 1) await Bun.sleep(2);
  expect(await search("big", "@n:[1]", "RETURN 1 n")).toEqual([1, "big:1", ["n", "1"]]);
  await expect(call("FT.SEARCH big *")).rejects.toThrow("ask for less with RETURN or NOCONTENT");
});

test("the commands of @langchain/redis 1.1", async () => {
  await expect(call("FT.INFO docs")).rejects.toThrow("Unknown index name");
  const terms = "HNSW 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC COSINE";
  const custom = "metadata.kind TAG SEPARATOR , metadata.year NUMERIC";
  await call(
    `FT.CREATE docs ON HASH PREFIX 1 doc:docs: SCHEMA content_vector VECTOR ${terms} content TEXT metadata TEXT ${custom}`,
  );
  const metadata = (kind) => `{\\"kind\\"\\:\\"${kind}\\"}`;
  const multi = redis.multi();
  for (const [n, kind] of ["cat", "dog", "sea\\-lion"].entries()) {
    const fields = { content_vector: vector(10 * n), content: `text ${n}`, metadata: metadata(kind) };
    multi.hSet(`doc:docs:${n}`, { ...fields, "metadata.kind": kind.replace("\\", ""), "metadata.year": 2000 + n });
  }
  await multi.exec();
  const nearest = (filter) =>
    search(
      "docs",
      `${filter} => [KNN 2 @content_vector $vector AS vector_score]`,
      "RETURN 3 metadata content vector_score SORTBY vector_score LIMIT 0 2 PARAMS 2 vector",
      vector(9),
      "DIALECT",
      "2",
    );
  const ids = async (filter) =>
    (await nearest(filter)).filter((part) => typeof part === "string").map((id) => id.at(-1));
  expect((await nearest("*")).slice(0, 3)).toEqual([
    2,
    "doc:docs:1",
    ["metadata", metadata("dog"), "content", "text 1", "vector_score", expect.stringMatching(/^0\.000/)],
  ]);
  expect(await ids("@metadata:(cat|sea\\-lion)")).toEqual(["0", "2"]);
  expect(await ids("@metadata.kind:({dog}|{sea\\-lion}) @metadata.year:[2002 +inf]")).toEqual(["2"]);
  await call("DEL doc:docs:1");
  expect(await ids("*")).toEqual(["0", "2"]);
  expect((await redis.ft.info("docs")).num_docs).toBe(2);
  await call("FT.DROPINDEX docs DD");
  expect(await call("KEYS doc:*")).toEqual([]);
});
