/** A forgotten `await` and a write through `db` in a transaction's function are loud, and correct programs are spared. */
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { READING_COMMANDS } from "../../src/client/reading-commands.ts";
import { isReadRow, NAMED_ROWS } from "../../src/keys/command-table.ts";
import { COLLECTION_CALLS } from "../../src/server/binary/collection-calls.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => "done",
    ({ code, message }) => `${code} ${message}`,
  );
const NAMES_AWAIT = /^INVALID_ARGUMENT .*await/;
const nextTurn = () => new Promise(setImmediate);
const SLOW_SCHEMA = {
  "~standard": { version: 1, vendor: "test", validate: (value) => nextTurn().then(() => ({ value })) },
};

/** Each gets a bucket with the codec `json`, and `tx` or `db`. */
const WRITES = {
  put: (bucket) => bucket.put("late", 1),
  "a conditional put": (bucket) => bucket.put("late", 1, { ifAbsent: true }),
  "a put with an asynchronous schema": ({ name }, of) => of.bucket(name, { schema: SLOW_SCHEMA }).put("late", 1),
  swap: (bucket) => bucket.swap("late", 1),
  delete: (bucket) => bucket.delete("old"),
  take: (bucket) => bucket.take("old"),
  update: (bucket) => bucket.update("old", () => 2),
  increment: (bucket) => bucket.increment("late"),
  append: (bucket) => bucket.append("late", "1"),
  expire: (bucket) => bucket.expire("old", 60_000),
  setPath: (bucket) => bucket.setPath("old", "n", 2),
  call: (bucket) => bucket.call("hset", "late", ["a", "1"]),
  putMany: (bucket) => bucket.putMany([["late", 1]]),
  deleteMany: (bucket) => bucket.deleteMany(["old"]),
  clear: (bucket) => bucket.clear(),
  "find().delete()": (bucket) => bucket.find({ prefix: "old", scan: true }).delete(),
  "a push": (bucket) => bucket.asList("late").push(1),
  "a push with an asynchronous schema": ({ name }, of) => of.bucket(name, { schema: SLOW_SCHEMA }).asList("l").push(1),
  "a pop": (bucket) => bucket.asList("late").pop(),
  "a job": ({ name }, of) => of.queue(name).add(1),
  "a job with an asynchronous schema": ({ name }, of) => of.queue(name, { schema: SLOW_SCHEMA }).add(1),
};
let bucketCount = 0;

test("the client knows which commands of `call` only read", () => {
  const rows = [...NAMED_ROWS, ...Array.from(COLLECTION_CALLS, ([name, { named }]) => [name, named])];
  expect(READING_COMMANDS).toEqual(new Set(rows.filter(([, row]) => isReadRow(row)).map(([name]) => name)));
});

test("transactions load in a runtime without the global `process`", async () => {
  const path = JSON.stringify(`${import.meta.dir}/../../src/client/transaction/attempt.ts`);
  // Bun's own modules need the global while they load, so only the second copy of the module goes without it.
  const source = `await import(${path}); delete globalThis.process; await import(${path} + "?again")`;
  const child = Bun.spawn([process.execPath, "--eval", source], { stderr: "pipe" });
  expect([await child.stderr.text(), await child.exited]).toEqual(["", 0]);
});

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (_, db) => {
  async function newBucket() {
    const name = `b${bucketCount++}`;
    await db.buckets.create(name);
    await db.bucket(name).put("old", { n: 1 });
    return db.bucket(name);
  }
  const keysOf = (bucket) => Array.fromAsync(bucket.scan({ keysOnly: true }), ({ key }) => key);

  describe("a forgotten await", () => {
    test.each(Object.entries(WRITES))("fails the transaction if the late write is %s", async (_, write) => {
      const plain = await newBucket();
      for (const first of [(bucket) => bucket.put("debit", 1), (bucket) => bucket.get("old")]) {
        let late: Promise<string>;
        const ended = db.transaction((tx) => {
          const bucket = tx.bucket(plain);
          late = outcomeOf(first(bucket).then(() => write(bucket, tx)));
        });
        expect([await outcomeOf(ended), await late]).toEqual(Array(2).fill(expect.stringMatching(NAMES_AWAIT)));
        expect(await keysOf(plain)).toEqual(["old"]);
      }
    });

    test.each([0, 200])("is found after %d further promise callbacks, with no call open", async (depth) => {
      const plain = await newBucket();
      const ended = db.transaction(async (tx) => {
        const order = tx.bucket(plain).put("order", 1);
        const helper = async () => {
          await order;
          for (let step = 0; step < 5 + depth; step++) await undefined;
          await tx.bucket(plain).put("stock", 1);
        };
        void outcomeOf(helper());
        await order;
      });
      expect([await outcomeOf(ended), await keysOf(plain)]).toEqual([expect.stringMatching(NAMES_AWAIT), ["old"]]);
    });

    test("never commits a part of one write that takes several steps", async () => {
      const plain = await newBucket();
      const many = (bucket) => bucket.putMany(Array.from({ length: 600 }, (_, at) => [`k${at}`, at]));
      for (const write of [
        many,
        WRITES.clear,
        WRITES["find().delete()"],
        WRITES["a put with an asynchronous schema"],
      ]) {
        const ended = db.transaction(async (tx) => {
          await tx.bucket(plain).put("order", 1);
          void outcomeOf(write(tx.bucket(plain), tx));
        });
        expect([await outcomeOf(ended), await keysOf(plain)]).toEqual([expect.stringMatching(NAMES_AWAIT), ["old"]]);
      }
    });

    test("loses to an error that the function throws", async () => {
      const plain = await newBucket();
      const own = new RangeError("sold out");
      const ended = db.transaction((tx) => {
        const bucket = tx.bucket(plain);
        return Promise.all([outcomeOf(bucket.put("a", 1).then(() => bucket.put("b", 1))), Promise.reject(own)]);
      });
      expect(await ended.catch((cause) => cause)).toBe(own);
      expect(await keysOf(plain)).toEqual(["old"]);
    });

    test("does not make the function's error wait for a write that stalls", async () => {
      const plain = await newBucket();
      const own = new RangeError("too slow");
      const schema = { "~standard": { version: 1, vendor: "test", validate: () => new Promise(() => undefined) } };
      const ended = db.transaction((tx) =>
        Promise.race([tx.bucket(plain.name, { schema }).put("a", 1), Promise.reject(own)]),
      );
      expect(await ended.catch((cause) => cause)).toBe(own);
    });

    test("still commits single writes, and only refuses late reads", async () => {
      const plain = await newBucket();
      let late: Promise<string[]>;
      await db.transaction(async (tx) => {
        const bucket = tx.bucket(plain);
        await Promise.any([bucket.get("old"), Promise.resolve()]);
        const reads = [
          () => bucket.get("a"),
          () => bucket.getMany(["a", "b"]),
          () => bucket.count(),
          () => bucket.find({ scan: true }).then(),
          () => bucket.asHash("hash").get("a"),
          () => bucket.call("HGET", "hash", ["a"]),
        ];
        late = bucket.has("old").then(() => Promise.all(reads.map((read) => outcomeOf(read()))));
        void bucket.put("a", 1);
        void bucket.increment("b");
        void bucket.putMany([["c", 1]]);
        void bucket.asList("d").push(1);
        void tx.queue(plain.name).add(1);
      });
      expect(await late).toEqual(Array(6).fill(expect.stringMatching(NAMES_AWAIT)));
      expect(await keysOf(plain)).toEqual(["a", "b", "c", "d", "old"]);
      expect((await db.queue(plain.name).counts()).waiting).toBe(1);
    });

    test("is found without a timer, so fake timers do not stop a transaction", async () => {
      const plain = await newBucket();
      const { setTimeout: real } = globalThis;
      using _timeout = spyOn(globalThis, "setTimeout").mockImplementation((run, ms) => real(run, ms || 600_000));
      using _tick = spyOn(process, "nextTick").mockImplementation(() => undefined);
      await db.transaction((tx) => void tx.bucket(plain).put("a", 1));
      const ended = db.transaction((tx) => {
        const bucket = tx.bucket(plain);
        void outcomeOf(bucket.put("b", 1).then(() => bucket.put("c", 1)));
      });
      expect([await outcomeOf(ended), await keysOf(plain)]).toEqual([expect.stringMatching(NAMES_AWAIT), ["a", "old"]]);
    });
  });

  describe("a write through db in the function", () => {
    const spyOnWarnings = () => spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const OUTSIDE = {
      ...Object.fromEntries(Object.entries(WRITES).filter(([name]) => !name.startsWith("a job"))),
      "a batch": (bucket) => bucket.batch().put("a", 1).put("b", 1).commit(),
      "a nested transaction": (bucket) => db.transaction((inner) => inner.bucket(bucket).put("a", 1)),
    };

    test.each(Object.entries(OUTSIDE))("warns once of %s in a bucket that tx has opened", async (_, write) => {
      const plain = await newBucket();
      using warn = spyOnWarnings();
      await db.transaction(async (tx) => {
        tx.bucket(plain);
        await write(plain, db);
        expect(warn).toHaveBeenCalledTimes(1);
        await plain.put("again", 1);
      });
      expect(warn.mock.calls).toEqual([[expect.stringContaining(`"${plain.name}"`)]]);
      expect(await plain.get("again")).toBe(1);
    });

    test("warns if tx opens the bucket afterwards, and of a job", async () => {
      const plain = await newBucket();
      const bucket = `${plain.name}-jobs`;
      using warn = spyOnWarnings();
      await db.transaction(async (tx) => {
        await plain.put("a", 1);
        tx.bucket(plain.name);
        tx.queue("mail", { bucket });
        await db.queue("mail", { bucket }).add(1);
      });
      expect(warn).toHaveBeenCalledTimes(2);
    });

    test("does not warn of another bucket, of reads, or of writes from outside the function", async () => {
      const [plain, sequences] = [await newBucket(), await newBucket()];
      using warn = spyOnWarnings();
      const [begun, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      let afterwards: Promise<unknown>;
      const ended = db.transaction(async (tx) => {
        await tx.bucket(plain).put("order", await sequences.increment("orders"));
        await Promise.all([plain.get("old"), plain.getMany(["old", "other"]), plain.asHash("hash").get("a")]);
        await plain.call("hget", "hash", ["a"]);
        await db.transaction((inner) => inner.bucket(plain).call("strlen", "old"));
        afterwards = written.promise.then(() => ended).then(() => plain.put("later", 1));
        begun.resolve();
        await written.promise;
      });
      await begun.promise;
      await Promise.all([plain.put("a", 1), plain.update("b", () => 1)]);
      await db.transaction((tx) => tx.bucket(plain).put("c", 1));
      written.resolve();
      await afterwards;
      expect(warn.mock.calls).toEqual([]);
    });

    test("does not warn of a pop from outside that a read of the function releases", async () => {
      const plain = await newBucket();
      await plain.asList("list").push(1);
      using warn = spyOnWarnings();
      const [begun, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const ended = db.transaction(async (tx) => {
        tx.bucket(plain);
        begun.resolve();
        await held.promise;
        await plain.has("list", {});
      });
      await begun.promise;
      const popped = plain.asList("list").pop();
      held.resolve();
      expect([await popped, await ended, warn.mock.calls]).toEqual([1, undefined, []]);
    });

    test("does not warn in the transaction with which migrate rewrites a contended key", async () => {
      const plain = await newBucket();
      using warn = spyOnWarnings();
      let runCount = 0;
      await plain.migrate(
        async () => {
          await plain.put(++runCount <= 5 ? "old" : "other", { n: -runCount });
          return { n: 2 };
        },
        { prefix: "old" },
      );
      expect([runCount, warn.mock.calls]).toEqual([6, []]);
    });

    test("makes the error say that only the writes of tx were undone", async () => {
      const [plain, sequences] = [await newBucket(), await newBucket()];
      const abortAfter = (write) => {
        const stop = new AbortController();
        const work = async (tx) => {
          await tx.bucket(plain).put("a", await write());
          stop.abort();
        };
        return outcomeOf(db.transaction(work, { signal: stop.signal }));
      };
      expect(await abortAfter(() => 1)).toEndWith("nothing was done");
      const outcome = await abortAfter(() => sequences.increment("n"));
      expect(outcome).toMatch(/^CANCELLED .*only the writes of tx were undone/);
      expect(outcome).not.toContain("nothing was done");
    });
  });
});
