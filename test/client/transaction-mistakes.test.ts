/** A forgotten `await` and a call through `db` in a transaction's function are loud, and correct programs are spared. */
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { READING_COMMANDS } from "../../src/client/reading-commands.ts";
import { Sessions } from "../../src/client/transport/sessions.ts";
import { isReadRow, NAMED_ROWS } from "../../src/keys/command-table.ts";
import { COLLECTION_CALLS } from "../../src/server/binary/collection-calls.ts";
import { serve } from "../cli/import/served-database.ts";
import { sentRequests } from "../cluster/interactive/sent-requests.ts";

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
const NAMES_OUTSIDE = /^INVALID_ARGUMENT .*tx\.outside/;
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

test.each([
  ["a draft", () => undefined, []],
  ["an open transaction", (bucket) => bucket.has("debit"), ["begin", "step", "step"]],
])("a write that comes while the commit of %s waits for its session prevents the commit", async (_, first, types) => {
  const name = `b${bucketCount++}`;
  await client.buckets.create(name);
  // Only the first write of a client waits for a session.
  await using fresh = await connect({ nodes: [server.address] });
  const { acquire } = Sessions.prototype;
  let bucket;
  using acquiring = spyOn(Sessions.prototype, "acquire").mockImplementation(async function (deadline) {
    await outcomeOf(bucket.put("credit", 1));
    return acquire.call(this, deadline);
  });
  using sent = sentRequests();
  const ended = fresh.transaction(async (tx) => {
    bucket = tx.bucket(name);
    await first(bucket);
    await bucket.put("debit", 1);
  });
  expect([await outcomeOf(ended), await client.bucket(name).count()]).toEqual([expect.stringMatching(NAMES_AWAIT), 0]);
  expect([acquiring.mock.calls.length, sent.take()]).toEqual([1, [...types, "rollback"]]);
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

    test("is no failure of a schema that the function has caught, even if a second one follows", async () => {
      const plain = await newBucket();
      const returned = Promise.withResolvers<void>();
      const validate = (isSlow) =>
        Promise.resolve(isSlow && returned.promise).then(() => ({ issues: [{ message: "no" }] }));
      const outcome = await db.transaction(async (tx) => {
        const bucket = tx.bucket(plain.name, { schema: { "~standard": { version: 1, vendor: "test", validate } } });
        await tx.bucket(plain).put("tried", 1);
        try {
          await Promise.all([bucket.put("a", false), bucket.put("b", true)]);
        } catch {
          setImmediate(returned.resolve);
          return "refused";
        }
      });
      expect([outcome, await keysOf(plain)]).toEqual(["refused", ["old", "tried"]]);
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

  describe("a call through db in the function", () => {
    const queueOf = ({ name }) => db.queue("mail", { bucket: `${name}-jobs` });
    const OUTER_WRITES = {
      ...WRITES,
      "a batch": (bucket) => bucket.batch().put("a", 1).increment("b").commit(),
      "an atomic batch": (bucket) => bucket.batch().put("a", 1).commit({ atomic: true }),
      "a clear that finds nothing": (bucket) => bucket.clear({ prefix: "none" }),
      "a pop that waits": (bucket) => bucket.asList("late").pop({ waitMs: 1 }),
      migrate: (bucket) => bucket.migrate(() => 1),
      "a migrate that finds nothing": (bucket) => bucket.migrate(() => 1, { prefix: "none" }),
      "a schedule": (bucket) => queueOf(bucket).schedule("daily", 1, { everyMs: 86_400_000 }),
      "the removal of a job": (bucket) => queueOf(bucket).remove("id"),
      "the clearing of a queue": (bucket) => queueOf(bucket).clear(),
      publish: () => db.publish("news", 1),
      "a new bucket": ({ name }) => db.buckets.create(`${name}-new`),
      "the emptying of a bucket": ({ name }) => db.buckets.empty(name),
      "a new index": (bucket) => bucket.indexes.create("n", { fields: { n: "number" } }),
      "a transaction": (bucket) => db.transaction((inner) => inner.bucket(bucket).put("a", 1)),
    };
    const READS = {
      get: (bucket) => bucket.get("old"),
      getVersioned: (bucket) => bucket.getVersioned("old"),
      getMany: (bucket) => bucket.getMany(["old", "other"]),
      has: (bucket) => bucket.has("old"),
      scan: keysOf,
      scanPage: (bucket) => bucket.scanPage(),
      count: (bucket) => bucket.count(),
      "buckets.count": ({ name }) => db.buckets.count(name),
      find: (bucket) => bucket.find({ scan: true }),
      "find().count()": (bucket) => bucket.find({ scan: true }).count(),
      "a hash": (bucket) => bucket.asHash("hash").get("a"),
      call: (bucket) => bucket.call("hget", "hash", ["a"]),
      ...(db !== client && {
        getSync: (bucket) => bucket.getSync("old"),
        scanSync: (bucket) => [...bucket.scanSync()],
      }),
    };

    test.each(Object.entries(OUTER_WRITES))("is refused if it is %s, except in tx.outside", async (_, write) => {
      const plain = await newBucket();
      const outcome = await db.transaction(() => outcomeOf(write(plain, db)));
      expect([outcome, await keysOf(plain), await plain.get("old")]).toEqual([
        expect.stringMatching(NAMES_OUTSIDE),
        ["old"],
        { n: 1 },
      ]);
      await db.transaction((tx) => tx.outside(() => write(plain, db)));
    });

    test.each(Object.entries(READS))("fails the transaction if %s reads a bucket that it writes", async (_, read) => {
      const [plain, other] = [await newBucket(), await newBucket()];
      const write = (tx) => tx.bucket(plain).put("a", 1);
      const reading = () => read(plain);
      const inOrder = (...steps) =>
        db.transaction(async (tx) => {
          for (const step of steps) await step(tx);
        });
      expect(await outcomeOf(inOrder(reading, write))).toMatch(NAMES_OUTSIDE);
      expect(await outcomeOf(inOrder(write, reading))).toMatch(NAMES_OUTSIDE);
      await inOrder(reading, (tx) => tx.bucket(plain).get("old"));
      expect(await keysOf(plain)).toEqual(["old"]);
      await inOrder(
        () => read(other),
        (tx) => tx.outside(reading),
        write,
      );
      expect(await keysOf(plain)).toEqual(["a", "old"]);
    });

    test("may read the indexes and a snapshot of a bucket that it writes, and a queue", async () => {
      const plain = await newBucket();
      await using snapshot = await db.snapshot();
      await db.transaction(async (tx) => {
        await plain.indexes.list();
        await tx.bucket(plain).call("strlen", "old");
        await tx.queue(queueOf(plain)).add(await queueOf(plain).counts());
        await tx.bucket(plain).put("copy", await snapshot.bucket(plain.name).get("old"));
      });
      expect(await plain.get("copy")).toEqual({ n: 1 });
    });

    test("stays after a rollback if it is in tx.outside, after which the guard goes on", async () => {
      const plain = await newBucket();
      const ended = db.transaction(async (tx) => {
        await tx.bucket(plain).put("session", 1);
        await Promise.all([tx.outside(() => plain.increment("failures")), tx.outside(nextTurn)]);
        await plain.put("late", 1);
      });
      expect([await outcomeOf(ended), await keysOf(plain)]).toEqual([
        expect.stringMatching(NAMES_OUTSIDE),
        ["failures", "old"],
      ]);
    });

    test("is refused in the callback of a call through tx", async () => {
      const plain = await newBucket();
      const schema = {
        "~standard": { version: 1, vendor: "test", validate: (value) => plain.put("a", 1).then(() => ({ value })) },
      };
      const ended = db.transaction((tx) => tx.bucket(plain.name, { schema }).put("b", 1));
      expect([await outcomeOf(ended), await keysOf(plain)]).toEqual([expect.stringMatching(NAMES_OUTSIDE), ["old"]]);
    });

    test("does not include other requests, or code that outlives the function", async () => {
      const plain = await newBucket();
      const [begun, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      let afterwards: Promise<unknown>;
      const ended = db.transaction(async (tx) => {
        await tx.bucket(plain).put("order", 1);
        afterwards = written.promise.then(() => ended).then(() => plain.put("later", 1));
        begun.resolve();
        await written.promise;
      });
      await begun.promise;
      await Promise.all([plain.put("a", 1), plain.get("old"), plain.update("b", () => plain.increment("c"))]);
      await db.transaction((tx) => tx.bucket(plain).put("d", 1));
      written.resolve();
      await afterwards;
      expect(await keysOf(plain)).toEqual(["a", "b", "c", "d", "later", "old", "order"]);
    });

    test("does not include a timer of an earlier attempt", async () => {
      const plain = await newBucket();
      const repeated = Promise.withResolvers<void>();
      let timer: Promise<unknown>;
      const attempt = await db.transaction(async (tx) => {
        await tx.bucket(plain).get("old");
        if (tx.attempt === 1) {
          timer = repeated.promise.then(nextTurn).then(async () => plain.put("timer", await plain.count()));
          await tx.outside(() => plain.put("old", 2));
        } else {
          repeated.resolve();
          await timer;
        }
        await tx.bucket(plain).put("order", 1);
        return tx.attempt;
      });
      expect([attempt, await keysOf(plain)]).toEqual([2, ["old", "order", "timer"]]);
    });

    test("does not include the jobs of a worker that the function has started", async () => {
      const plain = await newBucket();
      await queueOf(plain).add(1);
      const handled = Promise.withResolvers<string>();
      await using _worker = await db.transaction(async (tx) => {
        const worker = queueOf(plain).work(async () => handled.resolve(await outcomeOf(plain.put("job", 1))));
        await handled.promise;
        await tx.queue(queueOf(plain)).add(2, { delayMs: 60_000 });
        return worker;
      });
      expect(await handled.promise).toBe("done");
    });

    test("does not include a pop from outside that a read of the function releases", async () => {
      const plain = await newBucket();
      await plain.asList("list").push(1);
      const [begun, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const ended = db.transaction(async () => {
        begun.resolve();
        await held.promise;
        await plain.has("list", {});
      });
      await begun.promise;
      const popped = plain.asList("list").pop();
      held.resolve();
      expect([await popped, await ended]).toEqual([1, undefined]);
    });

    test("does not include the callback of migrate, which rewrites a contended key in a transaction", async () => {
      const plain = await newBucket();
      let runCount = 0;
      await plain.migrate(
        async () => {
          await plain.put(++runCount <= 5 ? "old" : "other", { n: -runCount });
          return { n: 2 };
        },
        { prefix: "old" },
      );
      expect([runCount, await plain.get("old")]).toEqual([6, { n: 2 }]);
    });
  });
});
