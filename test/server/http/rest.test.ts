/** The data routes, on a database without users. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { blocksIn } from "../../docs/pages.ts";
import { eventsOf, linesOf, type Served, serve, until } from "./served.ts";
import { holdTime } from "../../held-time.ts";
import { longTest } from "../../scale.ts";

const KEYS = "/v1/buckets/0/keys";
let served: Served;
let ask: Served["ask"];

beforeAll(async () => {
  served = await serve();
  ask = served.ask;
});
afterAll(() => served.database.close());

test("a bucket is created, changed, counted, emptied and dropped, and keeps its quota", async () => {
  const created = await ask("POST /v1/buckets", { name: "ü ?", history: "1h" });
  const path = created.headers.get("location");
  expect([created.status, path]).toEqual([201, "/v1/buckets/%C3%BC%20%3F"]);
  expect((await ask(`PUT ${path}`)).outcome).toBe("409 BUCKET_EXISTS");
  await ask(`PUT ${path}/keys/a`, "123");
  expect((await ask(`PATCH ${path}`, { quotaKeys: 1, changes: true })).status).toBe(204);
  const state = { name: "ü ?", history: 3_600_000, changes: 86_400_000, quotaKeys: 1 };
  expect((await ask(`GET ${path}?count`)).json).toMatchObject({ ...state, keys: 1, bytes: 4 });
  expect((await ask("GET /v1/buckets")).json.buckets).toContainEqual(expect.objectContaining(state));
  let count = 0;
  await until(async () => (await ask(`PUT ${path}/keys/${count++}`, "x")).outcome === "507 QUOTA_EXCEEDED");
  expect((await ask(`POST ${path}/empty`)).status).toBe(204);
  expect((await ask(`GET ${path}/keys/a`)).outcome).toBe("404 NO_KEY");
  expect((await ask(`DELETE ${path}`)).status).toBe(204);
  for (const rest of ["", "/keys", "/keys/a"]) expect((await ask(`GET ${path}${rest}`)).outcome).toBe("404 NO_BUCKET");
  expect((await ask(`PATCH ${path}`, { rate: 1 })).outcome).toBe("404 NO_BUCKET");
});

longTest("any bytes are a key or a value, and no browser takes a value for a page", async () => {
  const all = Uint8Array.from({ length: 256 }, (_, i) => i);
  const value = new Uint8Array(Buffer.alloc(3_000_001, all.subarray(5)));
  await ask(`PUT ${KEYS}/${all.toHex().replace(/../g, "%$&")}`, value, { "content-type": "text/html" });
  const path = `${KEYS}/${all.toBase64({ alphabet: "base64url" })}?keyEncoding=base64url`;
  const { bytes, headers } = await ask(`GET ${path}`);
  expect(Buffer.compare(bytes, value)).toBe(0);
  expect(headers.toJSON()).toMatchObject({
    "content-type": "application/octet-stream",
    "x-content-type-options": "nosniff",
  });
  expect((await ask(`HEAD ${path}`)).headers.get("content-length")).toBe("3000001");
  expect(linesOf(await ask(`GET ${KEYS}?prefix=%00&keysOnly`))).toEqual([
    { keyBase64: all.toBase64(), expiresAtMs: null },
  ]);
  expect([(await ask(`DELETE ${path}`)).outcome, (await ask(`DELETE ${path}`)).outcome]).toEqual(["204", "404 NO_KEY"]);
  for (const key of ["", "..", "__proto__", "\ufeffa\u202e<b>"]) {
    await ask(`PUT ${KEYS}/${Buffer.from(key).toString("base64url") || "="}?keyEncoding=base64url`, Buffer.from(key));
    const read = await ask("POST /v1/buckets/0/batch", { operations: [{ type: "get", key }] });
    expect(read.json.results).toMatchObject([{ found: true, value: key }]);
    expect(read.text).toMatch(/^[ -~]+$/);
  }
});

test("If-Match and If-None-Match decide reads and every kind of write", async () => {
  const key = `${KEYS}/guarded`;
  expect((await ask(`PUT ${key}`, "0", { "if-match": "*" })).outcome).toBe("412 CONFLICT");
  const old = (await ask(`PUT ${key}`, "1", { "if-none-match": "*" })).headers.get("etag")!;
  const tag = (await ask(`PUT ${key}`, "2", { "if-match": old })).headers.get("etag")!;
  const requests = [
    [`PUT ${key}`, "9"],
    [`DELETE ${key}`],
    [`POST ${key}/increment`],
    [`POST ${key}/append`, "9"],
    [`PUT ${key}/ttl`, { ttlMs: 1 }],
  ] as const;
  const unmet = [
    ...[old, `W/${tag}`, `"x", ${old}`, `"${"9".repeat(20)}"`].map((tags) => ({ "if-match": tags })),
    ...["*", tag].map((tags) => ({ "if-none-match": tags })),
  ];
  for (const [line, body] of requests) {
    for (const headers of unmet)
      expect([line, headers, (await ask(line, body, headers)).status]).toEqual([line, headers, 412]);
  }
  expect((await ask(`GET ${key}`, undefined, { "if-none-match": `W/${tag}` })).status).toBe(304);
  expect((await ask(`GET ${key}`, undefined, { "if-none-match": old })).text).toBe("2");
  expect((await ask(`POST ${key}/increment`, {}, { "if-match": `${old}, ${tag}` })).json.value).toBe("3");
});

test("of many writers with one ETag exactly one wins", async () => {
  const tag = (await ask(`PUT ${KEYS}/raced`, "")).headers.get("etag")!;
  const answers = await Promise.all(
    Array.from({ length: 16 }, (_, i) => ask(`PUT ${KEYS}/raced`, `${i}`, { "if-match": tag })),
  );
  const winners = answers.flatMap(({ status }, i) => (status === 412 ? [] : [`${i}`]));
  expect(winners).toEqual([(await ask(`GET ${KEYS}/raced`)).text]);
});

test("an expiry is set, kept, removed and takes effect", async () => {
  const key = `${KEYS}/brief`;
  await ask(`PUT ${key}?ttlMs=600000`, "a");
  const { ttlMs, expiresAtMs } = (await ask(`GET ${key}/ttl`)).json;
  expect(ttlMs).toBeWithin(500_000, 600_001);
  await ask(`PUT ${key}?keepTtl=true`, "b");
  expect((await ask(`GET ${key}`)).headers.get("envelope-expires-at")).toBe(String(expiresAtMs));
  expect((await ask(`DELETE ${key}/ttl`)).json).toEqual({ changed: true });
  expect((await ask(`GET ${key}/ttl`)).json).toEqual({ ttlMs: null, expiresAtMs: null });
  expect((await ask(`PUT ${key}/ttl`, { ttlMs: 1 })).status).toBe(204);
  await until(async () => (await ask(`GET ${key}`)).status === 404);
  expect((await ask(`PUT ${key}/ttl`, { ttlMs: 1 })).outcome).toBe("404 NO_KEY");
});

test("counters keep 64 bits, and paths find fields", async () => {
  expect((await ask(`POST ${KEYS}/n/increment`, { by: "9223372036854775806" })).status).toBe(200);
  expect((await ask(`POST ${KEYS}/n/increment`)).json.value).toBe("9223372036854775807");
  expect((await ask(`POST ${KEYS}/n/increment`)).outcome).toBe("422 OVERFLOW");
  expect((await ask(`POST ${KEYS}/f/increment`, { by: 0.5 })).json.value).toBe("0.5");
  expect((await ask(`POST ${KEYS}/f/increment`)).outcome).toBe("422 NOT_AN_INTEGER");
  await ask(`PUT ${KEYS}/doc`, { a: { tags: ["x", "y"] } });
  expect((await ask(`GET ${KEYS}/doc?path=a.tags[1]&consistency=stale&staleMs=0`)).json).toBe("y");
  expect((await ask(`GET ${KEYS}/doc?path=__proto__`)).outcome).toBe("404 NO_KEY");
  await ask(`POST ${KEYS}/doc/append`, "}");
  expect((await ask(`GET ${KEYS}/doc?path=a`)).outcome).toBe("422 NOT_JSON");
});

test("a batch has a result or an error for each operation", async () => {
  const operations = [
    { type: "put", key: "b", valueBase64: "/w==" },
    { type: "increment", key: "b" },
    { type: "put", key: "b", value: "", if: { exists: false } },
    { type: "append", key: "b", value: "a" },
    { type: "delete", key: "b", returnOld: true },
    { type: "metadata", key: "b" },
  ];
  expect((await ask("POST /v1/buckets/0/batch", { operations })).json.results).toMatchObject([
    { version: expect.stringMatching(/^\d+$/) },
    { error: { code: "NOT_AN_INTEGER", retry: "never" } },
    { error: { code: "CONFLICT", retry: "decide" } },
    { valueBytes: 2 },
    { found: true, valueBase64: "/2E=" },
    { found: false },
  ]);
});

test("a scan gives all shards in order, and continues after a key in both directions", async () => {
  const keys = Array.from({ length: 1_200 }, (_, i) => `s:${1_000 + i}`);
  await ask("POST /v1/buckets/0/batch", { operations: keys.map((key) => ({ type: "put", key, value: key })) });
  const scan = async (query: string) => linesOf(await ask(`GET ${KEYS}?prefix=s:${query}`)).map(({ value }) => value);
  expect(await scan("")).toEqual(keys);
  expect(await scan("none")).toEqual([]);
  expect(await scan("&start=s:1005&end=s:1009&after=s:1006")).toEqual(keys.slice(7, 9));
  expect(await scan("&start=s:1005&after=s:1001&limit=2")).toEqual(keys.slice(5, 7));
  expect(await scan("&start=s:1005&end=s:1009&after=s:1007&reverse")).toEqual(["s:1006", "s:1005"]);
});

test("a transaction over buckets and shards happens whole or not at all", async () => {
  const { version } = (await ask("PUT /v1/buckets/2/keys/guard", "")).json;
  const counters = [..."abcdefgh"].map((key, i) => ({ type: "increment", bucket: `${1 + (i % 2)}`, key }));
  const guard = { type: "put", key: "guard", value: "", if: { version } };
  const transact = (...more: object[]) =>
    ask("POST /v1/transactions", { bucket: "2", operations: [...counters, ...more] });
  expect((await transact(guard)).status).toBe(200);
  expect((await transact(guard)).outcome).toBe("409 CONFLICT");
  expect((await transact({ type: "increment", key: "guard" })).outcome).toBe("422 NOT_AN_INTEGER");
  expect((await transact({ type: "get", bucket: "none", key: "" })).outcome).toBe("404 NO_BUCKET");
  expect((await transact({ type: "get", bucket: "", key: "" })).outcome).toBe("400 INVALID_ARGUMENT");
  for (const { bucket, key } of counters) expect((await ask(`GET /v1/buckets/${bucket}/keys/${key}`)).text).toBe("1");
});

test("changes arrive as events and continue after an id, and the history has the same versions", async () => {
  await ask("PUT /v1/buckets/kept", { history: "1h", changes: "1h" });
  const url = `http://${served.address}/v1/buckets/kept/changes?prefix=w&previous`;
  const events = await eventsOf(url);
  const begun = await events.next("progress");
  const value = "one\n\ndata: forged";
  await ask("PUT /v1/buckets/kept/keys/other", "");
  const { version } = (await ask("PUT /v1/buckets/kept/keys/w", value)).json;
  await ask("DELETE /v1/buckets/kept/keys/w");
  const first = await events.next();
  expect(first.data).toEqual({ type: "put", key: "w", value, version, expiresAtMs: null });
  events.close();
  const resumed = await eventsOf(`${url}&since=${begun.id}`, { "last-event-id": first.id });
  const { data } = await resumed.next();
  expect(data).toMatchObject({ type: "delete", key: "w", previous: value });
  const history = async (query: string) => (await ask(`GET /v1/buckets/kept/keys/w/history?${query}`)).json;
  expect(await history("limit=1")).toMatchObject({ versions: [{ version: data.version, deleted: true }], more: true });
  expect(await history(`before=${data.version}`)).toMatchObject({ versions: [{ version, value }], more: false });
  expect((await ask("GET /v1/buckets/kept/changes?since=x")).status).toBe(400);
  await ask("POST /v1/buckets/kept/empty");
  expect((await resumed.next("error")).data.error.code).toBe("HISTORY_GONE");
  expect((await ask("GET /v1/buckets/0/changes")).status).toBe(400);
});

test.skipIf(Bun.which("curl") === null)("the examples of the manual work", async () => {
  const script = blocksIn("docs/guide/http.md", "console")[0]!.replace("127.0.0.1:9201", served.address);
  const said = await Bun.spawn(["sh", "-ec", script], { stderr: "ignore" }).stdout.text();
  for (const [, shown] of script.matchAll(/# (.*)/g)) expect(said).toContain(shown);
  const { json } = await ask("POST /v1/transactions", JSON.parse(blocksIn("docs/guide/http.md", "json")[0]!));
  expect(json.results[1].value).toBe("-1");
});

longTest("requests beyond a rate wait or get 429, and neither refused nor late ones are executed", async () => {
  await ask("PUT /v1/buckets/slow", { rate: 1 });
  using time = holdTime();
  const operations = Array(1_000).fill({ type: "get", key: "n" });
  // A batch counts once, in however many portions it runs.
  expect((await ask("POST /v1/buckets/slow/batch", { operations })).json.results[999]).toEqual({ found: false });
  const line = "POST /v1/buckets/slow/keys/n/increment?timeoutMs=200";
  const asked = Array.from({ length: 20 }, () => ask(line));
  // A request is refused only when another one already waits for the rate.
  await Promise.any(asked.map(async (answer) => expect((await answer).status).toBe(429)));
  time.release();
  const answers = await Promise.all(asked);
  expect(answers.map(({ outcome }) => outcome)).toContainValues(["429 RATE_LIMITED", "504 DEADLINE_EXCEEDED"]);
  await ask("PATCH /v1/buckets/slow", { rate: 0 });
  const unrefused = answers.filter(({ json }) => json.error?.retry !== "safe");
  expect((await ask("GET /v1/buckets/slow/keys/n")).text).toBe(String(unrefused.length));
});

test("a bucket is dropped, emptied or changed only if its conditions hold, and no other condition is ignored", async () => {
  const path = "/v1/buckets/guarded";
  await ask(`PUT ${path}`);
  await ask(`PUT ${path}/keys/k`, "v");
  const tag = (await ask(`GET ${path}`)).headers.get("etag");
  for (const condition of [{ "if-match": '"1"' }, { "if-none-match": "*" }]) {
    expect((await ask(`DELETE ${path}`, undefined, condition)).outcome).toBe("412 CONFLICT");
    expect((await ask(`POST ${path}/empty`, undefined, condition)).outcome).toBe("412 CONFLICT");
    expect((await ask(`PATCH ${path}`, { rate: 1 }, condition)).outcome).toBe("412 CONFLICT");
  }
  const operations = [{ type: "delete", bucket: "guarded", key: "k" }];
  expect((await ask("POST /v1/transactions", { operations }, { "if-match": tag })).outcome).toBe("412 CONFLICT");
  expect((await ask(`GET ${path}/keys/k`)).text).toBe("v");
  const rivals = await Promise.all([1, 2, 3, 4].map(() => ask(`POST ${path}/empty`, undefined, { "if-match": tag })));
  expect(rivals.map(({ status }) => status).sort()).toEqual([204, 412, 412, 412]);
  expect((await ask(`DELETE ${path}`, undefined, { "if-match": tag })).status).toBe(412);
  expect((await ask(`DELETE ${path}`, undefined, { "if-match": "*" })).status).toBe(204);
});
