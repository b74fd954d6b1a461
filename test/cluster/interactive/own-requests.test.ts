/** A query or proof follows the plain writes of its connection, but no request of a transaction. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { LONG_CONNECT_TIMEOUTS, LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { until } from "../../until.ts";
import { textClient } from "./text-client.ts";

test.each(["inside the process", "over a socket"])("%s, the holder of a lock can query and prove", async (way) => {
  await using host = await open({ path: ":memory:", ...LONG_OPEN_TIMEOUTS });
  const address = (await host.serve({ client: "127.0.0.1:0" })).client;
  await using remote = await connect({ nodes: [address], ...LONG_CONNECT_TIMEOUTS });
  using observer = textClient(address);
  const db = way === "over a socket" ? remote : host;
  await db.buckets.create("items");
  await db.buckets.create("proven", { integrity: "state" });
  const [items, proven] = [db.bucket("items"), db.bucket("proven")];
  await items.indexes.create("byKind", { fields: { kind: "string" } });
  const found = async () => (await items.find({ where: { kind: "tea" } })).entries.map(({ key }) => key);
  let waiter: Promise<unknown> | undefined;
  await db.transaction(async (tx) => {
    await tx.lock(["hot"], { bucket: "items" });
    await tx.outside(async () => {
      waiter = db.transaction((other) => other.bucket(items).put("hot", { kind: "tea" }));
      await until(async () => (await observer.locks()).some(({ state }) => state === "waiting"));
      const written = items.put("plain", { kind: "tea" });
      expect(await found()).toEqual(["plain"]);
      await Promise.all([written, proven.root()]);
    });
  });
  await waiter;
  expect(await found()).toEqual(["hot", "plain"]);
});
