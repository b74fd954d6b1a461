/** Calls that succeed say what really happened. */
import { expect, spyOn, test } from "bun:test";
import { open } from "../../src/embedded.ts";

test("ifAbsent warns of a bucket that differs from the one asked for", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  using warn = spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const cases = [
    [{}, { consistency: "quorum" }, "consistency raft, not quorum"],
    [{ consistency: "quorum" }, {}, "consistency quorum, not raft"],
    [{ integrity: "ledger" }, {}, "integrity ledger, not none"],
    [{}, { placement: "single", history: "1h" }, /history off, not 1.*; placement spread, not single/],
    [{ consistency: "quorum" }, { consistency: "quorum", replicas: 3 }, /^$/],
    [{ history: "60m", quotaKeys: 5 }, { history: "1h", durability: "sync" }, /^$/],
  ];
  for (const [at, [first, second, warning]] of cases.entries()) {
    await db.buckets.create(`b${at}`, first);
    await db.buckets.create(`b${at}`, { ...second, ifAbsent: true });
    expect(warn.mock.calls.join()).toMatch(warning);
    warn.mockClear();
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
