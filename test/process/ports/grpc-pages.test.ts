/** Every page fits into the 4 MiB that a generated client accepts, unless one entry alone is larger. */
import { afterAll, expect, test } from "bun:test";
import { open, text } from "../../../src/embedded.ts";
import { grpcClient } from "./grpc-client.ts";

const MIB = 1024 * 1024;
const db = await open({ path: ":memory:", shards: 1, valueBytesMax: 8 * MIB });
const client = grpcClient((await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" })).http);
afterAll(async () => {
  client.close();
  await db.close();
});

/** The second value nearly fills a message, and the first one does not fill a page. */
const UNEVEN = ["s".repeat(200_000), "l".repeat(4 * MIB - 100_000)];

async function itemsOf(stream, field: string, count: number): Promise<number[]> {
  const lengths = [];
  for await (const page of stream) {
    lengths.push(...(page[field] ?? []).map(({ value }) => value.length));
    if (lengths.length >= count) break;
  }
  return lengths;
}

test("Find counts the framing of its entries, and its cursor", async () => {
  await db.buckets.create("found");
  const entries = Array.from({ length: 5000 }, (_, i) => [`${i}`.padStart(24, "k"), "x".repeat(998)]);
  await db.bucket("found").putMany(entries, { ttlMs: 3_600_000 });
  const first = await client.call("Find", { bucket: "found", limit: 10_000 });
  const rest = await client.call("Find", { bucket: "found", limit: 10_000, after: first.cursor });
  expect([first.entries?.length + rest.entries?.length, rest.cursor ?? ""]).toEqual([5000, ""]);
});

test("Scan, Watch, History and LedgerRecords put a large value into a message of its own", async () => {
  await db.buckets.create("kept", { history: "1h", changes: "1h" });
  await db.buckets.create("ledger", { integrity: "ledger" });
  const [kept, ledger] = ["kept", "ledger"].map((name) => db.bucket(name, { codec: text }));
  const watch = kept.watch({ prefix: "" });
  const since = await watch.ready;
  await watch.return();
  for (const [i, value] of UNEVEN.entries()) for (const bucket of [kept, ledger]) await bucket.put(`k${i}`, value);
  const lengths = UNEVEN.map(({ length }) => length);
  expect(await itemsOf(client.stream("Scan", { bucket: "kept" }), "entries", 2)).toEqual(lengths);
  expect(await itemsOf(client.stream("LedgerRecords", { bucket: "ledger" }), "records", 2)).toEqual(lengths);
  const watching = client.stream("Watch", { bucket: "kept", prefix: Buffer.from("k"), since });
  watching.on("error", () => undefined);
  expect(await itemsOf(watching, "changes", 2)).toEqual(lengths);
  await kept.put("k1", UNEVEN[0]);
  const request = { bucket: "kept", key: Buffer.from("k1") };
  const newest = await client.call("History", request);
  expect([newest.versions?.length, newest.more]).toEqual([1, true]);
  const older = await client.call("History", { ...request, before: newest.versions[0].version });
  expect(older.versions[0].value.length).toBe(lengths[1]);
});
