/** Plain INFO and the metrics show the keys of buckets without a walk, and INFO keyspace counts them exactly. */
import { expect, test } from "bun:test";
import { serveNode, total, until } from "./served-node.ts";

test("keys and expiries of all shards appear, and vanish with FLUSHDB", async () => {
  await using node = await serveNode({ shards: 3 });
  const write = (i: number) => node.say("SET", `k${i % 60}`, "v", ...(i % 60 < 20 ? ["EX", "1000"] : []));
  await Promise.all(Array.from({ length: 180 }, (_, i) => write(i)));
  const line = /# Keyspace\r\ndb0:keys=60,expires=20,avg_ttl=(9\d{5}|1000000)\r\n$/;
  expect(await node.say("INFO", "keyspace")).toMatch(line);
  await until(async () => line.test(await node.say("INFO")));
  const metrics = await node.metrics();
  expect(["keys", "keys_expiring"].map((name) => total(metrics, name, { bucket: "0" }))).toEqual([60, 20]);
  expect(await node.say("INFO", "server")).not.toContain("Keyspace");
  await node.say("FLUSHDB");
  expect(await node.say("INFO")).toEndWith("# Keyspace\r\n");
});
