/** Reads of keys in tables, through the row cache of real nodes, compared with a Map. */
import { expect, test } from "bun:test";
import { Random } from "../../src/core/random.ts";
import { TestCluster } from "./test-cluster.ts";
import { atFullScale, scaled } from "../scale.ts";

const KEYS = Array.from({ length: 40 }, (_, i) => `key${i}`);

test.each([...atFullScale(1), 3])("%p nodes answer from main, and follow writes, expiry and flushes", async (nodes) => {
  const cluster = await TestCluster.start({ nodes, shards: 1, workers: 1 });
  const clients = cluster.clientPorts.map((port) => new Bun.RedisClient(`redis://127.0.0.1:${port}`));
  await using ending = new AsyncDisposableStack();
  ending.defer(() => cluster.stop());
  for (const one of clients) ending.defer(() => one.close());
  const [client] = clients;
  const model = new Map();
  const random = new Random(nodes);
  const shardReads = async () => {
    const texts = await Promise.all(clients.map((one) => one.send("INFO", ["all"])));
    return texts.reduce((sum, info) => sum + Number(/reads_from_shard:(\d+)/.exec(info)[1]), 0);
  };
  const check = async () => {
    const found = await Promise.all(KEYS.flatMap((key) => [client.get(key), client.strlen(key)]));
    expect(found).toEqual(KEYS.flatMap((key) => [model.get(key) ?? null, model.get(key)?.length ?? 0]));
  };
  const flush = async () => {
    await client.set("other", "1");
    await Promise.all(clients.map((one) => one.send("FLUSH", [])));
  };

  for (const key of KEYS) await client.set(key, model.set(key, key).get(key));
  await client.set("brief", "1", "PX", 1500);
  for (let i = 0; i < 3; i++) await flush();
  for (let i = 0; i < 3; i++) await Promise.all([check(), client.get("brief")]);
  const before = await shardReads();
  await check();
  expect(before).toBeGreaterThan(KEYS.length);
  expect((await shardReads()) - before).toBeLessThan(KEYS.length / 4);
  await Bun.sleep(1500);
  expect(await client.get("brief")).toBeNull();

  for (let step = 0; step < scaled(150); step++) {
    const key = KEYS[random.below(KEYS.length)];
    if (step % 5 === 0) await flush();
    else if (step % 7 === 0 && model.delete(key)) await client.del(key);
    else await client.set(key, model.set(key, `${step}`).get(key));
    await check();
  }
});
