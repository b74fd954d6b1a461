/** Wrong, oversized and slow requests get their status and the one error shape, and change nothing. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:http2";
import { RawClient } from "../../server/started-port.ts";
import { figure, type Served, serve, until } from "../../server/http/served.ts";

const KEY = "/v1/buckets/0/keys/k";
const BATCH = "POST /v1/buckets/0/batch";
const VALUE_BYTES_MAX = 1024 * 1024;
const JSON_TYPE = { "content-type": "application/json" };
let served: Served;

beforeAll(async () => {
  served = await serve({ frameIdleMs: 800, outputIdleMs: 800 }, { valueBytesMax: VALUE_BYTES_MAX });
});
afterAll(() => served.database.close());

const head = (line: string, ...headers: string[]): string =>
  [`${line} HTTP/1.1`, "Host: localhost", ...headers, "", ""].join("\r\n");
const statusesIn = (said: string): number[] =>
  [...said.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status));
const raw = async (bytes: string, port = served.port): Promise<RawClient> => (await RawClient.open(port)).send(bytes);
const put = (more: object) => ({ operations: [{ type: "put", key: "k", value: "v", ...more }] });

test.each([
  [BATCH, { ...put({}), atomik: true }, {}, 400, "unknown field atomik"],
  [BATCH, put({ ttl: 5 }), {}, 400, "unknown field operations[0].ttl"],
  [BATCH, '{"operations":[],"__proto__":1}', JSON_TYPE, 400, "unknown field __proto__"],
  [BATCH, put({ if: {} }), {}, 400, "operations[0].if"],
  [BATCH, put({ if: { version: "x" } }), {}, 400, "operations[0].if.version"],
  [BATCH, put({ value: "\ud800" }), {}, 400, "lone surrogate"],
  [BATCH, put({ keyBase64: "aw==" }), {}, 400, "not both"],
  [BATCH, put({ bucket: "1" }), {}, 400, "within its bucket"],
  [BATCH, "{", JSON_TYPE, 400, "not valid JSON"],
  [BATCH, "[".repeat(200_000), JSON_TYPE, 413, "more than 100000 fields"],
  [BATCH, JSON.stringify(put({})), { "content-type": "text/plain" }, 415, "application/json"],
  [`PUT ${KEY}`, "v", { "content-encoding": "gzip" }, 415, "Content-Encoding"],
  [`PUT ${KEY}`, "v", { "if-match": "" }, 400, "entity tags"],
  [`PUT ${KEY}?ttl=5`, "v", {}, 400, "unknown parameter ttl"],
  [`PUT ${KEY}?ttlMs=0`, "v", {}, 400, "ttlMs"],
  [`PUT ${KEY}?ttlMs=5&ttlMs=6`, "v", {}, 400, "twice"],
  [`PUT ${KEY}?ttlMs=5&keepTtl`, "v", {}, 400, "only one"],
  [`POST ${KEY}/increment`, { by: 2 ** 60 }, {}, 400, "as text"],
  [`DELETE ${KEY}`, { if: 1 }, {}, 400, "unknown field if"],
  [`POST ${KEY}`, "v", {}, 405, "GET, HEAD, PUT, DELETE"],
  ["PUT /v1/buckets/b", { history: "long" }, {}, 400, "history is a duration"],
])("%s (%#)", async (line, body, headers, status, message) => {
  const error = { code: expect.any(String), message: expect.stringContaining(message), retry: "never" };
  const answer = await served.ask(line, body, headers);
  expect([answer.status, answer.json]).toEqual([status, { error }]);
  expect((await served.ask(`GET ${KEY}`)).status).toBe(404);
});

test.each([
  ["/v1/buckets/1/keys/..", 400],
  ["/v1/buckets/1/keys/%2e%2E", 400],
  ["/v1/buckets/1/keys/a\\b", 400],
  ["/v1/buckets/1/keys/%zz", 400],
  ["/v1/buckets/..%2F1/keys/k", 400],
  ["/v1/buckets/%00/keys/k", 400],
  ["/v1/buckets/%ff/keys/k", 400],
  ["/v1/buckets/1/", 404],
  ["/v1/buckets/1/keys/", 404],
  ["//v1/buckets/1/keys/k", 404],
  ["/v1%2Fbuckets/1/keys/k", 404],
])("the path %s gets %d", async (path, status) => {
  expect(statusesIn(await (await raw(head(`PUT ${path}`, "Connection: close"))).untilClosed())).toEqual([status]);
});

test("a body over the limit is refused before its end, and a client that asks first sends none", async () => {
  const over = VALUE_BYTES_MAX + 1;
  for (const start of [
    head(`PUT ${KEY}`, `Content-Length: ${over}`),
    head(`PUT ${KEY}`, `Content-Length: ${over}`, "Expect: 100-continue"),
    `${head(`PUT ${KEY}`, "Transfer-Encoding: chunked")}fffffff\r\n${"x".repeat(over)}`,
  ]) {
    expect(statusesIn(await (await raw(start)).untilClosed())).toEqual([413]);
  }
  const client = await raw(
    head(`PUT ${KEY}2`, `Content-Length: ${VALUE_BYTES_MAX}`, "Expect: 100-continue", "Connection: close"),
  );
  await client.until("100 Continue");
  expect(statusesIn(await client.send("x".repeat(VALUE_BYTES_MAX)).untilClosed())).toEqual([100, 200]);
});

test("a head or a body that trickles gets 408, and half a body is never stored", async () => {
  const session = connect(`http://${served.address}`);
  const [slow, reset] = [0, 1].map(() => session.request({ ":method": "PUT", ":path": KEY }).on("error", () => {}));
  const answered = once(slow, "response");
  const closed = once(slow.resume(), "close");
  slow.write("half");
  reset.write("half", () => reset.destroy(new Error("given up")));
  const cut = await raw(`${head(`PUT ${KEY}`, "Content-Length: 9")}half`);
  const clients = [await raw(head(`PUT ${KEY}`, "Content-Length: 99999")), await raw("GET /health HTTP/1.1\r\nX: ")];
  const trickle = setInterval(() => clients.map((client) => client.send("x")), 50);
  cut.close();
  const said = await Promise.all(clients.map((client) => client.untilClosed())).finally(() => clearInterval(trickle));
  expect([...said.flatMap(statusesIn), (await answered)[0][":status"]]).toEqual([408, 408, 408]);
  await closed;
  session.destroy();
  expect((await served.ask(`GET ${KEY}`)).status).toBe(404);
});

test("pipelined requests are executed and answered in order, up to a malformed one", async () => {
  const pairs = Array.from(
    { length: 150 },
    (_, i) => `${head(`PUT ${KEY}3`, "Content-Length: 5")}<${100 + i}>${head(`GET ${KEY}3`)}`,
  );
  const said = await (await raw(`${pairs.join("")}\0\r\n\r\n`)).untilClosed();
  expect(said.match(/<\d+>/g)).toEqual(pairs.map((_, i) => `<${100 + i}>`));
  expect(statusesIn(said).slice(299)).toEqual([200, 400]);
});

test("a scan waits for a client that does not read, and then cuts it off", async () => {
  for (let i = 0; i < 60; i++) await served.database.bucket("2").put(`${i}`, "x".repeat(400_000));
  const client = await raw(head("GET /v1/buckets/2/keys"));
  client.pause();
  await until(async () => {
    expect(await figure(served, "clients_memory_bytes")).toBeLessThan(8_000_000);
    return (await figure(served, "slow_readers_closed")) === 1;
  });
  await until(async () => (await figure(served, "clients_memory_bytes")) < 100_000);
  client.close();
});

test("a batch stops reading when its results are too large", async () => {
  await served.ask("PUT /v1/buckets/3/keys/k", "x".repeat(120_000));
  const operations = Array(2_000).fill({ type: "get", key: "k" });
  const { results } = (await served.ask("POST /v1/buckets/3/batch", { operations })).json;
  expect(results.findIndex(({ found }) => found !== true)).toBe(288);
  expect(results[1_999].error.code).toBe("TOO_LARGE");
});

test("a stream of HTTP/2 that is not read delays no other on its connection", async () => {
  const patient = await serve({}, { shards: 1 });
  const session = connect(`http://${patient.address}`, { settings: { initialWindowSize: 500_000 } }).on("connect", () =>
    session.setLocalWindowSize(2 ** 30),
  );
  try {
    await patient.ask(`PUT ${KEY}`, "x".repeat(1_000_000));
    await patient.ask("PATCH /v1/buckets/0", { changes: true });
    const unread = session.request({ ":path": KEY });
    await until(() => unread.readableLength >= 500_000);
    const events = session.request({ ":path": "/v1/buckets/0/changes" });
    await once(events, "data");
    const [[event]] = await Promise.all([once(events, "data"), patient.ask(`PUT ${KEY}`, "new")]);
    expect(String(event)).toContain('"value":"new"');
  } finally {
    session.destroy();
    await patient.database.close();
  }
});

test("bodies count as memory of clients, and connections count towards their limit", async () => {
  const small = await serve({ clientMemoryBytes: 1024 * 1024, connectionsMax: 2 }, { shards: 1 });
  try {
    await (await raw(head(`PUT ${KEY}`, "Content-Length: 9000000") + "x".repeat(2_000_000), small.port)).untilClosed();
    expect(await figure(small, "evicted_clients")).toBe(1);
    const statuses: number[] = [];
    for (let i = 0; i < 11; i++)
      statuses.push(...statusesIn(await (await raw(head("GET /health/live"), small.port)).until("}")));
    expect(statuses.slice(9)).toEqual([200, 503]);
  } finally {
    await small.database.close();
  }
});
