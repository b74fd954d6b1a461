/** A node collects its garbage when its shards have opened, so no full collection stops its first load. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../src/cli/resp/reply.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { connect } from "../../src/client.ts";
import { follow } from "../cli/cluster/followed-cluster.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { SOURCE } from "../program.ts";

const ANY_PORTS = ["--client", "--peer", "--http"].flatMap((flag) => [flag, "127.0.0.1:0"]);
const VALUE = "v".repeat(100);

test.each([
  ["with a worker", 1, 1],
  ["without a worker", 0, 1],
  ["that has added a shard", 1, 2],
])("the first load of a node %s meets only young collections", async (_, workers, shards) => {
  using folder = temporaryDirectory();
  const log = join(folder.path, "log");
  const flags = ["--data", join(folder.path, "data"), "--workers", `${workers}`, "--shards", "1", ...ANY_PORTS];
  await using node = Bun.spawn([...SOURCE, "node", ...flags, "--memory-bytes", "4GiB", "--log-level", "silent"], {
    // The runtime logs each collection of each thread. Bun's own timer would add some that depend on the time.
    env: { PATH: process.env["PATH"], BUN_JSC_logGC: "1", BUN_GC_TIMER_DISABLE: "1" },
    stderr: Bun.file(log),
  });
  const [, address] = await follow(node.stdout).until(/ready on (\S+)\n/);
  if (shards > 1) {
    await using db = await connect({ nodes: [address], timeoutMs: 60_000 });
    await db.grow(shards);
  }
  const collections = () => readFileSync(log, "latin1").match(/(Full|Eden)Collection/g);
  const earlierCount = collections().length;
  const client = await RespClient.connect({ targets: parseTargets(address), replyTimeoutMs: 60_000 });
  for (let first = 0; first < 60_000; first += 200)
    await Promise.all(Array.from({ length: 200 }, (_, i) => client.command("SET", `key:${first + i}`, VALUE)));
  const during = new Set(collections().slice(earlierCount));
  expect(replyText(await client.command("DBSIZE"))).toBe("60000");
  client.close();
  expect([...during]).toEqual(["EdenCollection"]);
});
