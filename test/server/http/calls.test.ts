/** The generic operation over REST: alone, in batches and in transactions. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Served, serve } from "./served.ts";

let served: Served;
beforeAll(async () => {
  served = await serve();
});
afterAll(() => served.database.close());

const call = (key: string, name: string, given: unknown[] = [], headers = {}) =>
  served.ask(`POST /v1/buckets/0/keys/${key}/call`, { name, arguments: given }, headers);

test("a call takes text, numbers and bytes, and names the kind of its answer", async () => {
  const written = await call("k", "setrange", [1, { base64: "/w==" }]);
  expect(written.json).toEqual({ kind: "integer", value: "2", version: expect.any(String) });
  expect((await call("k", "get")).json).toEqual({ kind: "value", found: true, valueBase64: "AP8=" });
  expect((await call("none", "get")).json).toEqual({ kind: "absent", found: false });
  const fields = await call("k", "bitfield_ro", ["get", "u8", 8]);
  expect(fields.json).toEqual({ kind: "list", items: [{ kind: "integer", value: "255" }] });
  expect((await call("k", "append", ["x"], { "if-match": '"1"' })).status).toBe(412);
  expect((await call("k", "append", ["x"], { "if-match": written.headers.get("etag") })).json.value).toBe("3");
  expect((await call("k", "nothing")).outcome).toBe("400 INVALID_ARGUMENT");
  expect((await call("k", "incrby", [2 ** 60])).outcome).toBe("400 INVALID_ARGUMENT");
  const metrics = (await served.ask("GET /metrics")).text;
  expect(metrics).toContain("call|setrange");
  expect(metrics).not.toContain("call|nothing");
});

test("in a batch a wrong call fails alone; a transaction over shards is refused as a whole", async () => {
  const keys = ["a", "b", "c", "d", "e"];
  const good = keys.flatMap((key, i) => [
    { type: "call", key, name: "incrby", arguments: [10 ** i] },
    { type: "call", key, name: "strlen" },
  ]);
  const operations = [...good, { type: "call", key: "a", name: "setbit" }];
  const values = ({ json }) => json.results.map((one) => one.value ?? one.error.code).join(" ");
  expect((await served.ask("POST /v1/transactions", { bucket: "0", operations })).outcome).toBe("400 INVALID_ARGUMENT");
  const batch = await served.ask("POST /v1/buckets/0/batch", { operations });
  expect(values(batch)).toBe("1 1 10 2 100 3 1000 4 10000 5 INVALID_ARGUMENT");
  const atomic = await served.ask("POST /v1/transactions", { bucket: "0", operations: good });
  expect(values(atomic)).toBe("2 1 20 2 200 3 2000 4 20000 5");
});

test("a call counts towards the quota of its bucket", async () => {
  const redis = new Bun.RedisClient(`redis://${served.client}`);
  await redis.send("BUCKET", ["CREATE", "small"]);
  await redis.send("BUCKET", ["QUOTA", "small", "1000"]);
  redis.close();
  const write = () => served.ask("POST /v1/buckets/small/keys/k/call", { name: "setrange", arguments: [9000, "x"] });
  // The write that crosses the limit is still admitted.
  await write();
  expect((await write()).json.error.code).toBe("QUOTA_EXCEEDED");
});

test("the error about a bad argument names what the caller can give", async () => {
  const { json } = await call("k", "append", [{ base64: "!!" }]);
  expect(json.error.message).toBe("arguments[0].base64 is not base64");
  await expect(served.database.bucket("0").call("set", "k", [true])).rejects.toThrow("a string, a number");
});
