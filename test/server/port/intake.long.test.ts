/** Clients that send more than the node has room for wait. None is closed, and none keeps the others out. */
import { afterEach, expect, spyOn, test } from "bun:test";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Underway } from "../../../src/server/port/underway.ts";
import { CountingClient, httpRequest } from "../../memory/counting-clients.ts";
import { until } from "../../until.ts";
import { operation } from "../binary/binary-client.ts";
import { serve } from "../http/served.ts";
import { command, exchange, RawClient, type StartedPort, startPort } from "../started-port.ts";

const KIB = 1024;
/** That leaves 1 MiB for arriving requests, and 512 KiB for those under way. */
const SMALL = { clientMemoryBytes: 4096 * KIB };
const LONG = Buffer.alloc(100 * KIB, "v");
const PLAIN = { expiry: { kind: "none" }, condition: { kind: "always" }, returnOld: false } as const;
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));

let server: StartedPort | null = null;
let clients: RawClient[] = [];

async function start(clientCount: number, settings = {}): Promise<StartedPort["clientPort"]> {
  server = startPort({ ...SMALL, ...settings });
  clients = await Promise.all(times(clientCount, () => RawClient.open(server.port)));
  await until(() => server.clientPort.connectionCount === clientCount);
  return server.clientPort;
}

function answerAll(): void {
  server.coordinator.holding = false;
  server.coordinator.deliverAll();
}

afterEach(async () => {
  if (server === null) return;
  const { arrivals, underway } = server.clientPort.intake;
  const { memory } = server.clientPort;
  for (const client of clients) client.close();
  await until(() => server.clientPort.connectionCount === 0);
  server.stop();
  server = null;
  expect([arrivals.bytes, underway.bytes, memory.cutOffCount]).toEqual([0, 0, 0]);
});

test("a crowd waits unread behind writes that get no answer, while a quiet client is served", async () => {
  const { intake, memory } = await start(300);
  const { arrivals, underway } = intake;
  server.coordinator.holding = true;
  for (const client of clients) client.send(command("SET", "key", LONG));
  await until(() => arrivals.waitingCount > 200 && underway.waitingCount > 0);
  expect(await exchange(server.port, command("PING"))).toBe("+PONG\r\n");
  expect(memory.requestBytes + underway.bytes).toBeLessThan(SMALL.clientMemoryBytes);
  answerAll();
  await Promise.all(clients.map((client) => client.until("+OK\r\n")));
});

test("a client that waits for room is not closed for its half request", async () => {
  const { arrivals, underway } = (await start(4, { frameIdleMs: 300 })).intake;
  server.coordinator.holding = true;
  const request = command("SET", "key", Buffer.alloc(1100 * KIB));
  for (const client of clients) client.send(request);
  await until(() => arrivals.waitingCount > 0 && underway.waitingCount > 0);
  await Bun.sleep(700);
  answerAll();
  await Promise.all(clients.map((client) => client.until("+OK\r\n")));
});

test("transactions that are larger together than all room end one after the other", async () => {
  await start(60);
  const sets = times(600, (i) => command("SET", `key:${i}`, "v".repeat(200)));
  for (const client of clients) client.send(Buffer.concat([command("MULTI"), ...sets, command("EXEC")]));
  await Promise.all(clients.map((client) => client.until(`*600\r\n${"+OK\r\n".repeat(600)}`)));
});

test("clients that stop inside a request or a transaction do not keep others out, and can go on", async () => {
  await start(43);
  const [healthy, first, second, ...announcers] = clients;
  const request = command("SET", "key", Buffer.alloc(1500 * KIB));
  for (const client of announcers) client.send(request.subarray(0, 20 * KIB));
  for (const client of [first, second]) {
    await client
      .send(command("MULTI"))
      .send(command("SET", "key", Buffer.alloc(400 * KIB)))
      .until("+QUEUED");
  }
  await healthy.send(request).until("+OK");
  await second.send(command("EXEC")).until("*1\r\n+OK");
  await announcers[0].send(request.subarray(20 * KIB)).until("+OK");
});

test("a transaction that may hold locks sends long values and commits without waiting for room", async () => {
  using resize = spyOn(Underway.prototype, "resize");
  using wait = spyOn(Underway.prototype, "wait");
  const served = await serve(SMALL, { shards: 1 });
  const holder = await RawClient.open(Number(served.client.split(":")[1]));
  try {
    await holder.send("BEGIN\r\nLOCK EXCLUSIVE key\r\nPING\r\n").until("PONG");
    resize.mock.contexts.at(-1).change(SMALL.clientMemoryBytes);
    await holder
      .send(command("SET", "key", LONG))
      .send("COMMIT\r\n")
      .until("PONG\r\n+OK\r\n+OK\r\n");
    expect(wait.mock.calls.length).toBe(0);
  } finally {
    holder.close();
    await served.database.close();
  }
});

test("interactive transactions that are larger together than the memory of all clients wait", async () => {
  const served = await serve({ clientMemoryBytes: 16 * KIB * KIB }, { shards: 1 });
  const value = Buffer.alloc(500 * KIB, "v");
  const transaction = { transaction: 1 };
  const put = { type: "put", key: utf8("key"), value, ...PLAIN };
  const ways = {
    resp: async () => {
      using client = await CountingClient.open(served.client);
      for (const words of [["BEGIN", "TIMEOUT", "170000"], ["SET", "key", value], ["COMMIT"]])
        expect((await client.commands(words)()).error).toBeNull();
    },
    binary: async () => {
      using client = await CountingClient.openBinary(served.client);
      for (const request of [
        { type: "begin", timeoutMs: 170_000 },
        { type: "step", bucket: "0", operations: [put] },
        { type: "commit", once: null },
      ])
        expect((await client.request({ ...request, ...transaction, deadlineMs: 0 })()).error).toBeNull();
    },
  };
  try {
    for (const write of Object.values(ways)) await Promise.all(times(48, write));
  } finally {
    await served.database.close();
  }
});

test("pipelines become shallow while the node answers slowly", async () => {
  const port = await start(20, { clientMemoryBytes: 512 * KIB * KIB });
  server.coordinator.holding = true;
  for (const client of clients) client.send("INCR key\r\n".repeat(1000));
  const openCounts = (): number[] => port.connections().map(({ unansweredCount }) => unansweredCount);
  await until(() => openCounts().every((count) => count > 0));
  expect(openCounts().reduce((sum, count) => sum + count)).toBeLessThan(4000);
  answerAll();
  await until(() => port.commandCount === 20_000);
});

test("long bodies wait in the binary protocol, in HTTP/1.1 and in HTTP/2", async () => {
  const served = await serve({ clientMemoryBytes: 8192 * KIB }, { shards: 1 });
  // The port would close a session that stays idle during the other ways.
  let session: ClientHttp2Session | undefined;
  const value = Buffer.alloc(700 * KIB, "v");
  const path = "/v1/buckets/0/keys/key";
  const ways = {
    binary: async () => {
      using client = await CountingClient.openBinary(served.client);
      return (await client.request(operation({ type: "put", key: utf8("key"), value, ...PLAIN }))()).error;
    },
    http1: async () => (await httpRequest("PUT", `http://127.0.0.1:${served.port}${path}`, value)()).error,
    http2: () =>
      new Promise((resolve) => {
        session ??= connectHttp2(`http://127.0.0.1:${served.port}`, { maxSessionMemory: 100 });
        const stream = session.request({ ":method": "PUT", ":path": path }).on("error", resolve);
        stream.on("response", (head) => resolve(head[":status"] < 300 ? null : head[":status"])).resume();
        stream.end(value);
      }),
  };
  try {
    for (const [name, put] of Object.entries(ways))
      expect([name, ...new Set(await Promise.all(times(20, put)))]).toEqual([name, null]);
  } finally {
    session?.destroy();
    await served.database.close();
  }
});
