/** A planned restart fails no transaction. */
import { expect, test } from "bun:test";
import { connect, type Transaction } from "../../../src/client.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

test("transactions on one key go on elsewhere while their leader is stopped, and each counts once", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await TestCluster.start({ nodes: 3, shards: 1, workers: 0 }), (one) => one.stop());
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 60_000 });
  const failures: string[] = [];
  let count = 0;
  let isRunning = true;
  const increment = async (tx: Transaction): Promise<void> => {
    const before = (await tx.bucket<number>("0").get("n")) ?? 0;
    await Bun.sleep(15);
    await tx.bucket("0").put("n", before + 1);
  };
  const loops = Array.from({ length: 8 }, async () => {
    while (isRunning)
      await db.transaction(increment).then(
        () => count++,
        (error) => failures.push(String(error)),
      );
  });
  const progress = (from = count) => until(() => count >= from + 16);
  try {
    for (let stop = 0; stop < 2; stop++) {
      await progress();
      const leader = await cluster.leader();
      expect((await cluster.end(leader, "SIGTERM")).code).toBe(0);
      await cluster.restart(leader);
    }
    await progress();
  } finally {
    isRunning = false;
    await Promise.all(loops);
  }
  expect(failures).toEqual([]);
  expect(await db.bucket("0").get("n")).toBe(count);
});

test("a commit that waits for a lock at a stopping node is repeated, also without a session to settle it", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await TestCluster.start({ nodes: 1, shards: 1, workers: 0 }), (one) => one.stop());
  await using db = await connect({ nodes: [cluster.targets], timeoutMs: 60_000, exactlyOnce: false });
  const [begun, locked, written, stopped] = [1, 2, 3, 4].map(() => Promise.withResolvers<void>());
  // Only the older transaction waits for a lock.
  const waiter = db.transaction(async (tx) => {
    await tx.bucket("0").put("waiter", 1);
    await tx.bucket("0").put("hot", 1);
    begun.resolve();
    await locked.promise;
    written.resolve();
  });
  await begun.promise;
  const holder = db.transaction(async (tx) => {
    await tx.lock(["hot"], { bucket: "0" });
    locked.resolve();
    await stopped.promise;
    await tx.bucket("0").increment("holder");
  });
  const outcomes = Promise.allSettled([waiter, holder]);
  await written.promise;
  // The commit is sent before the next timer, and the node reads it before the later call.
  await Bun.sleep(1);
  expect(await db.bucket("0").get("waiter")).toBeUndefined();
  await cluster.end(0, "SIGTERM");
  stopped.resolve();
  await cluster.restart(0);
  expect(await outcomes).toMatchObject([{ status: "fulfilled" }, { status: "fulfilled" }]);
  expect(await db.bucket("0").getMany(["waiter", "holder"])).toEqual([1, 1]);
});
