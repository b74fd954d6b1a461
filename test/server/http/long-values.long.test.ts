/** Long values reach every kind of client unchanged, although encoders see only their stand-ins. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { grpcClient } from "../../process/ports/grpc-client.ts";
import { FIRST_SEED } from "../../seed.ts";
import { eventsOf, figure, linesOf, type Served, serve, until } from "./served.ts";

const random = new Random(FIRST_SEED);
const text = Buffer.from('"quoted" \\ line\n Grüße '.repeat(random.between(4000, 9000)));
const binary = Buffer.from(Array.from({ length: random.between(70_000, 90_000) }, () => random.below(256)));
// The twin differs from the text only in the middle.
const twin = Buffer.from(text).fill("x", 50_000, 50_100);
const VALUES = [text, binary, Buffer.from("short"), text, twin];
const BUCKET = "/v1/buckets/b";
let served: Served;

beforeAll(async () => {
  served = await serve();
  await served.ask(`PUT ${BUCKET}`, { history: "1h", changes: "1h" });
  for (const [i, value] of VALUES.entries()) await served.ask(`PUT ${BUCKET}/keys/k${i}`, value);
});
afterAll(() => served.database.close());

const bytesOf = (json, name = "value"): Buffer =>
  json[name] === undefined ? Buffer.from(json[`${name}Base64`], "base64") : Buffer.from(json[name]);
const allGivenBack = () => until(async () => (await figure(served, "clients_memory_bytes")) < 64 * 1024);

test("by REST", async () => {
  const operations = VALUES.map((_, i) => ({ type: "get", key: `k${i}` }));
  const { results } = (await served.ask(`POST ${BUCKET}/batch`, { operations })).json;
  expect(results.map((result) => bytesOf(result))).toEqual(VALUES);
  expect(results.slice(0, 2).map((result) => "value" in result)).toEqual([true, false]);
  expect(linesOf(await served.ask(`GET ${BUCKET}/keys?prefix=k`)).map((line) => bytesOf(line))).toEqual(VALUES);
  expect(Buffer.from((await served.ask(`GET ${BUCKET}/keys/k1`)).bytes)).toEqual(binary);
  expect((await served.ask(`HEAD ${BUCKET}/keys/k1`)).headers.get("content-length")).toBe(String(binary.length));
  await allGivenBack();
});

test("in changes and histories", async () => {
  const events = await eventsOf(`http://${served.address}${BUCKET}/changes?key=w&previous=true`);
  const grpc = grpcClient(served.address);
  const stream = grpc.stream("watch", { bucket: "b", key: Buffer.from("w") }).on("error", () => undefined);
  const changes = [];
  await new Promise((resolve) => stream.on("data", (page) => resolve(changes.push(...(page.changes ?? [])))));
  for (const value of VALUES) await served.ask(`PUT ${BUCKET}/keys/w`, value);
  for (const [i, value] of VALUES.entries()) {
    const { data } = await events.next();
    expect([bytesOf(data), i > 0 && bytesOf(data, "previous")]).toEqual([value, i > 0 && VALUES[i - 1]]);
  }
  await until(() => changes.length === VALUES.length);
  expect(changes.map(({ value }) => value)).toEqual(VALUES);
  await allGivenBack();
  const { versions } = (await served.ask(`GET ${BUCKET}/keys/w/history?limit=1`)).json;
  expect(bytesOf(versions[0])).toEqual(twin);
  events.close();
  stream.cancel();
  grpc.close();
});

test("by gRPC and Connect", async () => {
  const grpc = grpcClient(served.address);
  const operations = VALUES.map((_, i) => ({ get: { key: Buffer.from(`k${i}`) } }));
  const { results } = await grpc.call("batch", { bucket: "b", operations });
  expect(results.map(({ value }) => value)).toEqual(VALUES);
  const pages = await Array.fromAsync(grpc.stream("scan", { bucket: "b", prefix: Buffer.from("k") }));
  expect(pages.flatMap(({ entries }) => entries.map(({ value }) => value))).toEqual(VALUES);
  grpc.close();
  const get = "POST /envelopedb.v1.Database/Get";
  expect((await served.ask(get, { bucket: "b", key: btoa("k0") })).json.value).toBe(text.toBase64());
  const message = Buffer.from([0x0a, 1, 0x62, 0x12, 2, 0x6b, 0x31]);
  const { bytes } = await served.ask(get, message, { "content-type": "application/proto" });
  expect([Buffer.from(bytes).includes(binary), bytes.length - binary.length < 32]).toEqual([true, true]);
  await allGivenBack();
});
