import { expect, test } from "bun:test";
import { ConflictError, open } from "../../src/embedded.ts";
import { longTest, SCALE } from "../scale.ts";

test("ifVersion: null lets one of ten concurrent writers create a key", async () => {
  await using db = await open({ path: ":memory:" });
  const bucket = db.bucket("0");
  const outcomes = await Promise.allSettled(
    Array.from({ length: 10 }, (_, i) => bucket.put("k", i, { ifVersion: null })),
  );
  expect(outcomes.filter(({ status }) => status === "fulfilled").length).toBe(1);
  const batch = bucket.batch().check("k", { ifVersion: null }).put("other", 1);
  await expect(batch.commit({ atomic: true })).rejects.toBeInstanceOf(ConflictError);
  await expect(bucket.delete("k", { ifVersion: null })).rejects.toBeInstanceOf(ConflictError);
});

test("update loses none of many concurrent increments, and keeps the expiry", async () => {
  await using db = await open({ path: ":memory:" });
  const bucket = db.bucket("0");
  const sums = await Promise.all(Array.from({ length: 100 }, () => bucket.update("k", async (n) => (n ?? 0) + 1)));
  expect(sums.sort((a, b) => a - b)).toEqual(Array.from({ length: 100 }, (_, i) => i + 1));
  await bucket.update("k", (n) => n, { ttlMs: 60_000 });
  await bucket.update("k", (n) => n);
  expect(await bucket.ttl("k")).toBeGreaterThan(0);
});

longTest("the updates of one client do not conflict with each other", async () => {
  await using db = await open({ path: ":memory:" });
  const count = SCALE === "full" ? 1_000 : 200;
  let callCount = 0;
  await Promise.all(Array.from({ length: count }, () => db.bucket("0").update("k", () => ++callCount)));
  expect(callCount).toBe(count);
});

test("update passes on the error of its function, and ends at its timeout if it always loses", async () => {
  await using db = await open({ path: ":memory:" });
  const bucket = db.bucket("0");
  await expect(bucket.update("k", () => Promise.reject(new Error("mine")))).rejects.toThrow("mine");
  await bucket.put("k", "other");
  const losing = bucket.update("k", () => bucket.put("k", "other").then(() => "own"), { timeoutMs: 100 });
  await expect(losing).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  expect(await bucket.get("k")).toBe("other");
});

test("an option beside the prefix of a watch is refused", async () => {
  await using db = await open({ path: ":memory:" });
  expect(() => db.bucket("0").watch({ prefix: "a", previous: true })).toThrow("its second argument");
});
