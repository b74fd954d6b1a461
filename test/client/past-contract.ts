/** The part of the contract about snapshots and history. */
import { expect, test } from "bun:test";
import { type Database, HistoryGoneError, InvalidArgumentError, NoBucketError } from "../../src/client.ts";

type NewBucket = () => Promise<string>;

const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error);

export function snapshots(newBucket: NewBucket, db: () => Database): void {
  test("a snapshot shows all buckets as they were, whatever happens to them later", async () => {
    const [one, two] = [await newBucket(), await newBucket()];
    const keys = Array.from({ length: 20 }, (_, i) => `k${10 + i}`);
    const live = db().bucket(one);
    await live.putMany(keys.map((key) => [key, { key }]));
    const version = await db().bucket(two).put("x", 1);
    const [snapshot, closed] = await Promise.all([db().snapshot(), db().snapshot()]);
    await closed.close();
    await Promise.all([live.put("k10", 0), live.delete("k11"), live.put("new", 0), db().buckets.empty(two)]);
    const then = snapshot.bucket(one);
    expect(await then.getMany(["k10", "k11", "new"])).toEqual([{ key: "k10" }, { key: "k11" }, undefined]);
    expect([await then.has("k11"), await then.path("k10", "key")]).toEqual([true, "k10"]);
    expect([await then.count(), await then.count({ prefix: "k1", start: "k13" })]).toEqual([20, 7]);
    expect(await Array.fromAsync(then.scan(), ({ value }) => value)).toEqual(keys.map((key) => ({ key })));
    expect(await Array.fromAsync(then.scan({ reverse: true, limit: 2 }), ({ key }) => key)).toEqual(["k29", "k28"]);
    expect(await Array.fromAsync(snapshot.bucket(two).scan({ versions: true }))).toMatchObject([{ value: 1, version }]);
    expect(await failureOf(snapshot.bucket(await newBucket()).get("x"))).toBeInstanceOf(NoBucketError);
    expect(await failureOf(closed.bucket(one).get("k10"))).toBeInstanceOf(HistoryGoneError);
    await snapshot.close();
  });

  test("a call in a snapshot reads its moment, and cannot write", async () => {
    const live = db().bucket(await newBucket());
    await live.call("rpush", "list", ["a"]);
    await using snapshot = await db().snapshot();
    await live.call("rpush", "list", ["b"]);
    const then = snapshot.bucket(live.name);
    expect(await then.call("llen", "list")).toBe(1n);
    await expect(then.call("lpop", "list")).rejects.toThrow("at a moment");
    expect(await live.call("llen", "list")).toBe(2n);
  });
}

export function histories(newBucket: NewBucket, db: () => Database): void {
  test("a history has the values of each moment, the versions of a key, and differences", async () => {
    const name = `${await newBucket()}-kept`;
    await db().buckets.create(name, { history: "1h" });
    expect(await db().buckets.list()).toContainEqual(expect.objectContaining({ name, historyMs: 3_600_000 }));
    const bucket = db().bucket<number>(name);
    await bucket.putMany(["a", "gone", "same"].map((key) => [key, 1]));
    await using snapshot = await db().snapshot();
    const { time } = snapshot;
    expect(await bucket.at(time).count()).toBe(3);
    const second = (await bucket.put("a", 2)) as bigint;
    await bucket.deleteMany(["a", "gone"]);
    await Promise.all([bucket.put("a", 3), bucket.put("new", 4), bucket.put("same", 1)]);
    expect(await Promise.all([time, second - 1n, second].map((at) => bucket.at(at).get("a")))).toEqual([1, 1, 2]);
    expect(await Array.fromAsync(bucket.versions("a"), ({ value }) => value)).toEqual([3, undefined, 2, 1]);
    expect(await Array.fromAsync(bucket.versions("a", { limit: 2 }), ({ deleted }) => deleted)).toEqual([false, true]);
    expect(await Array.fromAsync(bucket.versions("a", { before: second }))).toMatchObject([{ value: 1 }]);
    await using end = await db().snapshot();
    expect(await Array.fromAsync(bucket.changes(time, end.version))).toMatchObject([
      { type: "changed", key: "a", before: 1, after: 3 },
      { type: "deleted", key: "gone", before: 1, after: undefined },
      { type: "added", key: "new", before: undefined, after: 4 },
    ]);
    expect(await failureOf(bucket.changes(end.version, time).next())).toBeInstanceOf(InvalidArgumentError);
  });

  test("what a history does not keep is refused", async () => {
    const name = await newBucket();
    const bucket = db().bucket<number>(name);
    const before = (await bucket.put("a", 1)) as bigint;
    expect(await failureOf(bucket.versions("a").next())).toBeInstanceOf(HistoryGoneError);
    await db().buckets.alter(name, { history: 3_600_000 });
    const kept = (await bucket.put("a", 2)) as bigint;
    expect(await failureOf(bucket.at(before).get("a"))).toBeInstanceOf(HistoryGoneError);
    expect(await failureOf(bucket.changes(before, kept).next())).toBeInstanceOf(HistoryGoneError);
    expect(await failureOf(bucket.at(Date.now() + 600_000).get("a"))).toBeInstanceOf(InvalidArgumentError);
    expect(() => bucket.at(new Date("never"))).toThrow(InvalidArgumentError);
    expect(await failureOf(db().buckets.alter(name, { history: "-1h" }))).toBeInstanceOf(InvalidArgumentError);
    await db().buckets.empty(name);
    expect(await failureOf(bucket.at(kept).get("a"))).toBeInstanceOf(HistoryGoneError);
    await bucket.put("a", 3);
    expect(await Array.fromAsync(bucket.versions("a"), ({ value }) => value)).toEqual([3]);
  });
}
