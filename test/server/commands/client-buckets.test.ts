/**
 * Redis clients stay in the bucket that was chosen for them, on all connections of a pool and after these were lost: by the number
 * in their URL, or because it is the bucket of their user. docs/reference/redis.md shows the same.
 */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { createClient, createClientPool } from "redis";
import { type ClosedPort, startClosedPort } from "../access/closed-port.ts";
import { loggedIn, type Say } from "../access/port-client.ts";
import type { RawClient } from "../started-port.ts";

/** Before the connections are lost, and again afterwards. */
const KEYS = 40;
const CONNECTIONS = 4;
const TRIES_MAX = 100;

let closed: ClosedPort;
let root: Say;
const raw: RawClient[] = [];

beforeEach(async () => {
  closed = startClosedPort();
  root = await loggedIn(closed.started.port, "default default-secret", raw);
  await root("BUCKET CREATE orders");
  await root("BUCKET NUMBER orders 3");
  await root("USER ADD shop PASSWORD shop-secret GRANT * * all");
});

afterEach(() => {
  for (const client of raw.splice(0)) client.close();
  closed.started.stop();
});

type Set = (key: string) => Promise<unknown>;

/** Writes through the client, breaks its connections, writes again: all keys have to be in `orders`, and none anywhere else. */
async function expectAllInOrders(set: Set): Promise<void> {
  await Promise.all(Array.from({ length: KEYS }, (_, i) => setWithPatience(set, `before${i}`)));
  const broken = [...closed.started.clientPort.connections()].filter(({ login }) => login.principal.name === "shop");
  expect(broken.length).toBeGreaterThan(0);
  for (const connection of broken) connection.abort("test");
  await Promise.all(Array.from({ length: KEYS }, (_, i) => setWithPatience(set, `after${i}`)));
  expect(await root("DBSIZE")).toBe(":0\r\n");
  await root("USE orders");
  expect(await root("DBSIZE")).toBe(`:${2 * KEYS}\r\n`);
}

/** A client may learn that its connection is lost by the command that it sends there. */
async function setWithPatience(set: Set, key: string): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      expect(await set(key)).toBe("OK");
      return;
    } catch (cause) {
      if (tries === TRIES_MAX) throw cause;
      await Bun.sleep(10);
    }
  }
}

const WAYS = [
  ["the number in the URL", "/3", "NOBUCKET"],
  ["the bucket of the user", "", "BUCKET orders"],
] as const;

function urlOf(path: string): string {
  return `redis://shop:shop-secret@127.0.0.1:${closed.started.port}${path}`;
}

test.each(WAYS)("ioredis keeps to the bucket by %s", async (_, path, option) => {
  await root(`USER SET shop ${option}`);
  const clients = Array.from({ length: CONNECTIONS }, () => new Redis(urlOf(path), { retryStrategy: () => 5 }));
  for (const client of clients) client.on("error", () => undefined);
  let next = 0;
  await expectAllInOrders((key) => clients[next++ % CONNECTIONS]!.set(key, "v"));
  for (const client of clients) client.disconnect();
});

test.each(WAYS)("a pool and a single client of node-redis keep to the bucket by %s", async (_, path, option) => {
  await root(`USER SET shop ${option}`);
  const options = { url: urlOf(path), socket: { reconnectStrategy: () => 5 } };
  const pool = createClientPool(options, { minimum: CONNECTIONS, maximum: CONNECTIONS });
  const single = createClient(options);
  for (const client of [pool, single]) client.on("error", () => undefined);
  await Promise.all([pool.connect(), single.connect()]);
  let next = 0;
  await expectAllInOrders((key) => (next++ % CONNECTIONS === 0 ? single : pool).set(key, "v"));
  pool.destroy();
  single.destroy();
});
