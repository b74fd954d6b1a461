/** SET with IFEQ, DELIFEQ, MSETEX, ZSCAN with NOSCORES and the global `server` answer as in Valkey 9.1. */
import { expect, test } from "bun:test";
import { serve } from "../../cli/import/served-database.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";

const WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value";
const [SYNTAX, NO_COUNT] = ["ERR syntax error", "ERR invalid numkeys value or out of range"];
const FAR = "4000000000";

// biome-ignore format: a table
const STEPS = [
  ["SET k v IFEQ a", null], ["SET k v IFEQ a GET", null], ["DELIFEQ k a", 0], [`SET k a EXAT ${FAR}`, "OK"],
  ["SET k v IFEQ b", null], ["SET k v IFEQ aa GET", "a"], ["SET k v ifeq a KEEPTTL GET", "a"], ["EXPIRETIME k", FAR],
  ["SET k get IFEQ v", "OK"], ["TTL k", -1], [`SET k w EXAT ${FAR} IFEQ get`, "OK"], ["EXPIRETIME k", FAR],
  ["SET k v IFEQ a IFEQ b", SYNTAX], ["SET k v IFEQ a NX", SYNTAX], ["SET k v XX IFEQ a", SYNTAX], ["SET k v IFEQ", SYNTAX],
  ["DELIFEQ k v", 0], ["DELIFEQ k w", 1], ["EXISTS k", 0],
  ["ZADD z 2 a 1 noscores", 2], ["SET z v IFEQ a", WRONG_TYPE], ["DELIFEQ z a", WRONG_TYPE],
  ["ZSCAN z 0 NOSCORES", "0 noscores a"], ["ZSCAN z 0 MATCH noscores", "0 noscores 1"],
  ["ZSCAN z 0 noscores MATCH a NOSCORES", "0 a"], ["ZSCAN z 0 NOSCORES COUNT", SYNTAX],
  [`MSETEX 3 a 1 b 2 c 3 EXAT ${FAR}`, 1], ["EXPIRETIME c", FAR], ["MSETEX 2 a 4 d 4 NX", 0], ["MSETEX 2 a 4 d 4 XX", 0],
  ["MSETEX 2 a 5 b 5 XX KEEPTTL", 1], ["MSETEX 2 d 6 d 7 NX", 1], ["MGET a b c d", "5 5 3 7"], ["EXPIRETIME b", FAR],
  ["MSETEX 2 b 1 z 1", 1], ["TTL b", -1], ["MSETEX 4 a 1 b 1 c 1 d 1 PXAT 1", 1], ["EXISTS a b c d", 0], ["DEL z", 1],
  ["MSETEX 0 a 1", NO_COUNT], ["MSETEX x a 1", NO_COUNT], ["MSETEX 2 a 1 b", SYNTAX], ["MSETEX 1 a 1 GET", SYNTAX],
  ["MSETEX 1 a 1 IFEQ 1", SYNTAX], ["MSETEX 1 a 1 EX 5 KEEPTTL", SYNTAX],
  ["MSETEX 1 a 1 EX 0", "ERR invalid expire time in 'msetex' command"],
];

const WAYS = {
  alone: (peer, line) => peer.ask(line),
  "in MULTI": (peer, line) => peer.ask("MULTI", line, "EXEC"),
  "in a script": (peer, line) => peer.ask(`EVAL return(server.pcall(unpack(ARGV))) 0 ${line}`),
};

test.each(Object.keys(WAYS))("the replies %s", async (way) => {
  await using served = await serve();
  using peer = new RespPeer(Number(served.address.split(":")[1]));
  for (const [line, reply] of STEPS)
    expect(`${line}: ${await WAYS[way](peer, line)}`).toBe(`${line}: ${reply ?? "nil"}`);
});

test("a quorum bucket takes MSETEX without a condition", async () => {
  await using served = await serve();
  using peer = new RespPeer(Number(served.address.split(":")[1]));
  await peer.ask("BUCKET CREATE q CONSISTENCY quorum REPLICAS 1", "USE q");
  expect(String(await peer.ask(`MSETEX 2 a 1 b 2 EXAT ${FAR}`))).toBe("1");
  expect(String(await peer.ask("EXPIRETIME b"))).toBe(FAR);
  for (const option of ["NX", "KEEPTTL"]) expect(await peer.ask(`MSETEX 1 a 3 ${option}`)).toContain("quorum bucket");
  expect(await peer.ask("GET a")).toBe("1");
});
