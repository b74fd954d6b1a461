/** Watches, messages and tracking on three nodes with workers: across nodes, and through the loss of a leader. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type Database } from "../../src/client.ts";
import { RespPeer, until } from "../cluster/changes/resp-peer.ts";
import { TestCluster } from "./test-cluster.ts";
import { PROGRAM } from "../program.ts";

let cluster: TestCluster;
const peerAt = (node: number): RespPeer => new RespPeer(cluster.clientPorts[node % 3]);
const addressOf = (node: number): string => `127.0.0.1:${cluster.clientPorts[node]}`;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 1, linked: true });
});

afterAll(() => cluster.stop());

test("a message reaches the subscribers of every node once and in order", async () => {
  using publisher = peerAt(0);
  // It succeeds when all nodes know each other's features.
  await until(async () => (await publisher.ask("CLIENT TRACKING ON")) === "OK");
  const subscribers = cluster.nodes.map(peerAt);
  for (const subscriber of subscribers) await subscriber.ask("SUBSCRIBE c");
  const numbers = Array.from({ length: 200 }, (_, i) => i);
  await publisher.ask(...numbers.map((i) => `PUBLISH c ${i}`));
  for (using subscriber of subscribers)
    expect(await subscriber.take(200)).toEqual(numbers.map((i) => `message c ${i}`));
});

test("the command line prints messages until its connection ends", async () => {
  using publisher = peerAt(0);
  await using child = Bun.spawn([...PROGRAM, "cli", "--target", addressOf(0), "-c", "SUBSCRIBE a b"]);
  await until(async () => (await publisher.ask("PUBLISH b hello")) === "1");
  await publisher.ask("CLIENT KILL TYPE pubsub");
  expect((await child.stdout.text()).replaceAll("\n", " ")).toStartWith(
    "subscribe a 1 subscribe b 2 message b hello (c",
  );
});

/** Subscribes once at each node, which the client uses in turn. Returns the lists of what each one hears. */
async function subscriptionsOf(db: Database, channel: string): Promise<unknown[][]> {
  const heard: unknown[][] = [];
  while (cluster.nodes.some((node) => heard[node] === undefined)) {
    const list: unknown[] = [];
    const subscription = db.subscribe(channel, { onMissed: () => list.push("missed") });
    await subscription.ready;
    for (const node of cluster.nodes.filter((one) => heard[one] === undefined)) {
      using peer = peerAt(node);
      if ((await peer.ask(`PUBSUB CHANNELS ${channel}`)) === channel) heard[node] = list;
    }
    if (!heard.includes(list)) subscription.close();
    void (async () => {
      for await (const { value } of subscription) list.push(value);
    })();
  }
  return heard;
}

test("typed subscribers hear all nodes in order, and are told when a link has come back", async () => {
  await using db = await connect({ nodes: [addressOf(0)] });
  const heard = await subscriptionsOf(db, "typed");
  const numbers = Array.from({ length: 200 }, (_, i) => i);
  await Promise.all(numbers.map((i) => db.publish("typed", i)));
  await until(() => heard.every((list) => list.includes(199)));
  for (const list of heard) expect(list.splice(0).filter((one) => one !== "missed")).toEqual(numbers);

  using publisher = peerAt(0);
  for (const link of cluster.links.both(0, 1)) link.cut();
  const cutOff = heard.at(1);
  await until(() => cutOff.includes("missed"));
  await publisher.ask("PUBLISH typed 200");
  await until(() => heard.at(2).includes(200));
  expect(cutOff.splice(0)).not.toContain(200);
  cluster.links.heal();
  await until(() => cutOff.includes("missed"));
});

test("when a leader dies, watches miss and repeat nothing, subscriptions return, and caches are invalidated", async () => {
  const leader = await cluster.leader();
  await using db = await connect({ nodes: [addressOf(leader)], timeoutMs: 60_000 });
  await db.buckets.create("counts", { changes: true });
  const counts = db.bucket("counts");
  // They spread over the nodes.
  const watches = cluster.nodes.map(() => counts.watch({ prefix: "" }));
  await Promise.all(watches.map(({ ready }) => ready));
  const heard = await subscriptionsOf(db, "failover");
  using cache = peerAt(leader + 1);
  await cache.ask("HELLO 3", "CLIENT TRACKING ON", "GET cached");
  const keys = [..."abcdef"];
  const writing = keys.map(async (key) => {
    for (let i = 0; i < 60; i++) if ((await counts.increment(key)) === 20 && key === "a") await cluster.kill(leader);
  });
  const reading = watches.map(async (watch) => {
    const seen = Object.fromEntries(keys.map((key) => [key, 0]));
    for await (const { key, value } of watch) {
      expect(value).toBe(++seen[key]);
      if (keys.every((one) => seen[one] === 60)) break;
    }
  });
  await Promise.all([...writing, ...reading]);
  expect(await cache.next()).toBe("> invalidate nil");
  await until(() => heard.every((list) => list.includes("missed")));
  await db.publish("failover", "back");
  await until(() => heard.every((list) => list.includes("back")));

  using writer = peerAt(leader + 2);
  // Until notices flow again, each read invalidates everything.
  await until(async () => {
    cache.send("GET cached");
    while ((await cache.next()).startsWith(">"));
    await writer.ask("INCR cached");
    return (await cache.next()) === "> invalidate cached";
  });
});
