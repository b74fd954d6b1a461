/** Clients that count the bytes of a reply and keep only its start, so that they allocate nothing that a node counts. */
import { ReplyCounter } from "../../src/cli/resp/reply-counter.ts";
import { type Argument, encodeRequest } from "../../src/cli/resp/request.ts";
import { BINARY_HEADER_BYTES, BINARY_MAGIC } from "../../src/wire/binary-format.ts";
import { ReplyType } from "../../src/wire/binary-reply-format.ts";
import type { BinaryRequest } from "../../src/wire/binary-request-format.ts";
import { HELLO, requestFrame } from "../server/binary/binary-client.ts";

const KEPT_BYTES = 1024;
/** A stream of changes has no end, and is left after this much. */
const STREAM_BYTES = 256 * 1024;
const UNANSWERED = ["credit", "cancel", "trace"];
const ENCODED = new WeakMap<object, Buffer>();

export interface Outcome {
  readonly requestBytes: number;
  readonly replyBytes: number;
  readonly start: string;
  readonly error: string | null;
}

/** A request that is encoded already. */
export type Send = () => Promise<Outcome>;

export class CountingClient {
  #socket: Bun.Socket;
  #unsent: Uint8Array = new Uint8Array(0);
  #onData = (_bytes: Buffer): void => undefined;
  #onClose = (): void => undefined;
  #isClosed = false;
  #nextId = 1;

  static async open(address: string): Promise<CountingClient> {
    const client = new CountingClient();
    client.#socket = await Bun.connect({
      hostname: "127.0.0.1",
      port: Number(address.split(":")[1]),
      socket: {
        data: (_, bytes) => client.#onData(bytes),
        drain: () => client.#write(),
        close: () => {
          client.#isClosed = true;
          client.#onClose();
        },
      },
    });
    return client;
  }

  static async openBinary(address: string): Promise<CountingClient> {
    const client = await CountingClient.open(address);
    client.#socket.write(BINARY_MAGIC);
    await client.request(HELLO)();
    return client;
  }

  /** A pipeline of RESP commands. */
  commands(...commands: readonly (readonly Argument[])[]): Send {
    return this.pipeline(commands);
  }

  /** The same for any number of commands. Clients that are given one array share its encoding. */
  pipeline(commands: readonly (readonly Argument[])[], replyCount = commands.length): Send {
    if (!ENCODED.has(commands)) ENCODED.set(commands, Buffer.concat(commands.map(encodeRequest)));
    let error: string | null = null;
    let missingCount = replyCount;
    const counter = new ReplyCounter((code, message) => (error ??= `${code} ${message}`));
    const isComplete = (bytes: Buffer): boolean => {
      missingCount -= counter.push(bytes);
      return missingCount <= 0;
    };
    return this.#sender(ENCODED.get(commands), isComplete, () => error);
  }

  /** A request of the binary protocol, up to the end of its first frame. A ping follows one that has no reply. */
  request(request: BinaryRequest): Send {
    const requests = UNANSWERED.includes(request.type)
      ? [request, { type: "ping", deadlineMs: 0 } as const]
      : [request];
    const bytes = Buffer.concat(requests.map((one) => requestFrame(this.#nextId++, one)));
    const isError = (start: Buffer): boolean => start[8] === ReplyType.error;
    const isComplete = (_: Buffer, start: Buffer, byteCount: number): boolean =>
      byteCount >= BINARY_HEADER_BYTES &&
      byteCount >= (request.type === "watch" && !isError(start) ? STREAM_BYTES : start.readUInt32LE(0));
    return this.#sender(bytes, isComplete, (start) => (isError(start) ? String(start.subarray(16)) : null));
  }

  #sender(
    request: Uint8Array,
    isComplete: (bytes: Buffer, start: Buffer, byteCount: number) => boolean,
    errorIn: (start: Buffer) => string | null,
  ): Send {
    return () =>
      new Promise((resolve) => {
        let start = Buffer.alloc(0);
        let replyBytes = 0;
        const end = (error: string | null): void =>
          resolve({ requestBytes: request.length, replyBytes, start: String(start), error });
        this.#onClose = () => end("the connection was closed");
        if (this.#isClosed) return this.#onClose();
        this.#onData = (bytes) => {
          if (start.length < KEPT_BYTES) start = Buffer.concat([start, bytes.subarray(0, KEPT_BYTES)]);
          replyBytes += bytes.length;
          if (isComplete(bytes, start, replyBytes)) end(errorIn(start));
        };
        this.#unsent = request;
        this.#write();
      });
  }

  #write(): void {
    if (this.#unsent.length > 0) this.#unsent = this.#unsent.subarray(Math.max(0, this.#socket.write(this.#unsent)));
  }

  [Symbol.dispose](): void {
    this.#socket.terminate();
  }
}

export function httpRequest(method: string, url: string, content: unknown): Send {
  const isJson = content !== undefined && !(content instanceof Uint8Array);
  const body = isJson ? Buffer.from(JSON.stringify(content)) : (content as Uint8Array | undefined);
  const headers = isJson ? { "content-type": "application/json" } : {};
  return async () => {
    // A new connection has no history of reads from which the node could guess a size.
    const response = await fetch(url, { method, body, headers, keepalive: false, redirect: "manual" });
    const isStream = response.headers.get("content-type")?.startsWith("text/event-stream") === true;
    let start = "";
    let replyBytes = 0;
    for await (const bytes of response.body ?? []) {
      start ||= String(Buffer.from(bytes.subarray(0, KEPT_BYTES)));
      replyBytes += bytes.length;
      if (isStream && replyBytes >= STREAM_BYTES) break;
    }
    return { requestBytes: body?.length ?? 0, replyBytes, start, error: response.ok ? null : start };
  };
}
