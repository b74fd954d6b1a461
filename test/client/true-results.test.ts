/** Calls that succeed say what really happened. */
import { expect, test } from "bun:test";
import { open } from "../../src/embedded.ts";

test("ifAbsent rejects a bucket that lacks a promise of the call, and accepts other differences", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  const cases = [
    [{ durability: "os" }, { durability: "interval:10" }, "durability"],
    [{ durability: "interval:10" }, { durability: "sync" }, "durability"],
    [{}, { defaultTtl: "1h" }, "defaultTtl"],
    [{}, { historyMs: 1000 }, "history"],
    [{}, { changes: true }, "changes"],
    [{ integrity: "state" }, { integrity: "ledger" }, "integrity"],
    [
      { history: "1m", defaultTtl: "2h" },
      { history: "1h", defaultTtl: "1h", durability: "os", changes: false },
    ],
    [{ durability: "interval:50" }, { durability: "interval:10", quotaKeys: 5, placement: "single" }],
    [{ integrity: "ledger" }, {}],
  ];
  for (const [at, [first, second, lacking]] of cases.entries()) {
    await db.buckets.create(`b${at}`, first);
    const error = await db.buckets.create(`b${at}`, { ...second, ifAbsent: true }).catch((cause) => cause);
    if (lacking === undefined) expect(error).toBeUndefined();
    else expect(error).toMatchObject({ code: "BUCKET_EXISTS", message: expect.stringContaining(lacking) });
  }
});

test("call returns true for the OK of a command on collections", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  const bucket = db.bucket("0");
  await bucket.call("rpush", "list", ["a"]);
  for (const line of ["ltrim list 0 1", "lset list 0 OK", "hmset hash a b"]) {
    const [name, key, ...args] = line.split(" ");
    expect(await bucket.call(name, key, args)).toBe(true);
  }
  expect(await bucket.call("lpop", "list", [])).toBeInstanceOf(Uint8Array);
});
