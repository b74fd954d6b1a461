/** A function that has read a pending version must not act on committed data that lacks the rest of that commit. */
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { RedisClient } from "bun";
import { Draft } from "../../../src/client/transaction/draft.ts";
import { OuterCalls } from "../../../src/client/transport/outer-calls.ts";
import { connect, type Database, type Transaction } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { SimulatedClients } from "../../costs/simulated-clients.ts";
import { SteadyCluster } from "../../costs/steady-cluster.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const productsOf = (db: Database) => db.bucket("products");

interface Scene {
  readonly db: Database;
  readonly other: Database;
  readonly tx: Transaction;
  /** Reads the product in code that does not belong to the function, as another process would. */
  askService(): Promise<boolean>;
}

/** Each tells whether the product, or the job that came with it, exists. */
const LOOKS: Record<string, (scene: Scene) => Promise<unknown>> = {
  get: ({ db }) => productsOf(db).get("p"),
  scan: async ({ db }) => (await Array.fromAsync(productsOf(db).scan())).length,
  query: ({ db }) => productsOf(db).find({ scan: true }).count(),
  snapshot: async ({ db }) => {
    await using snapshot = await db.snapshot();
    return await snapshot.bucket("products").get("p");
  },
  queue: async ({ db }) => (await db.queue("mail").counts()).waiting,
  "second client": ({ other }) => productsOf(other).get("p"),
  "transaction of a second client": ({ other }) => other.transaction((tx) => tx.bucket("products").has("p")),
  "other service": ({ askService }) => askService(),
  "read in tx.outside": ({ db, tx }) => tx.outside(() => productsOf(db).get("p")),
  "read through tx": ({ tx }) => tx.bucket("products").get("p"),
  "query through tx": ({ tx }) => tx.bucket("products").find({ scan: true }).count(),
};

/** Runs `work` while the commit of a cart with its product waits for its sync. */
async function besideCommit<R>(work: (scene: Scene) => Promise<R>): Promise<{ result: R; cart: unknown }> {
  const cluster = new SteadyCluster({ cores: 8 });
  using clients = new SimulatedClients(cluster);
  const play = async () => {
    const [db, other] = await Promise.all([0, 1].map(() => clients.connect(cluster.leaderOf(0))));
    for (const name of ["carts", "products"]) await db.buckets.create(name, { placement: "single" });
    const fill = async (tx: Transaction, id: string): Promise<void> => {
      await tx.bucket("carts").update(id, () => ({ product: id }));
      await tx.bucket("products").put(id, {});
      await tx.queue("mail").add(id);
    };
    await db.transaction((tx) => fill(tx, "first"));
    await Promise.all([productsOf(db).clear(), db.queue("mail").clear()]);
    cluster.setDelays({ syncMs: 200 });
    const writer = db.transaction((tx) => fill(tx, "p"));
    await sleep(20);
    let asked = Promise.withResolvers<void>();
    const serve = (): Promise<boolean> =>
      asked.promise.then(() => {
        asked = Promise.withResolvers();
        answer = serve();
        return productsOf(other).has("p");
      });
    let answer = serve();
    const askService = (): Promise<boolean> => {
      asked.resolve();
      return answer;
    };
    const result = await db.transaction((tx) => work({ db, other, tx, askService }));
    await writer;
    return { result, cart: await db.bucket("carts").get("p") };
  };
  return await clients.finish(play());
}

test.each(Object.entries(LOOKS))("a %s after a pending value does not delete a sound cart", async (_, look) => {
  const seen: unknown[] = [];
  const { cart } = await besideCommit(async (scene) => {
    const carts = scene.tx.bucket("carts");
    seen.push(await carts.get("p"));
    if (!(await look(scene))) await carts.delete("p");
  });
  expect([seen[0], cart]).toEqual(Array(2).fill({ product: "p" }));
});

test("a wrong conclusion leaves neither as a result, nor as an error, nor through tx.outside", async () => {
  const left: unknown[] = [];
  for (const leave of [() => "broken", () => Promise.reject("broken"), (tx) => tx.outside(() => left.push(1))]) {
    const { result } = await besideCommit(async ({ db, tx }) => {
      await tx.bucket("carts").get("p");
      return (await productsOf(db).has("p")) ? "sound" : leave(tx);
    });
    expect([result, left]).toEqual(["sound", []]);
  }
});

test("a function runs once if it reads through db first, or only in tx.outside", async () => {
  const { result } = await besideCommit(async ({ db, tx }) => {
    await productsOf(db).get("p");
    const cart = await tx.bucket("carts").get("p");
    await tx.queue("mail").add(1);
    await tx.outside(() => sleep(1).then(() => productsOf(db).get("p")));
    await productsOf(db).get("p");
    return [cart, tx.attempt];
  });
  expect(result).toEqual([{ product: "p" }, 1]);
});

describe("with an embedded database, whose reads need not wait", async () => {
  const host = await open({ path: ":memory:", shards: 1 });
  const { client: address } = await host.serve({ client: "127.0.0.1:0" });
  const client = await connect({ nodes: [address] });
  const redis = new RedisClient(`redis://${address}`);
  await host.buckets.create("carts");
  await host.buckets.create("products", { history: "1h", changes: "1h" });
  afterAll(async () => {
    redis.close();
    await client.close();
    await host.close();
  });
  const products = host.bucket("products");
  const READS = {
    getSync: () => products.getSync("p"),
    scanSync: () => [...products.scanSync()],
    get: () => products.get("p"),
    find: () => products.find({ scan: true }),
    at: () => products.at(Date.now()).get("p"),
    "a scan of the past": () => Array.fromAsync(products.at(Date.now()).scan()),
    versions: () => Array.fromAsync(products.versions("p")),
    "a watch": async () => {
      const watcher = products.watch();
      await watcher.ready.finally(() => watcher.close());
    },
    "a Redis client": () => redis.get("p"),
  };

  test.each(Object.entries(READS))("%s repeats an attempt only after a pending value", async (_, read) => {
    for (const db of [host, client]) {
      const work = async (tx: Transaction): Promise<number> => {
        await tx.bucket("carts").get("p");
        await read();
        await tx.bucket("carts").put("p", 1);
        return tx.attempt;
      };
      expect(await db.transaction(work)).toBe(1);
      // A sync in memory is too short to read during it.
      const { load } = Draft.prototype;
      using _ = spyOn(Draft.prototype, "load").mockImplementation(function (bucket, keys, reply) {
        load.call(this, bucket, keys, { ...reply, mustConfirm: true, mark: { ...reply.mark, isPending: true } });
      });
      expect(await db.transaction(work)).toBe(2);
    }
  });

  test("the guard of one client stays in force in the transaction of another, and in its tx.outside", async () => {
    const write = (db: Database) => db.bucket("carts").increment("n").then(Boolean, Boolean.bind(null, false));
    const outcomes = await host.transaction((outer) =>
      client.transaction(async (inner) => [
        [await write(host), await write(client)],
        await inner.outside(async () => [await write(host), await write(client)]),
        await outer.outside(async () => [await write(host), await write(client)]),
      ]),
    );
    expect(outcomes.join(" ")).toBe("false,false false,true true,false");
  });
});

test("a call through another copy of the package reaches the guard", async () => {
  const copy = await import("../../../src/client/transport/outer-calls.ts?copy");
  const calls = new OuterCalls();
  let count = 0;
  const guard = calls.begin(() => count++);
  calls.guard(guard, () => new copy.OuterCalls().noteRead("products"));
  calls.end(guard);
  expect([copy.OuterCalls === OuterCalls, count, guard.buckets.size]).toEqual([false, 1, 0]);
});
