/** What every database promises about indexes and queries. */
import { expect, test } from "bun:test";
import {
  ConflictError,
  type Database,
  DuplicateError,
  InvalidArgumentError,
  is,
  NoBucketError,
  NoIndexError,
  type Tuple,
  text,
} from "../../src/client.ts";

const failure = (call: Promise<unknown>) =>
  call.then(
    () => null,
    (cause) => cause,
  );
const keysOf = (entries: readonly { key: unknown }[]) => entries.map(({ key }) => key);

export function queries(newBucket: () => Promise<string>, db: () => Database): void {
  test("an index is built with progress, and find pages, iterates and counts", async () => {
    const bucket = db().bucket<{ odd: boolean; n: number }, Tuple>(await newBucket(), { keys: "tuple" });
    const all = Array.from({ length: 400 }, (_, n) => n);
    await bucket.putMany(all.map((n) => [[n < 390 ? "a" : "b", n], { odd: n % 2 === 1, n }]));
    const query = {
      where: { odd: true, n: is({ gte: 10, lt: Number.POSITIVE_INFINITY, gt: undefined }) },
      orderBy: "n",
      reverse: true,
    } as const;
    expect(await failure(bucket.find(query))).toBeInstanceOf(NoIndexError);
    expect(await bucket.find({ ...query, scan: true, limit: 1 })).toMatchObject({
      index: null,
      entries: [{ key: ["b", 399] }],
    });

    const states: string[] = [];
    const fields = { odd: "boolean", n: "number" } as const;
    const index = await bucket.indexes.create("by", { fields, onProgress: ({ state }) => states.push(state) });
    expect([states.at(-1), index.keysRead, index.fields.map(({ name }) => name)]).toEqual(["ready", 400, ["odd", "n"]]);
    expect(await bucket.indexes.create("by", { fields })).toEqual(index);
    expect(await bucket.indexes.list()).toEqual([index]);
    expect(await failure(bucket.indexes.create("by", { fields: { n: "number" } }))).toBeInstanceOf(ConflictError);

    const wanted = all.filter((n) => n % 2 === 1 && n >= 10).reverse();
    const numbers = (entries) => entries.map(({ value }) => value.n);
    const first = await bucket.find({ ...query, after: "" });
    const second = await bucket.find({ ...query, after: first.cursor });
    expect([numbers([...first.entries, ...second.entries]), second.cursor, first.index]).toEqual([wanted, null, "by"]);
    expect(numbers(await Array.fromAsync(bucket.find(query)))).toEqual(wanted);
    expect(numbers(await Array.fromAsync(bucket.find({ ...query, limit: 130 })))).toEqual(wanted.slice(0, 130));
    expect(await bucket.find({ ...query, limit: 1, after: first.cursor }).count()).toBe(wanted.length);
    const { entries } = await bucket.find({ ...query, prefix: ["b"], keysOnly: true });
    expect([keysOf(entries), "value" in entries[0]!]).toEqual([wanted.slice(0, 5).map((n) => ["b", n]), false]);

    expect(await bucket.indexes.verify("by")).toMatchObject({ ok: true, keys: 400, entries: 400 });
    await bucket.indexes.drop("by");
    expect(await failure(bucket.indexes.drop("by"))).toBeInstanceOf(NoIndexError);
  });

  test("a page with only conditions that no index could serve walks the index of its order", async () => {
    const bucket = db().bucket(await newBucket());
    const all = Array.from({ length: 30 }, (_, n) => n);
    await bucket.putMany(all.map((n) => [`k${n}`, { n, kind: n % 2, deletedAt: [null, undefined, "today"][n % 3] }]));
    const newest = (where) => bucket.find({ where, orderBy: "n", reverse: true });
    expect((await failure(newest({ deletedAt: is({ exists: false }) }))).message).toContain('indexes.create("by_n"');
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    for (const [where, isMatch] of [
      [{ deletedAt: is({ exists: false }) }, (n) => n % 3 < 2],
      [{ deletedAt: is({ exists: false }), kind: is({ ne: 0 }) }, (n) => n % 3 < 2 && n % 2 === 1],
      [{ deletedAt: is({ exists: true }) }, (n) => n % 3 === 2],
      [{ $or: [{ deletedAt: is({ exists: false }) }, { kind: is({ ne: 1 }) }] }, (n) => n % 3 < 2 || n % 2 === 0],
    ]) {
      expect((await newest(where)).index).toBe("byN");
      const found = await Array.fromAsync(newest(where), ({ value }) => value.n);
      expect(found).toEqual(all.filter(isMatch).reverse());
    }
    for (const refused of [
      () => newest({ deletedAt: is({ exists: false }), kind: 1 }),
      () => newest({ $not: { kind: is({ gt: 0 }) } }),
      () => newest({ deletedAt: is({ exists: false }) }).count(),
      () => newest({ deletedAt: is({ exists: false }) }).countBy("n"),
      () => bucket.find({ where: { deletedAt: is({ exists: false }) } }),
    ])
      expect(await failure(refused())).toBeInstanceOf(NoIndexError);
  });

  test("search finds the starts of words, and countBy counts by value, with an index and without", async () => {
    const bucket = db().bucket(await newBucket());
    const people = {
      a: { name: "Jörg MÜLLER", group: "x" },
      b: { name: "Mull, Joanna Jo", group: ["x", "y", "x"] },
      c: { name: "Jo Schmüller", group: 7.5 },
      d: { name: "?", group: true },
      e: { name: "Müller" },
    };
    await bucket.putMany(Object.entries(people));
    for (const scan of [true, false]) {
      const found = async (search) =>
        keysOf(await Array.fromAsync(bucket.find({ where: { name: is({ search }) }, scan })));
      expect([(await found("mül jo")).sort(), await found(" ?"), await found("üller")]).toEqual([["a", "b"], [], []]);
      expect([...(await bucket.find({ scan }).countBy("group"))].flat()).toEqual([true, 1, 7.5, 1, "x", 2, "y", 1]);
      const matches = bucket.find({ where: { name: is({ search: "MUL" }) }, scan, limit: 1 });
      expect(Object.fromEntries(await matches.countBy("group"))).toEqual({ x: 2, y: 1 });
      await bucket.indexes.create("names", { fields: { name: "words" } });
      await bucket.indexes.create("groups", { fields: { group: "string" } });
    }
    expect(await bucket.indexes.verify("names")).toMatchObject({ ok: true, entries: 8, notIndexed: 1 });
    expect(await failure(bucket.find({}).countBy("name"))).toBeInstanceOf(NoIndexError);
  });

  test("a search finds names with an apostrophe, and e-mail addresses", async () => {
    const bucket = db().bucket(await newBucket());
    const texts = ["Pat O'Brien", "Pat O’Brien", "Pat OBrien", "ann@example.com", "bob@example.com"];
    await bucket.putMany(texts.map((name, at) => [String(at), { name }]));
    const expected = {
      ...{ "O'Brien": "0,1", "o’brien": "0,1", oʼbri: "0,1", brien: "0,1", "o'": "0,1,2", obrien: "2" },
      ...{ "ann@example.com": "3", "ANN@ex": "3", "example.com": "3,4" },
    };
    for (const scan of [true, false]) {
      for (const [search, keys] of Object.entries(expected)) {
        const found = keysOf(await Array.fromAsync(bucket.find({ where: { name: is({ search }) }, scan })));
        expect([search, found.sort().join()]).toEqual([search, keys]);
      }
      await bucket.indexes.create("names", { fields: { name: "words" } });
    }
  });

  test("a query reaches the node as it was written, or is refused", async () => {
    const name = await newBucket();
    const bucket = db().bucket(name);
    const at = new Date(5);
    await db()
      .bucket(name, { codec: text })
      .putMany([
        ["a", `{"id":9007199254740993,"__proto__":1,"at":"${at.toJSON()}"}`],
        ["b", '{"id":9007199254740992}'],
      ]);
    const found = async (where) => keysOf((await bucket.find({ where, scan: true })).entries);
    for (const where of [{ id: 9007199254740993n }, { at }, JSON.parse('{"__proto__":1}')])
      expect(await found(where)).toEqual(["a"]);
    const circle = {};
    circle.$not = circle;
    for (const where of [
      { id: undefined },
      { $or: [{ id: undefined }] },
      { id: Number.NaN },
      { id: new Set() },
      { id: { near: 1 } },
      circle,
      "id",
    ])
      expect(await failure(found(where))).toBeInstanceOf(InvalidArgumentError);
    expect((await failure(found({ $or: [{ id: undefined }] }))).message).toStartWith("where.$or[0].id is undefined");
    for (const options of [undefined, { were: {}, scan: true }, { limit: 0, scan: true }, { after: "x", scan: true }]) {
      expect(await failure(bucket.find(options))).toBeInstanceOf(InvalidArgumentError);
      expect(await failure(Array.fromAsync(bucket.find(options)))).toBeInstanceOf(InvalidArgumentError);
    }
    expect(await failure(bucket.indexes.create("i", { fields: { id: "number" }, uniqe: true }))).toBeInstanceOf(
      InvalidArgumentError,
    );
    expect(await failure(db().bucket("none").find({ scan: true }))).toBeInstanceOf(NoBucketError);
    expect(await failure(db().transaction((tx) => tx.bucket(name).nearest("v", [1])))).toBeInstanceOf(
      InvalidArgumentError,
    );
  });

  test("of many writers of one unique value one wins, and the others learn index and field", async () => {
    const name = `${await newBucket()}-single`;
    await db().buckets.create(name, { placement: "single" });
    const users = db().bucket<{ email: string }>(name);
    const definition = { fields: { email: "string" }, unique: true } as const;
    const named = { index: 'by "mail"', fields: ["email"], retry: "decide" };
    await users.putMany([
      ["a", { email: "x" }],
      ["b", { email: "x" }],
    ]);
    expect(await failure(users.indexes.create(named.index, definition))).toMatchObject({
      name: "DuplicateError",
      ...named,
    });
    await users.delete("b");
    await users.indexes.create(named.index, definition);
    const outcomes = await Promise.all(
      Array.from({ length: 100 }, (_, i) => failure(users.put(`u${i}`, { email: "y" }))),
    );
    expect(outcomes.filter((outcome) => outcome instanceof DuplicateError)).toHaveLength(99);
    expect(keysOf((await users.find({ where: { email: "y" } })).entries)).toEqual([`u${outcomes.indexOf(null)}`]);
    const writes = [
      () => users.put("c", { email: "x" }),
      () => users.putMany([["c", { email: "x" }]]),
      () => users.update("c", () => ({ email: "x" })),
      () => users.batch().put("c", { email: "x" }).commit({ atomic: true }),
      () => db().transaction((tx) => tx.bucket(users).put("c", { email: "x" })),
    ];
    for (const write of writes) expect(await failure(write())).toMatchObject(named);
  });

  test("nearest gives the closest values, also under a filter", async () => {
    const bucket = db().bucket<{ at: number[]; odd: boolean }>(await newBucket());
    await bucket.indexes.create("near", { fields: { at: { type: "vector", dimensions: 2, metric: "l2" } } });
    await bucket.putMany(Array.from({ length: 20 }, (_, n) => [`k${n}`, { at: [n, 0], odd: n % 2 === 1 }]));
    const hits = await bucket.nearest("at", [4.25, 0], { k: 2 });
    expect(hits).toMatchObject([
      { key: "k4", distance: 0.0625, value: { at: [4, 0] } },
      { key: "k5", distance: 0.5625 },
    ]);
    expect(keysOf(await bucket.nearest("at", Float32Array.of(4.25, 0), { k: 2, where: { odd: true } }))).toEqual([
      "k5",
      "k3",
    ]);
    for (const vector of [[1], [1, Number.NaN], [1, null], "ab", undefined])
      expect(await failure(bucket.nearest("at", vector))).toBeInstanceOf(InvalidArgumentError);
  });
}
