/** The json calls of node-redis and redis-py, on one node and through a follower. */
import { afterAll, expect, test } from "bun:test";
import { useJsonCalls } from "../../server/commands/json-calls.ts";
import { serve } from "../../server/http/served.ts";
import { TestCluster } from "../test-cluster.ts";
import { python } from "./redis-py.ts";

const served = await serve();
const cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0 });
afterAll(() => Promise.all([served.database.close(), cluster.stop()]));
await cluster.handOver(0);
const ADDRESSES = { "one node": served.client, "a follower": cluster.targets.split(",")[1] };

test.each([2, 3])("node-redis works through a follower in RESP%d", (RESP) =>
  useJsonCalls(ADDRESSES["a follower"], RESP),
);

test.skipIf(python === undefined).each(Object.keys(ADDRESSES))("redis-py works on %s", async (name) => {
  const command = [python, "-W", "ignore", `${import.meta.dir}/redis-py-json.py`, ADDRESSES[name]];
  const script = Bun.spawn(command, { stderr: "pipe" });
  expect([await script.stderr.text(), await script.stdout.text()]).toEqual(["", "ok\n".repeat(2)]);
});
