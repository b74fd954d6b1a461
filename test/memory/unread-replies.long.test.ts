/**
 * Many clients ask for one long value, or watch it, and do not read. The test measures the heap after a full
 * collection, which is the memory that the nodes still need. So no late collection can fail it.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { BINARY_MAGIC } from "../../src/wire/binary-format.ts";
import { HELLO, operation, requestFrame } from "../server/binary/binary-client.ts";
import { until } from "../until.ts";
import { MeasuredNodes } from "./measured-nodes.ts";
import { SCALE } from "../scale.ts";

const MIB = 1024 * 1024;
const POOL_BYTES = 32 * MIB;
const CLIENT_COUNT = 32;
/** Longer than the buffers of a socket. */
const VALUE = Buffer.alloc(8 * MIB, "a long value ");
/** Each node has its pool and a few copies on their way. Without a bound, the clients would take 256 MiB or more. */
const GROWTH_BYTES_MAX = 2 * POOL_BYTES + 10 * VALUE.length;
/** A client stops reading after so much, which is more than all short messages before the value. */
const BEGUN_BYTES = 128 * 1024;

const nodes = new MeasuredNodes({ clientMemoryBytes: POOL_BYTES });
const closers: (() => unknown)[] = [];

beforeAll(async () => {
  await nodes.start();
  await nodes.run(
    "BUCKET CREATE b PLACEMENT single HISTORY 1h CHANGES 1h".split(" "),
    ["USE", "b"],
    ["SET", "k", VALUE],
  );
});

afterEach(async () => {
  for (const close of closers.splice(0)) close();
  await until(() => nodes.waitingCount === 0);
});

afterAll(() => nodes.stop());

function liveBytes(): number {
  Bun.gc(true);
  return process.memoryUsage().heapUsed;
}

interface Reader {
  byteCount: number;
  isClosed: boolean;
  /** Reads on, without end. */
  resume(): void;
}

async function stallingClient(address: string, request: string | Uint8Array): Promise<Reader> {
  let bytesMax = BEGUN_BYTES;
  const resume = (): void => {
    bytesMax = Number.POSITIVE_INFINITY;
    socket.resume();
  };
  const reader = { byteCount: 0, isClosed: false, resume };
  const data = (_: Bun.Socket, bytes: Buffer): void => {
    reader.byteCount += bytes.length;
    if (reader.byteCount > bytesMax) socket.pause();
  };
  const close = (): void => {
    reader.isClosed = true;
  };
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port: Number(address.split(":")[1]),
    socket: { data, close },
  });
  closers.push(() => socket.terminate());
  socket.write(request);
  return reader;
}

const everyClient = <T>(open: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: CLIENT_COUNT }, open));
const hasBegun = ({ byteCount, isClosed }: Reader): boolean => byteCount > BEGUN_BYTES || isClosed;
const rest = (path: string): string => `GET /v1/buckets/b/${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
const binary = (request: Parameters<typeof requestFrame>[1]): Uint8Array =>
  Buffer.concat([BINARY_MAGIC, requestFrame(1, HELLO), requestFrame(2, request)]);
const key = Buffer.from("k");

const READS = [
  ["GET", "clientAddress", "USE b\r\nGET k\r\n"],
  ["a binary get", "clientAddress", binary(operation({ type: "get", key, versioned: false }, { bucket: "b" }))],
  ["a value by REST", "httpAddress", rest("keys/k")],
  ["a history by REST", "httpAddress", rest("keys/k/history")],
  ["a scan by REST", "httpAddress", rest("keys")],
] as const;

for (const role of ["leader", "follower"]) {
  test.each(role === "leader" ? READS : READS.slice(0, SCALE === "full" ? 3 : 1))(
    `unread replies to %s at the ${role}`,
    async (_, port, request) => {
      const leader = await nodes.leaderOf("b");
      const address = nodes.nodes[role === "leader" ? leader : 1 - leader][port];
      await nodes.settle();
      const before = liveBytes();
      const readers = await everyClient(() => stallingClient(address, request));
      await until(() => readers.some(hasBegun) && readers.filter(hasBegun).length + nodes.waitingCount >= CLIENT_COUNT);
      expect(liveBytes() - before).toBeLessThan(GROWTH_BYTES_MAX);
      expect(await nodes.run(["SET", "short", "a"], ["GET", "short"])).toBe("$1\r\na\r\n");
    },
  );
}

async function grpcWatcher(address: string): Promise<Reader> {
  const session = connectHttp2(`http://${address}`).on("error", () => undefined);
  closers.push(() => session.destroy());
  const headers = { ":method": "POST", ":path": "/envelopedb.v1.Database/Watch", "content-type": "application/grpc" };
  const stream = session.request(headers).on("error", () => undefined);
  let bytesMax = BEGUN_BYTES;
  const resume = (): void => {
    bytesMax = Number.POSITIVE_INFINITY;
    stream.resume();
  };
  const reader = { byteCount: 0, isClosed: false, resume };
  stream.on("close", () => (reader.isClosed = true));
  stream.on("data", ({ length }) => {
    reader.byteCount += length;
    if (reader.byteCount > bytesMax) stream.pause();
  });
  // An envelope with the field `bucket`.
  await once(stream.end(Buffer.from([0, 0, 0, 0, 3, 0x0a, 1, 0x62])), "data");
  return reader;
}

const WATCH = { deadlineMs: 0, bucket: "b", key, isPrefix: false, since: null, withPrevious: false, credits: 999 };

test.each([
  ["server-sent events", () => stallingClient(nodes.nodes[0].httpAddress, rest("changes"))],
  ["gRPC", () => grpcWatcher(nodes.nodes[0].httpAddress)],
  ["the binary protocol", () => stallingClient(nodes.nodes[0].clientAddress, binary({ type: "watch", ...WATCH }))],
])("watchers by %s that do not read", async (_, watch) => {
  const readers = await everyClient(watch);
  // A watch has begun when its client gets more than the greeting.
  await until(() => readers.every(({ byteCount }) => byteCount > 0));
  const greeted = readers.map(({ byteCount }) => byteCount);
  await until(async () => {
    await nodes.run(["USE", "b"], ["SET", "k", "short"]);
    return readers.every(({ byteCount }, i) => byteCount > greeted[i]);
  }, 100);
  const before = liveBytes();
  await nodes.run(["USE", "b"], ["SET", "k", VALUE]);
  await until(() => readers.some(hasBegun) && readers.filter(hasBegun).length + nodes.waitingCount >= CLIENT_COUNT);
  expect(liveBytes() - before).toBeLessThan(GROWTH_BYTES_MAX);
  // Waiting watchers are served in any order, and each stalled one takes seconds, so all of them read.
  const last = readers.findLast(({ isClosed }) => !isClosed);
  const reading = readers.filter((reader) => reader === last || !hasBegun(reader));
  for (const reader of reading) reader.resume();
  await until(() => reading.some(({ byteCount }) => byteCount > VALUE.length));
});

test("subscribers that do not read", async () => {
  const readers = await everyClient(() => stallingClient(nodes.nodes[0].clientAddress, "SUBSCRIBE news\r\n"));
  await until(() => readers.every(({ byteCount }) => byteCount > 0));
  const before = liveBytes();
  await nodes.run(["PUBLISH", "news", VALUE]);
  expect(liveBytes() - before).toBeLessThan(GROWTH_BYTES_MAX);
});

test("a script that declares more than it may read is refused before it copies a value", async () => {
  const keys = Array.from({ length: 17 }, (_, i) => `declared:${i}`);
  await nodes.run(...keys.map((name) => ["SETRANGE", name, String(4 * MIB), "x"]), ["FLUSH"], ["MERGE"]);
  await nodes.settle();
  const before = allocatedBytes();
  await expect(nodes.run(["EVAL", "return 1", "17", ...keys])).rejects.toThrow("a script reads at most");
  expect(allocatedBytes() - before).toBeLessThan(keys.length * 2 * MIB);
});
