/** What every database promises about offsets, substrings, comparisons without case, and deleting by a query. */
import { expect, test } from "bun:test";
import {
  type Database,
  InvalidArgumentError,
  is,
  NoIndexError,
  UnavailableError,
  UnknownOutcomeError,
} from "../../src/client.ts";

const failure = (call: PromiseLike<unknown>) =>
  call.then(
    () => null,
    (cause) => cause,
  );
const numbers = (count: number) => Array.from({ length: count }, (_, n) => n);
const looped = (query) => Array.fromAsync(query, ({ key }) => key);
const paged = async (query) => (await query).entries.map(({ key }) => key);

/** Runs `change` once, between the page of a deletion and its writes. */
function beforeWrites({ calls }, change: () => Promise<unknown>): void {
  const write = calls.write.bind(calls);
  let changed: Promise<unknown> | undefined;
  calls.write = async (...given) => {
    changed ??= change();
    await changed;
    return write(...given);
  };
}

export function queryOptions(newBucket: () => Promise<string>, db: () => Database): void {
  test("offset skips once, in a page and in a loop, and counts ignore it", async () => {
    const bucket = db().bucket(await newBucket());
    await bucket.putMany(numbers(400).map((n) => [`k${n}`, { n, kind: n % 2, tags: [n, n + 1], other: -n }]));
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.indexes.create("byTag", { fields: { tags: "number" } });
    for (const query of [
      {},
      { orderBy: "n", reverse: true },
      { where: { tags: is({ gte: 3 }) } },
      { where: { n: is({ gte: 5 }) }, orderBy: "other" },
      { where: { kind: is({ ne: 7 }) }, prefix: "k1", scan: true },
    ]) {
      const all = await looped(bucket.find(query));
      for (const offset of [0, 1, 100, all.length - 3, all.length, Number.MAX_SAFE_INTEGER]) {
        const page = await bucket.find({ ...query, offset, limit: 3, after: null });
        expect(await paged(page)).toEqual(all.slice(offset, offset + 3));
        expect(page.cursor !== null).toBe(offset + 3 < all.length);
        if (page.cursor !== null)
          expect(await looped(bucket.find({ ...query, after: page.cursor }))).toEqual(all.slice(offset + 3));
        expect(await looped(bucket.find({ ...query, offset }))).toEqual(all.slice(offset));
        expect(await looped(bucket.find({ ...query, offset, limit: 200 }))).toEqual(all.slice(offset, offset + 200));
      }
      expect(await bucket.find({ ...query, offset: 9 }).count()).toBe(all.length);
    }
    expect((await bucket.find({ offset: 9, scan: true }).countBy("kind")).get(0)).toBe(200);
    expect((await bucket.find({ orderBy: "n", offset: 7 })).entries[0].value.n).toBe(7);
    const { cursor } = await bucket.find({ limit: 1 });
    for (const wrong of [{ offset: 1, after: cursor }, { offset: -1 }, { offset: 1.5 }, { offset: "1" }]) {
      expect(await failure(bucket.find(wrong))).toBeInstanceOf(InvalidArgumentError);
      expect((await failure(looped(bucket.find(wrong)))).message).toContain("offset");
    }
  });

  test("contains and endsWith compare characters, and need an index for another condition or the order", async () => {
    const bucket = db().bucket(await newBucket());
    const texts = ["", "Grüße", 'a"\\\n', "\0\x02", "\x01", "😀x", "10", 10, ["ab", "cD"], null, { a: "0" }];
    await bucket.putMany(texts.map((text, n) => [`${n}`, { n, text }]));
    const found = (text) => paged(bucket.find({ where: { text }, orderBy: "n" })).then((keys) => keys.join());
    expect((await failure(found(is({ contains: "a" })))).message).toContain('indexes.create("by_n"');
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    for (const [condition, keys] of [
      [is({ contains: "" }), "0,1,2,3,4,5,6,8"],
      [is({ contains: "üß" }), "1"],
      [is({ contains: "ÜSS", caseSensitive: false }), ""],
      [is({ contains: "RÜ", caseSensitive: false }), "1"],
      [is({ contains: "RÜ", caseSensitive: true }), ""],
      [is({ contains: '"\\' }), "2"],
      [is({ contains: "0" }), "6"],
      [is({ contains: "\0" }), "3"],
      [is({ contains: "\x01" }), "4"],
      [is({ endsWith: "\x02" }), "3"],
      [is({ endsWith: "😀" }), ""],
      [is({ startsWith: "😀", endsWith: "x" }), "5"],
      [is({ contains: "bc" }), ""],
      [is({ endsWith: "Cd", caseSensitive: false }), "8"],
    ]) {
      const keysOf = (options) => paged(bucket.find({ where: { text: condition }, orderBy: "n", ...options }));
      expect([condition, (await keysOf({ scan: true })).join()]).toEqual([condition, keys]);
      if (!("startsWith" in condition)) expect(await found(condition)).toBe(keys);
    }
    const where = { text: is({ contains: "e" }) };
    expect(await failure(bucket.find({ where }))).toBeInstanceOf(NoIndexError);
    expect(await failure(bucket.find({ where, orderBy: "n" }).count())).toBeInstanceOf(NoIndexError);
    expect(await bucket.find({ where: { ...where, n: is({ gte: 0 }) } }).count()).toBe(1);
    expect(await failure(found(is({ contains: 1 })))).toBeInstanceOf(InvalidArgumentError);
  });

  test("caseSensitive: false is served by an index with that option, and never stands alone", async () => {
    const bucket = db().bucket(await newBucket());
    await bucket.putMany(["Ann@x.at", "ΟΔΟΣ", "bob@x.at"].map((email, n) => [`${n}`, { email }]));
    await bucket.put("3", {});
    const find = (email, options = {}) => bucket.find({ where: { email }, ...options });
    await bucket.indexes.create("exact", { fields: { email: "string" } });
    const { message } = await failure(find(is({ eq: "ann@x.at", caseSensitive: false })));
    expect(message).toContain('{ fields: { email: { type: "string", caseSensitive: false } } }');
    expect(message).not.toContain("name it");
    await bucket.indexes.create("folded", { fields: { email: { type: "string", caseSensitive: false } } });
    for (const [condition, keys] of [
      [{ eq: "ANN@X.at" }, ["0"]],
      [{ in: ["οδος", "BOB@x.at"] }, ["2", "1"]],
      [{ startsWith: "aN" }, ["0"]],
    ]) {
      const query = find(is({ ...condition, caseSensitive: false }));
      expect([(await query).index, await paged(query), await query.count()]).toEqual(["folded", keys, keys.length]);
      expect(await paged(find(is(condition)))).toEqual([]);
      expect(await paged(find(is(condition), { index: "folded" }))).toEqual(keys);
    }
    expect(await paged(find(is({ ne: "ANN@x.at", caseSensitive: false }), { scan: true }))).toEqual(["1", "2", "3"]);
    expect(await paged(find(is({ eq: "ann@x.at", caseSensitive: true }), { index: "folded" }))).toEqual([]);
    for (const wrong of [{}, { eq: undefined }, { gt: "a" }, { startsWith: "a", lt: "b" }, { exists: true }])
      for (const call of [(query) => query, (query) => query.count(), (query) => query.delete()])
        expect(await failure(call(find(is({ ...wrong, caseSensitive: false }), { scan: true })))).toBeInstanceOf(
          InvalidArgumentError,
        );
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    expect((await bucket.find({ where: { n: is({ in: [1], caseSensitive: false }) } })).index).toBe("byN");
    expect(await failure(find(is({ eq: "a", caseSensitive: "no" })))).toBeInstanceOf(InvalidArgumentError);
  });

  test("a refusal for $or or an order gives advice that helps", async () => {
    const bucket = db().bucket(await newBucket());
    const refusal = async (options) => (await failure(bucket.find(options))).message;
    expect(await refusal({ orderBy: "a", includeMissing: true })).toContain('create("by_a"');
    await bucket.indexes.create("byA", { fields: { a: "string" } });
    await bucket.indexes.create("byB", { fields: { b: "string" } });
    expect(await refusal({ where: { $or: [{ a: "x" }, { b: "x" }] } })).toContain("one query for each side");
    for (const where of [undefined, { c: is({ exists: false }) }, { c: is({ contains: "x" }) }])
      expect((await bucket.find({ where, orderBy: "a", includeMissing: true })).index).toBe("byA");
    expect(await refusal({ where: { c: 1 }, orderBy: "a", includeMissing: true })).toContain('create("by_c_a"');
  });

  test("delete removes what the loop would give", async () => {
    const bucket = db().bucket(await newBucket());
    await bucket.putMany(numbers(500).map((n) => [`k${n}`, { n: [n, n + 0.5], kind: n % 2 }]));
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    expect(await failure(bucket.find({ where: { kind: 1 } }).delete())).toBeInstanceOf(NoIndexError);
    const { cursor } = await bucket.find({ orderBy: "n", limit: 490 });
    for (const query of [
      { orderBy: "n", after: cursor },
      { where: { n: is({ gte: 10 }), kind: 1 }, orderBy: "n", reverse: true, offset: 5, limit: 140 },
      { prefix: "k1", keysOnly: true },
      { where: { n: is({ lt: 9 }) }, index: "byN", keysOnly: true },
      {},
    ]) {
      const [before, doomed] = [await looped(bucket.find({})), await looped(bucket.find(query))];
      expect([await bucket.find(query).delete(), doomed.length > 0]).toEqual([doomed.length, true]);
      expect(await looped(bucket.find({}))).toEqual(before.filter((key) => !doomed.includes(key)));
    }
    await bucket.putMany(numbers(2).map((n) => [`k${n}`, { n }]));
    expect(await bucket.find(Object.create({ where: { n: 1 } })).delete()).toBe(1);
  });

  test("delete leaves a value that has stopped matching, and removes one that has changed but still matches", async () => {
    const name = await newBucket();
    const [bucket, other] = [db().bucket(name), db().bucket(name, { read: "linearizable" })];
    await bucket.putMany(["a", "ab", "b", "c", "d", "e"].map((key, n) => [key, { state: "old", n }]));
    await bucket.indexes.create("byState", { fields: { state: "string" } });
    beforeWrites(bucket, async () => {
      await other.putMany([
        ["a", { state: "new", n: 0 }],
        ["b", { state: "old", n: 9 }],
        ["d", { state: "old" }],
      ]);
      await other.delete("c");
      await other.put("aa", { state: "old", n: -1 });
    });
    expect(await bucket.find({ where: { state: "old" }, orderBy: "n" }).delete()).toBe(3);
    expect(await looped(other.find({}))).toEqual(["a", "aa", "d"]);
  });

  test("a delete that fails is safe to repeat only if it has certainly deleted nothing", async () => {
    const bucket = db().bucket(await newBucket());
    await bucket.putMany(["a", "b", "c"].map((key) => [key, {}]));
    const write = bucket.calls.write.bind(bucket.calls);
    const refused = new UnavailableError("there is no leader; nothing was done", "safe");
    const lost = new UnknownOutcomeError("the leader was lost");
    const deleteWith = (...faults) => {
      bucket.calls.write = (...given) => (faults.length > 0 ? Promise.reject(faults.shift()) : write(...given));
      return failure(bucket.find({ limit: 2 }).delete());
    };
    expect(await deleteWith(refused, refused)).toMatchObject({ retry: "safe", message: refused.message });
    for (const faults of [[refused, lost], [refused]]) {
      const error = await deleteWith(...faults);
      expect(error).toBeInstanceOf(UnavailableError);
      expect(error).toMatchObject({ retry: "unknown", message: "there is no leader; the earlier changes stay" });
    }
    expect(await looped(bucket.find({}))).toEqual(["a", "c"]);
  });

  test("delete gets a key that changes before each of its writes", async () => {
    const name = await newBucket();
    const [bucket, other] = [db().bucket(name), db().bucket(name)];
    await bucket.put("busy", { visits: 0 });
    const write = bucket.calls.write.bind(bucket.calls);
    let visits = 0;
    bucket.calls.write = (...given) => other.put("busy", { visits: ++visits }).then(() => write(...given));
    expect(await bucket.find({ where: { visits: is({ gte: 0 }) }, scan: true }).delete()).toBe(1);
    expect([visits > 0, await other.has("busy")]).toEqual([true, false]);
  });
}
