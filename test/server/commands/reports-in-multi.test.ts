/** What clients put into MULTI and scripts by default, and the figures that monitors compute with. */
import { expect, test } from "bun:test";
import { Redis } from "ioredis";
import { open } from "../../../src/embedded.ts";
import { Traffic } from "../../../src/server/port/traffic.ts";

async function served() {
  const db = await open({ path: ":memory:", shards: 1 });
  const client = new Redis((await db.serve({ client: "127.0.0.1:0" })).client);
  const close = async () => {
    client.disconnect();
    await db.close();
  };
  return Object.assign(client, { [Symbol.asyncDispose]: close });
}

test("MULTI takes WAIT, WAITAOF, ROLE and RANDOMKEY, and a script the first two", async () => {
  await using client = await served();
  const multi = client.multi().set("only", 1).wait(1, 0).call("WAITAOF", 1, 1, 0).role().randomkey();
  const replies = (await multi.exec()).map(([error, reply]) => error ?? reply);
  expect(replies).toEqual(["OK", 0, [1, 0], ["master", 0, []], "only"]);
  expect(await client.eval("return {redis.call('wait', 1, 0), redis.call('waitaof', 1, 1, 0)}", 0)).toEqual([
    0,
    [1, 0],
  ]);
});

test("scores and the numbers of scripts have their shortest form", async () => {
  await using client = await served();
  expect(await client.zincrby("z", 19.99, "m")).toBe("19.99");
  expect([await client.zscore("z", "m"), await client.zscan("z", 0)]).toEqual(["19.99", ["0", ["m", "19.99"]]]);
  const script = "redis.call('mset', 'a', 19.99, 'b', 1e8) return {redis.call('zscore', 'z', 'm'), {double = 0.1}}";
  expect([await client.eval(script, 0), await client.mget("a", "b")]).toEqual([
    ["19.99", "0.1"],
    ["19.99", "100000000"],
  ]);
});

test("HELLO lists the modules that MODULE LIST names", async () => {
  await using client = await served();
  const hello = await client.call("HELLO");
  expect(hello.modules ?? hello.at(-1)).toEqual(await client.call("MODULE", "LIST"));
});

test("the rates of INFO are means since the previous sample", () => {
  const traffic = new Traffic(1_000);
  traffic.receivedBytes = 600;
  expect(traffic.sampleRates(3_000, 100)).toEqual([50, 300, 0]);
  expect(traffic.sampleRates(3_500, 900)).toEqual([50, 300, 0]);
  traffic.reset();
  expect(traffic.sampleRates(4_000, 1_100)).toEqual([1_000, 0, 0]);
});
