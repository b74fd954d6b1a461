/**
 * Each of 50 connections sends a prepared round of requests, and the next when all its replies have arrived. Replies are counted
 * by their bytes, so the client costs little, and the same for both protocols.
 */
import { ByteWriter } from "../../src/core/bytes/byte-writer.ts";
import { crc32Range } from "../../src/core/bytes/crc32.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { beginBinaryFrame, BINARY_MAGIC, endBinaryFrame } from "../../src/wire/binary-format.ts";
import type { KeyOperation } from "../../src/wire/binary-messages.ts";
import { type BinaryRequest, encodeRequest, RequestType } from "../../src/wire/binary-request-format.ts";

const CONNECTIONS = 50;
const KEYS = 10_000;
const VALUE = utf8("v".repeat(100));
const DONE_BYTES = 18;
const VALUE_BYTES = 16 + 1 + 2 + 100 + 1 + 1;
const ANY = { expiry: { kind: "none" }, condition: { kind: "always" }, returnOld: false } as const;
const HELLO: BinaryRequest = {
  type: "hello",
  versionMin: 1,
  versionMax: 1,
  clientName: "bench",
  clientVersion: "0",
  credentials: null,
  compression: [],
  watchesTopology: false,
};

export interface Load {
  readonly name: string;
  readonly isBinary: boolean;
  readonly request: (id: number, key: string) => Uint8Array;
  readonly replyBytes: number;
}

function frame(id: number, request: BinaryRequest): Uint8Array {
  const writer = new ByteWriter();
  const start = beginBinaryFrame(writer, RequestType[request.type], id);
  encodeRequest(request, writer);
  endBinaryFrame(writer, start, crc32Range);
  return writer.copy();
}

function operation(given: KeyOperation): BinaryRequest {
  const rest = { deadlineMs: 0, bucket: "0", mode: "linearizable", staleMs: 0, once: null } as const;
  return { type: "operation", ...rest, operation: given };
}

function resp(...words: string[]): Uint8Array {
  return utf8(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`);
}

export const LOADS: readonly Load[] = [
  {
    name: "RESP   SET",
    isBinary: false,
    request: (_id, key) => resp("SET", key, "v".repeat(100)),
    replyBytes: 5,
  },
  {
    name: "binary put",
    isBinary: true,
    request: (id, key) => frame(id, operation({ type: "put", key: utf8(key), value: VALUE, ...ANY })),
    replyBytes: DONE_BYTES,
  },
  { name: "RESP   GET", isBinary: false, request: (_id, key) => resp("GET", key), replyBytes: 108 },
  {
    name: "binary get",
    isBinary: true,
    request: (id, key) => frame(id, operation({ type: "get", key: utf8(key), versioned: false })),
    replyBytes: VALUE_BYTES,
  },
];

export interface LoadConnection extends Disposable {
  /** Sends the round, and resolves when all its replies have arrived. */
  round(): Promise<void>;
}

export function connectLoad(address: string, load: Load, depth: number): Promise<LoadConnection[]> {
  return Promise.all(Array.from({ length: CONNECTIONS }, (_, number) => connection(address, load, depth, number)));
}

async function connection(address: string, load: Load, depth: number, number: number): Promise<LoadConnection> {
  const [hostname = "127.0.0.1", port = "9001"] = address.split(":");
  const round = Buffer.concat(
    Array.from({ length: depth }, (_, i) => load.request(i + 1, `key:${(number * 7919 + i * 104_729) % KEYS}`)),
  );
  let waitingBytes = 0;
  let answered = (): void => undefined;
  const data = (_: unknown, bytes: Uint8Array): void => {
    waitingBytes -= bytes.length;
    if (waitingBytes <= 0) answered();
  };
  const socket = await Bun.connect({ hostname, port: Number(port), socket: { data } });
  const exchange = (requests: Uint8Array, replyBytes: number): Promise<void> =>
    new Promise((resolve) => {
      answered = resolve;
      waitingBytes = replyBytes;
      socket.write(requests);
    });
  if (load.isBinary) await exchange(Buffer.concat([BINARY_MAGIC, frame(1, HELLO)]), 1);
  return { round: () => exchange(round, depth * load.replyBytes), [Symbol.dispose]: () => void socket.end() };
}
