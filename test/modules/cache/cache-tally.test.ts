/** When a node keeps the size of a bucket. The test moves the clock of this thread, so no shared node may run beside it. */
import { expect, spyOn, test } from "bun:test";
import { CacheTally } from "../../../src/modules/cache/shard/cache-tally.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { movableTime } from "../../held-time.ts";
import { serve } from "../../server/http/served.ts";
import { until } from "../../until.ts";

test("a bucket that evicts nothing is tallied only while its size is asked for", async () => {
  const time = movableTime();
  const served = await serve();
  await using _database = served.database;
  using client = new RespPeer(Number(served.client.split(":")[1]));
  expect(await client.ask("BUCKET CREATE limited MAXMEMORY 2MiB")).toBe("OK");
  expect(await client.ask("USE limited")).toBe("OK");
  const isTallied = async (): Promise<boolean> => {
    using lookUp = spyOn(CacheTally.prototype, "willWrite");
    await client.ask("SET k v");
    return lookUp.mock.calls.length > 0;
  };
  await client.ask("INFO memory");
  await until(isTallied);
  time.pass(180_000);
  await until(async () => !(await isTallied()));
  await until(async () => /used_memory:2\b/.test(await client.ask("INFO memory")));
});
