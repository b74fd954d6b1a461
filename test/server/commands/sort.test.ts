/** SORT with patterns, and the generic commands on collections, on a node with four shards. */
import { afterAll, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { textClient } from "../../cluster/interactive/text-client.ts";

const db = await open({ path: ":memory:", shards: 4 });
const { client: address } = await db.serve({ client: "127.0.0.1:0" });
const root = textClient(address);
await root("USER ADD root PASSWORD root-secret ROLES admin,cluster");
await root("AUTH root root-secret");
afterAll(() => {
  root[Symbol.dispose]();
  return db.close();
});

const pipelined = (...lines: string[]) => Promise.all(lines.map(root));
const numbers = Array.from({ length: 40 }, (_, i) => String(i));
await pipelined(
  `SADD ids ${numbers.join(" ")}`,
  `MSET ${numbers.map((id) => `weight:${id} -${id}`).join(" ")}`,
  ...numbers.map((id) =>
    `HSET user:${id} name n${id} ${Number(id) % 2 === 0 ? "" : `long ${"x".repeat(5_000)}`}`.trim(),
  ),
  "ZADD ranks 1 a",
);

test("patterns read strings and fields in all shards", async () => {
  const reply = await root("SORT ids BY weight:* LIMIT 1 2 GET # GET user:*->name GET user:* GET weight:*->name");
  expect(reply).toEqual(["38", "n38", null, null, "37", "n37", null, null]);
});

test("it keeps its place in a pipeline and in MULTI", async () => {
  const lines = ["SET weight:7 -99", "SORT ids BY weight:* LIMIT 0 1 STORE out", "LPOP out", "SET weight:7 -7"];
  expect(await pipelined(...lines)).toEqual(["OK", 1, "7", "OK"]);
  expect((await pipelined("MULTI", ...lines, "EXEC", "EXISTS out")).slice(-2)).toEqual([["OK", 1, "7", "OK"], 0]);
});

test("patterns are refused after BEGIN, and a plain SORT is not", async () => {
  const [, plain, withPattern] = await pipelined("BEGIN", "SORT ids LIMIT 3 1", "SORT ids BY weight:*", "ROLLBACK");
  expect([plain, withPattern]).toEqual([["3"], expect.stringContaining("not between BEGIN and COMMIT")]);
});

test("a user reads only keys that it may read, and writes only the destination", async () => {
  const grants = "GRANT 0 ids* read GRANT 0 weight:* read GRANT 0 out* write";
  expect(await root(`USER ADD ann PASSWORD anns-secret ${grants}`)).toBe("OK");
  using ann = textClient(address);
  await ann("AUTH ann anns-secret");
  expect(await ann("SORT ids BY weight:* LIMIT 0 1")).toEqual(["39"]);
  expect(await ann("SORT ids BY weight:* STORE out")).toBe(40);
  expect(await ann("SORT ids BY user:*->name")).toStartWith("-ERR BY option of SORT denied");
  expect(await ann("SORT ids GET weight:* GET *")).toStartWith("-ERR GET option of SORT denied");
  for (const line of ["SORT ids STORE ids", "SORT out", "SORT_RO ranks GET weight:*"])
    expect(await ann(line)).toStartWith("-NOPERM");
});

test("SCAN selects by type, outside and inside a script", async () => {
  const found: string[] = [];
  for (let cursor = "0", isFirst = true; isFirst || cursor !== "0"; isFirst = false) {
    const [next, keys] = await root(`SCAN ${cursor} TYPE zset`);
    found.push(...keys);
    cursor = next;
  }
  expect(found).toEqual(["ranks"]);
  expect(await root("EVAL return(redis.call('scan',0,'type','set')) 0")).toEqual(["0", ["ids"]]);
});

test("commands on strings answer for collections as in Redis", async () => {
  expect(
    await pipelined("MGET ids weight:1", "OBJECT ENCODING ids", "OBJECT ENCODING user:1", "LCS ids weight:1"),
  ).toEqual([[null, "-1"], "intset", "hashtable", "-ERR The specified keys must contain string values"]);
  expect(await root("MEMORY USAGE user:1")).toBeGreaterThan(5_000);
});
