/** A page with an offset is whole or refused, because the next numbered page would skip the rest of a short one. */
import { expect, test } from "bun:test";
import { connect, TooLargeError } from "../../../src/client.ts";
import { grpcClient } from "../../process/ports/grpc-client.ts";
import { firstIfQuick, longTest } from "../../scale.ts";
import { serve } from "../../server/http/served.ts";

const MIB = 1024 * 1024;
const keyOf = (n) => `k${String(n).padStart(3, "0")}`;
const range = (from, to) => Array.from({ length: to - from }, (_, at) => keyOf(from + at));
const keysOf = ({ entries }) => entries.map(({ key }) => String(key));
const fittingLimit = (message) => Number(/use a limit of at most (\d+)/.exec(message)[1]);

async function filled({ count, valueBytes, placement = "single", ports = {} }) {
  const served = await serve(ports);
  const { database } = served;
  await database.buckets.create("files", { placement });
  const embedded = database.bucket("files");
  await embedded.indexes.create("byN", { fields: { n: "number" } });
  const text = "x".repeat(valueBytes);
  for (let n = 0; n < count; n++) await embedded.put(keyOf(n), { n, text });
  const client = await connect({ nodes: [served.client], timeoutMs: 60_000 });
  const close = () => client.close().then(() => database.close());
  return { ...served, embedded, client, remote: client.bucket("files"), [Symbol.asyncDispose]: close };
}

test.each(firstIfQuick(["single", "spread"]))("pages of long values skip no row in a %s bucket", async (placement) => {
  await using db = await filled({ count: 110, valueBytes: 60_000, placement });
  const ways = [
    (query) => db.embedded.find(query),
    (query) => db.remote.find(query),
    (query) => db.client.transaction(async (tx) => await tx.bucket("files").find(query)),
    async (query) => (await db.ask("POST /v1/buckets/files/find", query)).json,
  ];
  for (const page of ways) {
    expect(keysOf(await page({ orderBy: "n", offset: 0 }))).toEqual(range(0, 100));
    expect(keysOf(await page({ orderBy: "n", offset: 100 }))).toEqual(range(100, 110));
  }
  expect((await db.remote.find({ orderBy: "n" })).entries).toHaveLength(69);
});

longTest("a few values that the shard reads in its first steps fill a page too", async () => {
  await using db = await filled({ count: 3, valueBytes: 3 * MIB });
  for (const bucket of [db.embedded, db.remote]) expect(keysOf(await bucket.find({ offset: 0 }))).toEqual(range(0, 3));
});

longTest("gRPC refuses what its clients would not accept, and names a limit that fits", async () => {
  await using db = await filled({ count: 80, valueBytes: 60_000 });
  const grpc = grpcClient(db.address);
  using _ = { [Symbol.dispose]: () => grpc.close() };
  const refusal = await new Promise((resolve) => grpc.stream("Find", { bucket: "files", offset: 0 }, resolve));
  const limit = fittingLimit(refusal.message);
  expect(keysOf(await grpc.call("Find", { bucket: "files", offset: 0, limit }))).toEqual(range(0, 69));
});

longTest.each([
  [32 * MIB, {}],
  [5 * MIB, { outputBytesMax: 10 * MIB }],
])("above %d bytes a page is refused, and names a limit that fits", async (bytesMax, ports) => {
  await using db = await filled({ count: bytesMax / MIB + 2, valueBytes: MIB, ports });
  const refusal = await db.remote.find({ offset: 1 }).catch((error) => error);
  expect(refusal).toBeInstanceOf(TooLargeError);
  const limit = fittingLimit(refusal.message);
  expect(keysOf(await db.remote.find({ offset: 1, limit }))).toEqual(range(1, bytesMax / MIB));
});

longTest("a loop and a deletion with an offset are not refused for their length", async () => {
  const count = 6;
  await using db = await filled({ count, valueBytes: MIB, ports: { outputBytesMax: 8 * MIB } });
  expect((await Array.fromAsync(db.remote.find({ offset: 1 }))).map(({ key }) => key)).toEqual(range(1, count));
  await expect(db.remote.find({ offset: 1, limit: 1.5 }).delete()).rejects.toThrow("limit");
  expect(await db.remote.find({ offset: 1 }).delete()).toBe(count - 1);
});
