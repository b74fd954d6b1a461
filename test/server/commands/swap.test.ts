/** SWAPDB on a node with four shards. */
import { afterAll, beforeEach, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { longTest } from "../../scale.ts";

const db = await open({ path: ":memory:", shards: 4 });
const peer = new RespPeer(Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]));
beforeEach(() => peer.ask("FLUSHALL", "SELECT 0"));
afterAll(() => {
  peer.socket.destroy();
  return db.close();
});

test("keys change sides with their expiry, and WATCH notices it", async () => {
  await peer.ask("MSET a 0 both 0", "PEXPIREAT a 9000000000000", "SELECT 1", "MSET b 1 both 1", "WATCH a");
  expect(await peer.ask("SWAPDB 0 1")).toBe("OK");
  expect(await peer.ask("MULTI", "PING", "EXEC")).toBe("nil");
  expect([await peer.ask("MGET a b both"), await peer.ask("PEXPIRETIME a")]).toEqual(["0 nil 0", "9000000000000"]);
  expect(await peer.ask("SELECT 0", "MGET a b both")).toBe("nil 1 1");
});

longTest("no concurrent increment is lost", async () => {
  const swapped = peer.ask(...Array(10).fill("SWAPDB 0 1"));
  for (let i = 0; i < 100; i++) await db.bucket("0").increment("n");
  expect(await swapped).toBe("OK");
  expect((await db.bucket("0").increment("n", 0)) + (await db.bucket("1").increment("n", 0))).toBe(100);
});

longTest("wrong numbers and too many keys change nothing", async () => {
  await db.bucket("0").putMany(Array.from({ length: 5001 }, (_, i) => [`k${i}`, i]));
  expect(await peer.ask("SWAPDB 0 x")).toBe("ERR invalid second DB index");
  expect(await peer.ask("SWAPDB 16 0")).toBe("ERR DB index is out of range");
  expect(await peer.ask("SWAPDB 0 1")).toContain("at most 5000 keys");
  expect(await peer.ask("DEL k0", "SWAPDB 0 1", "SELECT 1", "DBSIZE")).toBe("5000");
});
