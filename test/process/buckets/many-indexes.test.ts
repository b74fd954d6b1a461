/** An object mapper makes one index for each model. They must fit, and must not stop a member that cannot hold them. */
import { expect, test } from "bun:test";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

const SHORT_VALUES = ["--value-bytes-max", "48KiB", "--key-bytes-max", "1KiB"];
const SMALLEST = [...SHORT_VALUES, "--memtable-bytes", "64KiB"];

function model(number) {
  const names = Array.from({ length: 20 }, (_, field) => `shipping_address_line_${field}`);
  const fields = names.map((name) => `$.customer.${name} AS customer_${name} TAG SEPARATOR |`);
  return `FT.CREATE :shop.Model${number}:index ON JSON PREFIX 1 m${number}: SCHEMA ${fields.join(" ")}`.split(" ");
}

test.each([
  ["default settings", [], 32],
  ["the smallest memtable", [SHORT_VALUES, SMALLEST], 3],
])("with %s on a follower, the indexes that are accepted work on every node", async (_, restarts, count) => {
  let ofFollower = [];
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, flagsOf: (node) => (node === 2 ? ofFollower : []) });
  await using _stop = { [Symbol.asyncDispose]: () => cluster.stop() };
  for (const node of cluster.nodes)
    await until(async () => (await cluster.status(node))?.features.every(({ agreed }) => agreed));
  await cluster.handOver(0);
  for (const flags of restarts) {
    ofFollower = flags;
    await cluster.end(2, "SIGTERM");
    await cluster.restart(2);
    using follower = await cluster.client([2]);
    using leader = await cluster.client([0]);
    await until(async () => (await leader.command("SETRANGE", "long", "50000", "x")).kind === "error");
    await cluster.caughtUp(0);
    await follower.command("FLUSH");
  }
  using client = await cluster.client([0]);
  for (let number = 0; number < count; number++)
    expect(await client.command(...model(number))).not.toMatchObject({ kind: "error" });
  expect(await client.command(...model(count))).toMatchObject({
    message: expect.stringContaining("at most 32 indexes"),
  });
  await client.command("FLUSHDB");
  await client.command("SET", `m${count - 1}:1`, '{"customer":{"shipping_address_line_7":"here"}}');
  await cluster.kill(0);
  using other = await cluster.client([2]);
  const search = ["FT.SEARCH", `:shop.Model${count - 1}:index`, "@customer_shipping_address_line_7:{here}"];
  await until(async () => (await other.command(...search, "LIMIT", "0", "0")).items?.some(({ value }) => value === 1n));
});
