/** `clear` in ranges that need several scans, and in each kind of bucket. The contract has its other promises. */
import { expect, test } from "bun:test";
import { open } from "../../src/embedded.ts";

test("clear continues after its first scan, and stops at the end of the prefix", async () => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.putMany([...Array(4200).keys()].map((i) => [`k${i}`, i] as const));
  await bucket.put("l", 1);
  expect([await bucket.clear({ prefix: "k" }), await bucket.count()]).toEqual([4200, 1]);
});

test("clear works in state and quorum buckets, and a ledger refuses it", async () => {
  await using db = await open(":memory:");
  for (const [name, options] of Object.entries({ state: { integrity: "state" }, quorum: { consistency: "quorum" } })) {
    await db.buckets.create(name, options);
    const bucket = db.bucket(name);
    await bucket.putMany(["a1", "a2", "b"].map((key) => [key, 1] as const));
    expect([await bucket.clear({ prefix: "a" }), await bucket.count()]).toEqual([2, 1]);
  }
  await db.buckets.create("ledger", { integrity: "ledger" });
  await db.bucket("ledger").add("a", 1);
  await expect(db.bucket("ledger").clear({ prefix: "a" })).rejects.toMatchObject({ code: "APPEND_ONLY" });
});
