/** A transaction does not commit without a write whose failure nothing has handled. */
import { afterAll, describe, expect, test } from "bun:test";
import { z } from "zod";
import { connect } from "../../src/client.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const schema = z.number().min(0);
const nextTurn = () => new Promise(setImmediate);
const slowSchema = schema.refine(() => nextTurn().then(() => true)).refine((n) => n !== 13);
const ignore = () => undefined;

/** Each gets a bucket with `schema`, in which "ann" is 5 and "text" is no number. */
const FAILING = {
  "a put that the schema refuses": (a) => a.put("ann", -5),
  "a put that an asynchronous schema refuses": ({ name }, tx) => tx.bucket(name, { schema: slowSchema }).put("ann", 13),
  "a put with an invalid key": (a) => a.put(undefined, 1),
  "a put with an unknown option": (a) => a.put("ann", 1, { ttl: 1 }),
  "a put whose condition fails": (a) => a.put("ann", 1, { ifAbsent: true }),
  "the second put of putMany": (a) => a.putMany(Object.entries({ cy: 1, ann: -5 })),
  update: (a) => a.update("ann", (n) => n - 10),
  "an increment that the schema refuses": (a) => a.increment("ann", -10),
  "an increment of text": ({ name }, tx) => tx.bucket(name).increment("text"),
  call: (a) => a.call("hset", "ann", ["f", "1"]),
  "a push": (a) => a.asList("list").push(-5),
  "a field of a hash": (a) => a.asHash("hash").set("f", -5),
  "a member of a key of another type": (a) => a.asSet("ann").add("m"),
  "a call of a stream's group": (a) => a.asStream("ann").group("g").create(),
  "find().delete()": (a) => a.find({ scan: true }).delete({ wrong: 1 }),
  "a job": ({ name }, tx) => tx.queue(name, { schema }).add(-5),
  "the end of a job": ({ name }, tx) => tx.queue(name).finish({}),
  "a put with then": (a) => a.put("ann", -5).then(ignore).then(ignore),
  "a put with finally": (a) => a.put("ann", -5).finally(ignore),
};
const HANDLINGS = {
  catch: (write) => void write().catch(ignore),
  "then with two functions": (write) => void write().then(ignore, ignore),
  "a catch after then and finally": (write) => void write().then(ignore).finally(ignore).catch(ignore),
  allSettled: (write) => Promise.allSettled([write()]),
  "a later await": async (write) => {
    const written = write();
    await nextTurn();
    await expect((async () => await written)()).rejects.toThrow();
  },
  "a helper that catches": (write) => void (async () => await write())().catch(ignore),
};
let bucketCount = 0;

describe.each([
  ["connect", client, false],
  ["open", server.database, false],
  ["an open transaction", client, true],
])("%s", (_, db, isOpen) => {
  /** Returns the error of the transaction, and the value of a write beside those of `work`. */
  async function outcomeOf(work): Promise<unknown[]> {
    const name = `b${bucketCount++}`;
    await db.buckets.create(name);
    await db.bucket(name).putMany(Object.entries({ ann: 5, text: "x" }));
    const ended = db.transaction(async (tx) => {
      const a = tx.bucket(name, { schema });
      if (isOpen) await a.has("ann");
      // Once the connection has a permit, the draft takes writes at once.
      await a.put("bob", 10);
      await work(a, tx);
    });
    return [await ended.then(ignore, (error) => error), await db.bucket(name).get("bob")];
  }

  test.each(Object.entries(FAILING))("%s fails the transaction unless it is caught", async (_, write) => {
    const [error, bob] = await outcomeOf((a, tx) => void write(a, tx));
    expect([error?.code, error?.message, bob]).toEqual(["INVALID_ARGUMENT", expect.stringMatching(/await/), undefined]);
    expect(error.message).toEndWith(error.cause.message);
    expect(await outcomeOf((a, tx) => write(a, tx).catch(ignore))).toEqual([undefined, 10]);
  });

  test.each(Object.entries(HANDLINGS))("a failure is handled by %s", async (_, handle) => {
    expect(await outcomeOf((a) => handle(() => a.put("ann", -5)))).toEqual([undefined, 10]);
  });

  test("a failure is found among calls that wait for the node", async () => {
    const [error, bob] = await outcomeOf((a) => void [a.has("cy"), a.put("ann", -5), a.put("cy", 1)]);
    expect([error?.code, bob]).toEqual(["INVALID_ARGUMENT", undefined]);
  });

  test("sound unawaited writes commit", async () => {
    const work = (a) => {
      void a.put("ann", 0).then(ignore).finally(ignore);
      void Promise.all([a.put("cy", 1), a.asList("list").push(1)]);
    };
    expect(await outcomeOf(work)).toEqual([undefined, 10]);
  });

  test("the function's own error comes first", async () => {
    const own = new RangeError("sold out");
    expect(await outcomeOf((a) => a.put("ann", -5) && Promise.reject(own))).toEqual([own, undefined]);
  });
});

describe("an error that passes on to a promise of the program", () => {
  const WORKS = `[
    (a) => void debit(a),
    (a) => void Promise.all([a.put("ann", 1, { wrong: true })]),
    (a) => void a.put("ann", 1, { wrong: true }).catch((cause) => Promise.reject(cause)),
    (a) => debit(a) && a.has("ann"),
    async (a) => {
      const debited = debit(a);
      await a.has("ann");
      await debited.catch(() => undefined);
    },
    (a) => debit(a).catch(() => void Promise.reject(new Error("of other code"))),
    (a) => void a.get("ann", { wrong: true }).catch(() => undefined),
  ]`;

  /** The test runner fails a test for an unhandled rejection, so these run in a process of their own. */
  async function run(listener: string, works = WORKS): Promise<[string, number]> {
    const source = `
      import { connect } from ${JSON.stringify(`${import.meta.dir}/../../src/client.ts`)};
      ${listener};
      const db = await connect({ nodes: [${JSON.stringify(server.address)}] });
      const debit = async (a) => void (await a.put("ann", 1, { wrong: true }));
      for (const work of ${works}) {
        const ended = db.transaction(async (tx) => {
          void tx.bucket("b${bucketCount}").increment("bob");
          await work(tx.bucket("b${bucketCount}"));
        });
        console.log(await ended.then(() => "done", ({ code }) => code));
      }
      console.log(process.listenerCount("unhandledRejection"));
      await db.close();`;
    const name = `b${bucketCount++}`;
    await client.buckets.create(name);
    const child = Bun.spawn([process.execPath, "--eval", source], { stderr: "ignore" });
    const lines = (await child.stdout.text()).trim().split("\n");
    return [`${lines.join(" ")} exit ${await child.exited}`, (await client.bucket<number>(name).get("bob")) ?? 0];
  }
  const REFUSED = "INVALID_ARGUMENT ".repeat(4);

  test("fails the transaction, unless a later await handles it", async () => {
    expect(await run('process.on("unhandledRejection", () => {})')).toEqual([`${REFUSED}done done done 1 exit 0`, 3]);
  });

  test("does so without a listener too, and the error of other code still fails the process", async () => {
    expect((await run(""))[0]).toMatch(new RegExp(`^${REFUSED}done .*exit 1$`));
  });

  test("the error of other code hides no failed write of the same turn", async () => {
    const works = `[(a) => {
      void a.put("ann", 1, { wrong: true }).catch(() => void Promise.reject(new Error("of other code")));
      void debit(a);
      return a.has("ann");
    }]`;
    expect((await run('process.on("uncaughtException", () => {})', works))[1]).toBe(0);
  });

  test("a listener that was added with once gets the error of other code, and the process goes on", async () => {
    const works = '[(a) => debit(a).catch(() => void Promise.reject(new Error("of other code")))]';
    expect(await run('process.once("unhandledRejection", () => {})', works)).toEqual(["done 0 exit 0", 1]);
  });
});
