/** Keys reach their expiry between two steps of one operation, because the leader's messages to its node are slow. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { plain } from "../../cli/import/served-database.ts";
import { TestCluster } from "../test-cluster.ts";

const DELAY_MS = 600;

let cluster: TestCluster;
let near: RespClient;
let far: RespClient;

const ask = async (client: RespClient, ...args: (string | number)[]) =>
  plain(await client.command(...args.map(String)));
const keysOf = (name: string) => Array.from({ length: 8 }, (_, i) => `${name}${i}`);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, linked: true });
  await cluster.handOver(0);
  [near, far] = await Promise.all([cluster.client([0]), cluster.client([2])]);
  expect(await ask(near, "BUCKET", "ALTER", "0", "HISTORY", "1h")).toBe("OK");
  await ask(far, "MSET", ...keysOf("warm").flatMap((key) => [key, "v"]));
  for (const link of cluster.links.to(2)) link.delayMs = DELAY_MS;
});

afterAll(async () => {
  near?.close();
  far?.close();
  await cluster?.stop();
});

test("MGET over shards finds keys that are extended while the answers to its releases are on their way", async () => {
  const keys = keysOf("read");
  const expiryMs = Date.now() + 1.8 * DELAY_MS;
  await Promise.all(keys.map((key) => ask(near, "SET", key, "v", "PXAT", expiryMs)));
  const reading = ask(far, "MGET", ...keys);
  await Bun.sleep(DELAY_MS / 6);
  const extended = await Promise.all(keys.map((key) => ask(near, "PERSIST", key)));
  const found = await reading;
  // On a stalled machine a key may really expire first.
  expect(keys.filter((_, i) => extended[i] === "1" && found[i] !== "v")).toEqual([]);
});

test("a key that a MULTI over shards has extended has no gap in the history", async () => {
  const keys = keysOf("written");
  const expiryMs = Date.now() + 0.7 * DELAY_MS;
  await Promise.all(keys.map((key) => ask(near, "SET", key, "v", "PXAT", expiryMs)));
  await ask(far, "MULTI");
  for (const key of keys) await ask(far, "PEXPIRE", key, 60_000);
  const extended = await ask(far, "EXEC");
  const past = await Promise.all(keys.map((key) => ask(near, "READ", "AT", "TIME", expiryMs + 1, "GET", key)));
  expect(past).toEqual(extended.map((answer) => (answer === "1" ? "v" : null)));
});
