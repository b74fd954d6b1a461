/** The rights of the commands on sorted sets, streams and places, and subcommands in MULTI and scripts. */
import { afterAll, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { textClient } from "../../cluster/interactive/text-client.ts";
import { longTest } from "../../scale.ts";

const db = await open({ path: ":memory:", shards: 4 });
const { client: address } = await db.serve({ client: "127.0.0.1:0" });
const root = textClient(address);
await root("USER ADD root PASSWORD root-secret ROLES admin,cluster");
await root("AUTH root root-secret");
afterAll(() => {
  root[Symbol.dispose]();
  return db.close();
});

longTest("a writer cannot read members, and a reader cannot change them", async () => {
  await root("USER ADD ann PASSWORD anns-secret GRANT 0 r* read GRANT 0 w* write");
  using ann = textClient(address);
  await ann("AUTH ann anns-secret");
  for (const line of ["GEOADD rz 1 1 a", "XGROUP CREATE rs g 0 MKSTREAM"]) await root(line);
  // biome-ignore format: two lists
  const [allowed, refused] = [
    ["ZADD wz 1 incr 2 b", "XADD ws * f v", "XGROUP CREATE ws g 0", "XACK ws g 1", "XINFO GROUPS rs", "XGROUP HELP",
      "XREAD STREAMS rs 0", "ZUNIONSTORE wz 1 rz", "GEORADIUS rz 1 1 1 km", "GEORADIUSBYMEMBER rz a 1 km STORE wz"],
    ["ZADD wz INCR 0 a", "ZINCRBY wz 0 a", "ZPOPMIN wz", "ZPOPMIN rz", "ZUNIONSTORE wz 2 rz wz", "ZRANGESTORE rz rz 0 1",
      "XREAD STREAMS rs ws 0 0", "XREADGROUP GROUP g c STREAMS ws >", "XREADGROUP GROUP g c STREAMS rs >",
      "XCLAIM ws g c 0 1 FORCE", "XAUTOCLAIM ws g c 0 0", "XINFO STREAM ws", "XGROUP DESTROY rs g",
      "GEORADIUS wz 1 1 1 km", "GEORADIUS rz 1 1 1 km STORE wz STOREDIST rz", "GEOSEARCHSTORE wz wz FROMMEMBER a BYRADIUS 1 m"],
  ];
  for (const line of allowed) expect(String(await ann(line)), line).not.toStartWith("-");
  for (const line of refused) expect(await ann(line), line).toStartWith("-NOPERM");
  expect(await ann("EVAL return(redis.call('xinfo','stream','ws')) 0")).toContain("ACL failure in script");
});

test("subcommands run in MULTI and in scripts, and wrong ones are refused before", async () => {
  const lines = ["MULTI", "XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATECONSUMER s g c", "XGROUP CREATE s g $", "EXEC"];
  expect((await Promise.all(lines.map(root))).at(-1).map(String)).toEqual([
    "OK",
    "1",
    expect.stringContaining("BUSYGROUP"),
  ]);
  expect(await root("EVAL return(redis.call('xinfo','consumers','s','g')[1][2]) 0")).toBe("c");
  expect(await root("EVAL_RO return(redis.call('xgroup','destroy','s','g')) 0")).toContain(
    "not allowed from read-only",
  );
  expect(await root("EVAL return(redis.call('xgroup','destroy','s')) 0")).toContain("Wrong number of args");
  expect(await root("EVAL return(redis.call('xgroup','create|x','s')) 0")).toContain("Unknown Redis command");
  expect(await root("XGROUP DESTROY s")).toBe("-ERR wrong number of arguments for 'xgroup|destroy' command");
  expect(await root("EVAL return(redis.call('xgroup','destroy','s','g')) 0")).toBe(1);
});

test("a range shows a collection that its own transaction has written as one", async () => {
  const lines = ["BEGIN", "ZADD own:z 1 a", "SET own:s v", "RANGE own:", "ROLLBACK"];
  expect((await Promise.all(lines.map(root)))[3]).toEqual([null, ["own:s", "v", "own:z", null]]);
});
