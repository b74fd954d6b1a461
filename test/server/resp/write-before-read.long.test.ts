/** Clients that write a whole pipeline, and perhaps say that nothing more comes, before they read the first reply. */
import { afterEach, describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { BINARY_MAGIC, type BinaryFrame, BinaryFrameReader } from "../../../src/wire/binary-format.ts";
import { ReplyType } from "../../../src/wire/binary-reply-format.ts";
import type { ScanRequest } from "../../../src/wire/binary-request-format.ts";
import { crc32Range } from "../../../src/core/bytes/crc32.ts";
import { HELLO, operation, requestFrame } from "../binary/binary-client.ts";
import { command, type StartedPort, startPort } from "../started-port.ts";
import { WritingClient, wires } from "../writing-client.ts";
import { SCALE } from "../../scale.ts";

const KEY = "k".repeat(100);
const VALUE = "v".repeat(1_000);
const BULK = `$${VALUE.length}\r\n${VALUE}\r\n`;

const SCAN: ScanRequest = {
  type: "scan",
  deadlineMs: 0,
  bucket: "0",
  prefix: new Uint8Array(0),
  lower: null,
  upper: null,
  isReverse: false,
  keysOnly: true,
  limit: 0,
  pageEntries: 0,
  credits: 0,
};

let started: StartedPort | null = null;
let client: WritingClient | null = null;

afterEach(() => {
  client?.close();
  started?.stop();
  started = null;
});

function repeated(piece: Uint8Array, count: number): Buffer {
  return Buffer.alloc(piece.length * count, piece);
}

function countOf(bytes: Buffer, wanted: string): number {
  let count = 0;
  for (let at = bytes.indexOf(wanted); at >= 0; at = bytes.indexOf(wanted, at + wanted.length)) count += 1;
  return count;
}

function framesIn(bytes: Buffer): readonly BinaryFrame[] {
  const reader = new BinaryFrameReader(crc32Range);
  reader.feed(bytes);
  const frames: BinaryFrame[] = [];
  for (let frame = reader.next(); frame !== null; frame = reader.next()) frames.push(frame);
  return frames;
}

describe.each([...(await wires())])("$name", ({ network, tls }) => {
  const count = SCALE === "full" && tls === undefined ? 200_000 : 50_000;
  test(`a client that writes ${count} requests before it reads gets all answers`, async () => {
    started = startPort({}, { network });
    client = await WritingClient.open(started.port, tls);
    await client.writeAll(Buffer.concat([command("SET", KEY, VALUE), repeated(command("GET", KEY), count)]));
    const expected = Buffer.concat([utf8("+OK\r\n"), repeated(utf8(BULK), count)]);
    expect((await client.read(expected.length)).equals(expected)).toBe(true);
    expect(started.clientPort.connections()[0]?.heldBytes).toBeLessThan(64 * 1024);
  });

  test("so does one that speaks RESP3, and one of the binary protocol", async () => {
    started = startPort({}, { network });
    const count = 30_000;
    client = await WritingClient.open(started.port, tls);
    await client.writeAll(
      Buffer.concat([command("HELLO", "3"), command("SET", KEY, VALUE), repeated(command("GET", KEY), count)]),
    );
    client.endWriting();
    expect(countOf(await client.read(), BULK)).toBe(count);

    client = await WritingClient.open(started.port, tls);
    const get = operation({ type: "get", key: utf8(KEY), versioned: false });
    const frames = Array.from({ length: count }, (_, id) => requestFrame(id + 2, get));
    await client.writeAll(Buffer.concat([BINARY_MAGIC, requestFrame(1, HELLO), ...frames]));
    client.endWriting();
    const values = framesIn(await client.read()).filter(({ type }) => type === ReplyType.value);
    expect(new Set(values.map(({ requestId }) => requestId)).size).toBe(count);
  });

  test("a client that says that nothing more comes has all its commands run and answered", async () => {
    started = startPort({}, { network });
    const { coordinator } = started;
    client = await WritingClient.open(started.port, tls);
    coordinator.holding = true;
    const queued = [command("MULTI"), command("SET", "b", "2"), command("GET", "b"), command("EXEC")];
    await client.writeAll(Buffer.concat([command("SET", "a", "1"), ...queued, utf8("GET a\r\nGET b\r\n")]));
    client.endWriting();
    const all = client.read();
    for (let turn = 0; turn < 100 && !client.isClosed; turn++) {
      await Bun.sleep(5);
      coordinator.deliverAll();
    }
    const transaction = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$1\r\n2\r\n";
    expect((await all).toString()).toBe(`+OK\r\n${transaction}$1\r\n1\r\n$1\r\n2\r\n`);
    expect(started.clientPort.connectionCount).toBe(0);
  });

  test("a scan goes on as far as its credits when nothing more comes, and then says that it ends", async () => {
    started = startPort({}, { network });
    client = await WritingClient.open(started.port, tls);
    const sets = Array.from({ length: 40 }, (_, i) => command("SET", `k${i}`, VALUE));
    await client.writeAll(Buffer.concat(sets));
    client.endWriting();
    await client.read();
    for (const [credits, last] of [
      [1_000, "page"],
      [3, "error"],
    ] as const) {
      client = await WritingClient.open(started.port, tls);
      const scan = requestFrame(2, { ...SCAN, pageEntries: 10, credits });
      await client.writeAll(Buffer.concat([BINARY_MAGIC, requestFrame(1, HELLO), scan]));
      client.endWriting();
      const types = framesIn(await client.read()).map(({ type }) => type);
      expect(types).toEqual([ReplyType.welcome, ...new Array<number>(3).fill(ReplyType.page), ReplyType[last]]);
    }
  });
});

test("a client that never reads is closed when it has sent more than clients may hold, and the log says why", async () => {
  const reasons: unknown[] = [];
  const silent = { debug: () => {}, warn: () => {}, error: () => {} };
  const log = { ...silent, info: (_: string, fields?: object) => reasons.push(fields) };
  started = startPort({ clientMemoryBytes: 16 * 1024 * 1024 }, { log });
  client = await WritingClient.open(started.port);
  const neighbour = await WritingClient.open(started.port);
  await client.writeAll(Buffer.concat([command("SET", KEY, VALUE), repeated(command("GET", KEY), 400_000)]));
  while (started.clientPort.connectionCount > 1) await Bun.sleep(5);
  expect(JSON.stringify(reasons)).toContain("clients hold");
  await neighbour.writeAll(utf8("PING\r\n"));
  expect((await neighbour.read(7)).toString()).toBe("+PONG\r\n");
  neighbour.close();
});

test("requests that are longer than their answers are carried out instead of kept", async () => {
  started = startPort({ clientMemoryBytes: 64 * 1024 * 1024 });
  client = await WritingClient.open(started.port);
  const key = "k".repeat(200);
  const count = 700_000;
  await client.writeAll(Buffer.concat([command("SET", key, "v".repeat(20)), repeated(command("GET", key), count)]));
  client.endWriting();
  const answer = `$20\r\n${"v".repeat(20)}\r\n`;
  expect((await client.read()).length).toBe("+OK\r\n".length + count * answer.length);
});
