/** What a web handler does with a database: it returns results as JSON, and passes on filters that may be empty. */
import { expect, test } from "bun:test";
import { connect, is, open } from "../../src/embedded.ts";
import { longTest } from "../scale.ts";

const sent = (result) => Response.json(result).json();
const failure = (call) =>
  call.then(
    () => "done",
    ({ code, message }) => `${code} ${message}`,
  );

test("a version survives JSON in every result, and works as a condition", async () => {
  await using db = await open(":memory:");
  await db.buckets.create("b", { changes: true, history: true });
  const b = db.bucket("b");
  const watcher = b.watch("k");
  await watcher.ready;
  const version = await b.put("k", { a: 1 });
  const first = async (items) => (await items.next()).value;
  const seen = await b.getVersioned("k");
  expect(seen).toStrictEqual({ value: { a: 1 }, version, expiresAt: null });
  expect(Bun.inspect([seen])).toBe(Bun.inspect([{ ...seen }]));
  const results = [seen, ...(await b.getManyVersioned(["k"])), await b.metadata("k")];
  for (const items of [watcher, b.scan({ versions: true }), b.versions("k"), b.at(version).scan({ versions: true })])
    results.push(await first(items));
  for (const result of results) expect(await sent(result)).toEqual(await sent({ ...result, version: `${version}` }));
  const snapshot = await db.snapshot();
  expect(await sent(snapshot)).toEqual({ version: `${snapshot.version}`, time: snapshot.time.toJSON() });

  for (const ifVersion of ["", " 1", "0x1", "-1", "1.0", `${2n ** 64n}`, Number(version)])
    expect(await failure(b.put("k", 2, { ifVersion }))).toStartWith("INVALID_ARGUMENT");
  const { version: ifVersion } = await sent(seen);
  expect(await b.delete("k", { ifVersion })).toBe(true);
  expect(await failure(b.put("k", 3, { ifVersion }))).toStartWith("CONFLICT");
  const { version: before } = await sent(await first(watcher));
  expect((await first(b.versions("k", { before }))).version).toBe(version);
});

test("maps, sets and other bigints survive JSON", async () => {
  await using db = await open(":memory:");
  const b = db.bucket("0", { keys: "tuple" });
  await b.putMany([1, "1", "__proto__"].map((group, i) => [["k", BigInt(i)], { group }]));
  const counts = await b.find({ scan: true }).countBy("group");
  expect(counts).toStrictEqual(new Map([1, "1", "__proto__"].map((group) => [group, 1])));
  expect(JSON.stringify(counts)).toBe('{"1":2,"__proto__":1}');
  expect((await sent(await b.scanPage())).entries[0].key).toEqual(["k", "0"]);
  await Promise.all([b.asHash("h").set("f", [1]), b.asSet("s").add("m")]);
  expect(await sent([await b.asHash("h").getAll(), await b.asSet("s").members()])).toEqual([{ f: [1] }, ["m"]]);
  expect(await sent(await b.call("smismember", "s", ["m", "x"]))).toEqual(["1", "0"]);
  const steps = await b.batch().put("p", 1).append("a", "xy").increment("n").commit();
  expect(await sent(steps)).toEqual([{ kind: "done" }, { kind: "number", value: "2" }, { kind: "number", value: 1 }]);
  const status = await db.status();
  expect(Object.keys((await sent(status)).figures)).toEqual([...status.figures.keys()]);
});

test("a program's own JSON form of bigints still applies to results", async () => {
  await using db = await open(":memory:");
  await db.bucket("0").put("k", 1);
  const seen = await db.bucket("0").getVersioned("k");
  using _restore = { [Symbol.dispose]: () => delete BigInt.prototype.toJSON };
  BigInt.prototype.toJSON = function () {
    return { big: String(this) };
  };
  expect(JSON.stringify(seen)).toBe(JSON.stringify({ ...seen }));
});

longTest("a query without conditions lists the values in key order", async () => {
  await using own = await open(":memory:", { shards: 2 });
  await using far = await connect({ nodes: [(await own.serve({ client: "127.0.0.1:0" })).client] });
  await own.buckets.create("b", { placement: "spread" });
  await own.bucket("b").putMany([..."edcba"].map((key, n) => [key, n === 2 ? {} : { n }]));
  await own.bucket("b").indexes.create("byN", { fields: { n: "number" } });
  const keysOf = ({ entries }) => entries.map(({ key }) => key).join("");
  for (const b of [own.bucket("b"), far.bucket("b")]) {
    const page = await b.find({ where: {}, limit: 3 });
    const others = [
      { where: {}, after: page.cursor },
      { reverse: true },
      { where: { $and: [{}] }, prefix: "d" },
      { where: { $and: [] } },
    ];
    expect([page, ...(await Promise.all(others.map((one) => b.find(one))))].map(keysOf)).toEqual([
      "abc",
      "de",
      "edcba",
      "d",
      "abcde",
    ]);
    expect(await b.find({ where: {} }).count()).toBe(5);
    for (const where of [new Map([["n", 1]]), new URLSearchParams("n=1"), null])
      expect(await failure(b.find({ where }))).toStartWith("INVALID_ARGUMENT");
    for (const n of [undefined, is({ gt: undefined }), {}])
      expect(await failure(b.find({ where: { n } }))).toStartWith("INVALID_ARGUMENT");
  }
});

longTest("NO_INDEX names the bucket, and shows an index that answers the query", async () => {
  await using db = await open(":memory:");
  const b = db.bucket("0");
  for (const query of [
    () => b.find({ where: { "address.city": "Linz" } }),
    () => b.find({ where: { a: is({ exists: false }), age: is({ lt: 5 }) }, orderBy: "name" }),
    () => b.find({ where: { '["is.on"]': true } }),
    () => b.find({ where: { title: is({ search: "red" }) } }),
    () => b.find({ where: {}, orderBy: "name" }),
    () => b.find({}).countBy("kind"),
    () => b.nearest("v", [1, 2]),
  ]) {
    const message = await failure(query());
    expect(message).toStartWith('NO_INDEX in the bucket "0"');
    await new Function("indexes", `return ${/indexes\.create\(.*\}\)/.exec(message)[0]}`)(b.indexes);
    await query();
  }
  expect(await failure(b.find({ where: { size: is({ ne: 1 }) } }))).toContain("$.size");
});
