/** The pool bounds what its accounts hold, and serves every reader in the end. */
import { expect, test } from "bun:test";
import { type MemoryAccount, MemoryPool } from "../../src/core/memory-pool.ts";
import { Random } from "../../src/core/random.ts";
import { scaled } from "../scale.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const CAPACITY = 8 * MIB;

function setUp() {
  let nowMs = 0;
  const events: { atMs: number; run: () => void }[] = [];
  const after = (delayMs: number, run: () => void): void => {
    const atMs = nowMs + delayMs;
    events.splice(events.findLastIndex((event) => event.atMs <= atMs) + 1, 0, { atMs, run });
  };
  const pool = new MemoryPool(CAPACITY, { monotonicMs: () => nowMs, soon: (run) => after(0, run), after });
  let peakBytes = 0;
  const pass = (ms = 0): void => {
    const endMs = nowMs + ms;
    while (events.length > 0 && events[0].atMs <= endMs) {
      const { atMs, run } = events.shift()!;
      nowMs = atMs;
      run();
      peakBytes = Math.max(peakBytes, pool.heldBytes);
    }
    nowMs = endMs;
  };
  const served: string[] = [];
  const wait = (name: string, byteCount: number, account = pool.open("connection"), sequence = 0): MemoryAccount => {
    account.wait(byteCount, sequence, (isReserved) => served.push(isReserved ? name : `${name} dropped`));
    return account;
  };
  return { pool, after, pass, served, wait, peak: () => peakBytes };
}

test("a result counts until the socket has taken it, and later large readers do not pass a waiting one", () => {
  const { pool, pass, served, wait } = setUp();
  const first = wait("first", 5 * MIB);
  const second = wait("second", 5 * MIB);
  wait("third", 1.25 * MIB);
  pass();
  expect([served, pool.waitingCount, pool.open("connection").take(MIB / 2)]).toEqual([["first"], 2, false]);
  first.end(5 * MIB, 5 * MIB);
  pass(500);
  expect([served, pool.chargedBytes]).toEqual([["first"], 5 * MIB]);
  first.settle(0, 0);
  pass();
  expect([served, pool.heldBytes]).toEqual([["first", "second"], 5 * MIB]);
  second.release(5 * MIB);
  pass();
  expect(served).toEqual(["first", "second", "third"]);
});

test.each([
  ["long values", 1, 5 * MIB],
  ["values of the next level", 1, 600 * KIB],
  ["pipelines", 128, 64 * KIB],
])(
  "a medium result does not wait for slow readers of %s, and many of them stay within a reserve",
  (_, count, bytes) => {
    const { pool, pass, served, wait } = setUp();
    for (let i = 0; i < 60; i++) {
      const account = pool.open("connection");
      for (let read = 0; read < count; read++) account.wait(bytes, read, () => account.end(bytes, bytes));
    }
    pass(10_000);
    const before = pool.heldBytes;
    expect(pool.delaysReply(257 * KIB)).toBe(false);
    for (let i = 0; i < 100; i++) wait("medium", 257 * KIB);
    pass();
    expect(served).not.toBeEmpty();
    expect(pool.heldBytes).toBeLessThanOrEqual(Math.max(before, CAPACITY) + CAPACITY / 8);
    expect(pool.delaysReply(257 * KIB)).toBe(true);
  },
);

test("a request larger than the pool runs alone, and small ones use the reserve meanwhile", () => {
  const { pool, pass, served, wait } = setUp();
  wait("huge", 3 * CAPACITY);
  wait("next", 3 * CAPACITY);
  pass(10_000);
  expect(served).toEqual(["huge"]);
  const smallCount = Array.from({ length: 100 }, () => pool.open("connection").take(32 * KIB)).filter(Boolean).length;
  expect(smallCount).toBe(CAPACITY / 8 / (32 * KIB));
});

test("a request within a request shares its overdraft, and the requests of a connection do not", () => {
  for (const kind of ["request", "connection"] as const) {
    const { pool, pass, served, wait } = setUp();
    const outer = wait("outer", 2 * CAPACITY, pool.open(kind));
    wait("other", CAPACITY, pool.open("request"));
    pass();
    outer.keep(2 * CAPACITY);
    outer.release(2 * CAPACITY);
    wait("inner", CAPACITY, outer.openRequest());
    pass();
    expect(served).toEqual(kind === "request" ? ["outer", "inner"] : ["outer"]);
  }
});

test("a connection gets its reads in their order, and no more than its window until it reads", () => {
  const { pool, pass, served, wait } = setUp();
  const account = pool.open("connection");
  for (const sequence of [3, 1, 2]) wait(`${sequence}`, MIB, account, sequence);
  wait("other", MIB);
  pass();
  for (let i = 0; i < 2; i++) account.end(MIB, MIB);
  pass(10_000);
  expect(served).toEqual(["1", "2", "other"]);
  account.close();
  pass();
  expect([served.at(-1), pool.heldBytes, pool.waitingCount]).toEqual(["3 dropped", MIB, 0]);
});

test("replies that wait for an earlier read do not keep that read from its room", () => {
  const { pool, pass, served, wait } = setUp();
  const account = pool.open("connection");
  account.settle(0, 4 * MIB);
  expect(account.take(MIB)).toBe(false);
  wait("first", MIB, account);
  pass();
  expect(served).toEqual(["first"]);
});

test("a peer waits for its window, and never for the pool", () => {
  const { pool, pass, served, wait } = setUp();
  wait("huge", 3 * CAPACITY);
  const peer = pool.open("peer");
  for (const name of ["a", "b"]) wait(name, 3 * MIB, peer);
  pass();
  expect(served).toEqual(["huge", "a"]);
});

test("requests that keep their parts all end, within about the capacity and the largest of them", () => {
  for (let seed = 1; seed <= scaled(50); seed++) {
    const random = new Random(seed);
    const { pool, after, pass, peak } = setUp();
    const connections = Array.from({ length: random.between(1, 30) }, () => pool.open("connection"));
    let largestBytes = 0;
    let openCount = 60;
    for (let i = 0; i < 60; i++) {
      const connection = random.pick(connections);
      const request = connection.openRequest();
      const parts = Array.from({ length: random.between(1, 8) }, () => random.between(1, MIB));
      const totalBytes = parts.reduce((sum, one) => sum + one);
      largestBytes = Math.max(largestBytes, totalBytes);
      const reply = (): void => {
        request.close();
        connection.settle(connection.outputBytes + totalBytes, 0);
        after(random.between(0, 50), () => connection.settle(connection.outputBytes - totalBytes, 0));
        openCount -= 1;
      };
      const read = (): void => {
        const byteCount = parts.pop();
        if (byteCount === undefined) return reply();
        request.wait(byteCount, 0, () =>
          after(random.between(0, 5), () => {
            request.end(byteCount, byteCount);
            read();
          }),
        );
      };
      after(random.between(0, 100), read);
    }
    pass(60_000);
    expect({ seed, openCount, heldBytes: pool.heldBytes }).toEqual({ seed, openCount: 0, heldBytes: 0 });
    expect({ seed, excessBytes: Math.max(0, peak() - (9 / 8) * CAPACITY - largestBytes) }).toEqual({
      seed,
      excessBytes: 0,
    });
  }
});
