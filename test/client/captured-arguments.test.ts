/** A call uses its arguments as they were at the call, whatever the program does with them afterwards. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { bytes, connect, is } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { longTest } from "../scale.ts";
import { FakeNode } from "./fake-node.ts";

const databases = {};
let bucketCount = 0;
beforeAll(async () => {
  databases.embedded = await open({ path: ":memory:", logLevel: "silent" });
  databases.remote = await connect({ nodes: [(await databases.embedded.serve({ client: "127.0.0.1:0" })).client] });
});
afterAll(async () => {
  await databases.remote.close();
  await databases.embedded.close();
});

const schemaOf = (validate) => ({ "~standard": { version: 1, vendor: "test", validate } });
const later = (value) => Promise.resolve().then(() => (value.n < 0 ? { issues: [{ message: "low" }] } : { value }));
const rowsOf = (count) => Array.from({ length: count }, (_, n) => [`k${n}`, { n }]);
const keysOf = (entries) => Array.fromAsync(entries, ({ key }) => key);

describe.each(["embedded", "remote"])("%s", (kind) => {
  async function newBucket(options, settings) {
    const name = `b${bucketCount++}`;
    await databases[kind].buckets.create(name, settings);
    return databases[kind].bucket(name, options);
  }

  test.each(["array", "Map"])("putMany keeps its options and the entries of an emptied %s", async (form) => {
    const bucket = await newBucket();
    const rows = form === "Map" ? new Map(rowsOf(2100)) : rowsOf(2100);
    const expiresAt = new Date("2100-01-01");
    const done = bucket.putMany(rows, { expiresAt });
    if (form === "Map") rows.clear();
    else rows.length = 0;
    expiresAt.setTime(1);
    await done;
    expect(await bucket.count()).toBe(2100);
  });

  test("putMany keeps the entries behind the iterator of an emptied Map", async () => {
    const bucket = await newBucket();
    const rows = new Map(rowsOf(2100));
    const done = bucket.putMany(rows.entries());
    rows.clear();
    await done;
    expect(await bucket.count()).toBe(2100);
  });

  test("putMany reads a generator lazily, which may reuse its buffer", async () => {
    const bucket = await newBucket({ codec: bytes });
    const buffer = Buffer.alloc(4);
    let count = 0;
    function* rows() {
      for (; count < 2100; count++) yield [buffer.fill(String(1000 + count)), buffer];
    }
    const done = bucket.putMany(rows());
    expect(count).toBeLessThan(2100);
    await done;
    expect(await bucket.get("1007")).toEqual(Buffer.from("1007"));
  });

  test("deleteMany and getMany keep their keys", async () => {
    const bucket = await newBucket();
    await bucket.putMany(rowsOf(300));
    const keys = rowsOf(300).map(([key]) => Buffer.from(key));
    const deleted = bucket.deleteMany(keys.slice(1));
    const read = bucket.getMany(keys);
    for (const key of keys) key.fill(0);
    expect([await deleted, (await read)[0]]).toEqual([299, { n: 0 }]);
  });

  test.each([
    ["no", undefined],
    ["a synchronous", schemaOf((value) => ({ value }))],
    ["an asynchronous", schemaOf(later)],
    ["a sometimes asynchronous", schemaOf((value) => (value.n === 0 ? { value } : later(value)))],
  ])("writes keep a reused object with %s schema", async (_, schema) => {
    const bucket = await newBucket({ schema });
    const batch = bucket.batch();
    const calls = [];
    for (const value = { n: 0 }; value.n < 3; value.n++) {
      batch.put(`b${value.n}`, value);
      calls.push(bucket.put(`p${value.n}`, value), bucket.asHash("h").set(`${value.n}`, value));
    }
    await Promise.all([...calls, batch.commit()]);
    const stored = [...(await bucket.getMany(["b0", "b1", "p0", "p1"])), await bucket.asHash("h").get("2")];
    expect(stored.map(({ n }) => n)).toEqual([0, 1, 0, 1, 2]);
  });

  test("a batch reports a bad value at its commit, and writes nothing", async () => {
    for (const [schema, value, message] of [
      [undefined, 1n, "JSON"],
      [schemaOf(later), { n: -1 }, "low"],
    ]) {
      const bucket = await newBucket({ schema });
      const batch = bucket.batch().put("good", {}).put("bad", value);
      await bucket.count();
      await expect(batch.commit()).rejects.toThrow(message);
      expect([batch.size, await bucket.count()]).toEqual([2, 0]);
    }
  });

  test.each(["calls", "batch", "transaction"])("%s: a reused Buffer is kept in each role", async (form) => {
    const bucket = await newBucket({ codec: { ...bytes, encode: (value) => value } });
    await bucket.put("c", Buffer.from("c"));
    const write = (target) => {
      const buffer = Buffer.from("a");
      const calls = [target.put(buffer, buffer), target.append(buffer.fill("b"), buffer)];
      calls.push(target.delete(buffer.fill("c"), { ifValue: buffer }));
      calls.push(form === "batch" ? target.put("d", buffer) : target.call("setrange", "d", [0, buffer]));
      buffer.fill("z");
      return form === "batch" ? target.commit() : Promise.all(calls);
    };
    if (form === "transaction") await databases[kind].transaction((tx) => write(tx.bucket(bucket)));
    else await write(form === "batch" ? bucket.batch() : bucket);
    expect(await Array.fromAsync(bucket.scan(), ({ key, value }) => key + Buffer.from(value))).toEqual([
      "aa",
      "bb",
      "dc",
    ]);
  });

  test("scans, queries and history keep their arguments until they are iterated", async () => {
    const bucket = await newBucket({}, { history: "1h" });
    const start = await bucket.put("first", {});
    await bucket.putMany(rowsOf(3));
    const end = await bucket.put("last", {});
    const prefix = Buffer.from("k1");
    const where = { n: is({ in: [1] }) };
    const loops = [bucket.scan({ prefix }), bucket.at(end).scan({ prefix }), bucket.changes(start, end, { prefix })];
    loops.push(bucket.find({ where, scan: true }));
    if (kind === "embedded") loops.push(bucket.scanSync({ prefix }));
    const versions = bucket.versions(prefix);
    prefix.write("k2");
    where.n.in[0] = 2;
    for (const loop of loops) expect(await keysOf(loop)).toEqual(["k1"]);
    expect((await Array.fromAsync(versions))[0].value).toEqual({ n: 1 });
  });

  test("a ledger's records keep their options", async () => {
    const bucket = await newBucket({}, { integrity: "ledger" });
    for (const key of "ab") await bucket.add(key, 1);
    const options = { limit: 1 };
    const records = bucket.ledger.records(options);
    options.limit = 2;
    expect(await keysOf(records)).toEqual(["a"]);
  });

  longTest("clear never deletes under a prefix that it was not given", async () => {
    const bucket = await newBucket();
    await databases.embedded.bucket(bucket.name).putMany([...rowsOf(4097), ["z", 1]]);
    const prefix = Buffer.from("k");
    const done = bucket.clear({ prefix });
    prefix.fill("z");
    await done;
    expect(await keysOf(bucket.scan())).toEqual(["z"]);
  });

  test("update and buckets.create keep their options", async () => {
    const bucket = await newBucket();
    const expiry = { expiresAt: new Date("2100-01-01") };
    const creation = { ifAbsent: true };
    const calls = [bucket.update("k", () => 1, expiry), databases[kind].buckets.create(bucket.name, creation)];
    expiry.expiresAt.setTime(1);
    creation.ifAbsent = false;
    await Promise.all(calls);
    expect(await bucket.get("k")).toBe(1);
  });
});

test.each([
  ["a refusal", (link, id) => link.reply(id, { type: "error", code: "UNAVAILABLE", message: "later", retry: "safe" })],
  ["a lost connection", (link) => link.close()],
])("a write that is repeated after %s sends the bytes of its call", async (_, fail) => {
  const node = await FakeNode.start("n1");
  try {
    await using db = await connect({ nodes: [node.address] });
    const buffer = Buffer.from("a");
    node.intercept = (link, id, { type }) => {
      if (type !== "operation" || node.seen("operation").length > 1) return false;
      buffer.fill("z");
      fail(link, id);
      return true;
    };
    await db.bucket("b", { codec: bytes }).put(buffer, buffer);
    const sent = node.seen("operation").map(({ operation }) => `${Buffer.concat([operation.key, operation.value])}`);
    expect(sent).toEqual(["aa", "aa"]);
  } finally {
    await node.stop();
  }
});

test("serve and connect keep their addresses", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  const options = { client: "127.0.0.1:0" };
  const served = db.serve(options);
  options.http = "127.0.0.1:0";
  expect((await served).http).toBeNull();
  const nodes = [(await served).client];
  const connected = connect({ nodes });
  nodes.length = 0;
  await (await connected).close();
});

test("an embedded bucket of bytes lends the values of putMany without a copy", () => {
  const value = Buffer.from("a");
  expect(databases.embedded.bucket("0", { codec: bytes }).values.encodeBorrowed(value).buffer).toBe(value.buffer);
});
