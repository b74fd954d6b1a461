/** A unique index refuses a value of another type than it declares, because it would miss its duplicates. */
import { expect, test } from "bun:test";
import { open } from "../../../../src/embedded.ts";
import { LONG_OPEN_TIMEOUTS } from "../../../long-timeouts.ts";

const REFUSED = {
  code: "INVALID_ARGUMENT",
  message: expect.stringContaining('"byId" takes only a string or null in $.id'),
};

/** The key `old` has had the number 7 since before the index. */
async function setUp() {
  const db = await open({ path: ":memory:", shards: 2, ...LONG_OPEN_TIMEOUTS });
  await db.buckets.create("users", { placement: "single" });
  await db.buckets.create("other", { placement: "spread" });
  const users = db.bucket("users");
  await users.put("old", { id: 7 });
  await users.indexes.create("byId", { fields: { id: "string" }, unique: true });
  return { db, users, [Symbol.asyncDispose]: () => db.close() };
}

test("every way to write refuses another type, and stores nothing", async () => {
  await using shop = await setUp();
  const { db, users } = shop;
  const withOthers = (count: number) =>
    db.transaction(async (tx) => {
      await tx.bucket("users").put("a", { id: 1 });
      for (let i = 0; i < count; i++) await tx.bucket("other").put(`k${i}`, i);
    });
  for (const id of [1, true, { a: "1" }, ["a", 1]]) await expect(users.put("a", { id })).rejects.toMatchObject(REFUSED);
  await expect(users.batch().put("b", { id: "b" }).put("a", { id: 1 }).commit({ atomic: true })).rejects.toMatchObject(
    REFUSED,
  );
  await expect(users.setPath("old", "id", 8)).rejects.toMatchObject(REFUSED);
  // One of the two buckets, both in sections if they share a shard, and two phases.
  for (const count of [0, 1, 2, 8]) await expect(withOthers(count)).rejects.toMatchObject(REFUSED);
  expect([await users.count(), await users.get("old"), await db.bucket("other").count()]).toEqual([1, { id: 7 }, 0]);
});

test("a commit on two buckets of one shard is judged too", async () => {
  await using shop = await setUp();
  const { db } = shop;
  const { shard } = (await db.buckets.list()).find(({ name }) => name === "users");
  await db.buckets.move("other", { shard });
  const commit = db.transaction(async (tx) => {
    await tx.bucket("other").put("k", 1);
    await tx.bucket("users").put("a", { id: 1 });
  });
  await expect(commit).rejects.toMatchObject(REFUSED);
});

test("null, a missing field, an unchanged value and keys outside the index stay legal", async () => {
  await using shop = await setUp();
  const { users } = shop;
  await users.indexes.create("admins", { fields: { name: "string" }, unique: true, prefix: "admin/" });
  await users.putMany([
    ["a", { id: null }],
    ["b", { name: 1 }],
    ["c", { id: ["c", null] }],
    ["old", { id: 7, name: "x" }],
  ]);
  await users.expire("old", 60_000);
  expect(await users.count()).toBe(4);
  await expect(users.put("admin/a", { name: 1 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("a second unique index on the field admits its type, and keeps it unique", async () => {
  await using shop = await setUp();
  const { users } = shop;
  await users.indexes.create("byNumber", { fields: { id: "number" }, unique: true });
  await users.putMany([
    ["a", { id: 1 }],
    ["b", { id: "1" }],
  ]);
  await expect(users.put("c", { id: 1 })).rejects.toMatchObject({ code: "DUPLICATE" });
  await expect(users.put("c", { id: true })).rejects.toMatchObject(REFUSED);
});

test("a move keeps the values of other types", async () => {
  await using shop = await setUp();
  const { db, users } = shop;
  const { shard } = (await db.buckets.list()).find(({ name }) => name === "users");
  await db.buckets.move("users", { shard: 1 - shard });
  expect(await users.get("old")).toEqual({ id: 7 });
  await expect(users.put("a", { id: 7 })).rejects.toMatchObject(REFUSED);
});
