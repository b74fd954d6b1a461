/** Commands with a list of channels, patterns or keys take more than the 1,024 arguments of other commands. */
import { once } from "node:events";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { RespPeer, until } from "../../cluster/changes/resp-peer.ts";
import { type Served, serve } from "../http/served.ts";

const NAMES = Array.from({ length: 1500 }, (_, i) => `n${i}`);
let served: Served;
let redis: Redis;

beforeAll(async () => {
  served = await serve({ clientMemoryBytes: 64 * 1024 * 1024 });
  redis = new Redis(served.client);
});
afterAll(() => {
  redis.disconnect();
  return served.database.close();
});

test("ioredis hears its 1,500 channels again after a reconnection", async () => {
  const subscriber = new Redis(served.client, { retryStrategy: () => 1 }).on("error", () => undefined);
  const id = await subscriber.client("ID");
  await Promise.all(NAMES.map((name) => subscriber.subscribe(name)));
  await redis.client("KILL", "ID", id);
  const message = once(subscriber, "message");
  await until(async () => (await redis.publish("n1499", "again")) === 1);
  expect(await message).toEqual(["n1499", "again"]);
  expect(await redis.call("PUBSUB", "NUMSUB", ...NAMES)).toEqual(NAMES.flatMap((name) => [name, 1]));
  subscriber.disconnect();
});

test.each(["", "p", "s"])("%ssubscribe and its opposite", async (kind) => {
  using peer = new RespPeer(Number(served.client.split(":")[1]));
  peer.send(`${kind}subscribe ${NAMES.join(" ")}`, `${kind}unsubscribe ${NAMES.join(" ")}`);
  expect(await peer.next()).toBe(`${kind}subscribe n0 1`);
  expect((await peer.take(2999)).at(-1)).toBe(`${kind}unsubscribe n1499 0`);
});

test("subscriptions beyond half of the clients' memory are refused before any is made", async () => {
  using peer = new RespPeer(Number(served.client.split(":")[1]));
  const names = Array.from({ length: 90_000 }, (_, i) => `c${i}`);
  expect(await peer.ask(`subscribe ${names.join(" ")}`)).toContain("too many subscriptions");
  expect(await peer.ask("subscribe one")).toBe("subscribe one 1");
});

test("commands that contain a command take as many keys as that one", async () => {
  await redis.mset(NAMES.flatMap((name) => [name, name]));
  const token = (await redis.call("SNAPSHOT", "TAKE")) as string;
  const replies = await Promise.all([
    redis.call("READ", "AT", "SNAPSHOT", token, "MGET", ...NAMES),
    redis.call("READ", "AT", "follower", "MGET", ...NAMES),
    redis.call("READ", "AT", "lease", "MGET", ...NAMES),
    redis.call("COMMAND", "GETKEYS", "MGET", ...NAMES),
  ]);
  expect(replies).toEqual(replies.map(() => NAMES));
  const refusal = await redis.call("READ", "AT", "lease", "BITFIELD_RO", ...NAMES).catch(String);
  expect(refusal).toContain("too many arguments for 'bitfield_ro'");
});
