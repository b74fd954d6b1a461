/**
 * One connection of the HTTP port. Its first bytes tell HTTP/2 from HTTP/1.1. Streams of HTTP/2 are answered side by
 * side, and pipelined requests of HTTP/1.1 one after the other. Its memory counts as that of a client. Main thread
 * only.
 */
import { STATUS_CODES } from "node:http";
import type { ServerHttp2Session } from "node:http2";
import { plainBytes } from "../../core/bytes/bytes.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Connection, ConnectionHandler } from "../../env/network.ts";
import type { MemoryHolder } from "../port/client-memory.ts";
import type { ConnectionPort } from "../connection/connection-port.ts";
import { BodyRoom } from "./body-room.ts";
import { ConnectionStream } from "./connection-stream.ts";
import { Exchange, type ExchangeOwner, type NodeRequest, type NodeResponse, tooSlow } from "./exchange.ts";
import { errorJson, HttpError, jsonText } from "./http-reply.ts";
import { type HttpParsers, IDLE_MS_MAX, type ParserEvents } from "./http-parsers.ts";

const HTTP2_START = Buffer.from("PRI ");
/** Tells the client that nothing was executed, so that it sends the request elsewhere. */
const HTTP2_REFUSED_STREAM = 7;

/** The port of a connection. */
export interface ConnectionHome extends Pick<ExchangeOwner, "port" | "longValues"> {
  readonly parsers: HttpParsers;
  /** Never rejects. */
  answer(exchange: Exchange): Promise<void>;
  forget(connection: HttpConnection): void;
}

export class HttpConnection implements ConnectionHandler, ExchangeOwner, MemoryHolder, ParserEvents {
  readonly port: ConnectionPort;
  readonly remoteAddress: string;
  readonly account: MemoryAccount;
  countedBytes = 0;
  isFinishing = false;
  readonly room: BodyRoom;
  readonly #home: ConnectionHome;
  readonly #stream: ConnectionStream;
  /** In the order of their arrival. */
  readonly #exchanges = new Set<Exchange>();
  /** Null once the protocol is known. */
  #firstBytes: Uint8Array | null = new Uint8Array(0);
  #session: ServerHttp2Session | null = null;
  /** The start of the idle time, or of the wait for a request's head, on the monotonic clock. */
  #sinceMs: number;
  #isHeadDue = true;
  #isFlushDue = false;
  /** The last reply, after those to earlier requests. */
  #refusal: HttpError | null = null;

  constructor(home: ConnectionHome, connection: Connection) {
    this.#home = home;
    this.port = home.port;
    this.account = home.port.memory.pool.open("connection");
    this.remoteAddress = connection.remoteAddress;
    this.#sinceMs = home.port.clock.monotonicMs();
    this.#stream = new ConnectionStream(connection, home.port.clock);
    this.#stream.on("error", () => this.#stream.destroy());
    this.room = new BodyRoom(home.port, {
      holdInput: (isHeld) => this.#stream.gate.hold(isHeld),
      peek: (bytesMax) => connection.peek?.(bytesMax) ?? null,
      bufferedBytes: () => this.#stream.readableLength + (this.#oldest?.request.readableLength ?? 0),
      // Each stream of HTTP/2 has a room of its own, and its flow control holds the client back.
      idleState: () => (this.#exchanges.size === 0 ? "reading" : this.#session === null ? "stalled" : "exempt"),
    });
    this.room.update();
  }

  get requestBytes(): number {
    return this.#exchanges.values().reduce((sum, { requestBytes }) => sum + requestBytes, this.#stream.readableLength);
  }

  settle(): void {
    let outputBytes = this.#stream.writableLength;
    let queuedBytes = 0;
    for (const { isSending, replyBytes } of this.#exchanges) {
      if (isSending) outputBytes += replyBytes;
      else queuedBytes += replyBytes;
    }
    this.account.settle(outputBytes, queuedBytes);
  }

  isStillSince(sinceMs: number): boolean {
    if (!this.#exchanges.values().some((exchange) => exchange.isStillSince(sinceMs))) return false;
    // A socket reports room only when much of its buffer is free, so a slow reader shows only in a write.
    this.#stream.sendMore();
    return this.#stream.sentMs <= sinceMs;
  }

  get longValues(): ExchangeOwner["longValues"] {
    return this.#home.longValues;
  }

  /** Whether a reply has yet to leave. Requests that are still queued when the connection ends get none. */
  get isAnswering(): boolean {
    return (this.#exchanges.size > 0 && this.#stream.writable) || this.#stream.writableLength > 0;
  }

  // ── from the network ──

  onData(bytes: Uint8Array): void {
    if (!this.#isHeadDue && this.#session === null && this.#exchanges.size === 0) {
      this.#isHeadDue = true;
      this.#sinceMs = this.port.clock.monotonicMs();
    }
    if (this.#firstBytes === null) this.#stream.receive(bytes);
    else this.#begin(Buffer.concat([this.#firstBytes, bytes]));
    this.room.update(bytes.length);
    this.changed();
  }

  onDrain(): void {
    this.#stream.sendMore();
  }

  /** A client of HTTP/1.1 that sends nothing more still gets its answers. */
  onEnd(): void {
    const isAnswered = this.#firstBytes === null && this.#session === null && this.#oldest?.isEndless !== true;
    if (isAnswered) this.#stream.push(null);
    else this.#stream.destroy();
  }

  onClose(): void {
    this.#stream.destroy();
    this.#session?.destroy();
    for (const exchange of this.#exchanges) exchange.abandon();
    this.#exchanges.clear();
    this.room.close();
    this.port.memory.forget(this);
    this.#home.forget(this);
  }

  // ── from the parser ──

  onRequest(request: NodeRequest, response: NodeResponse): void {
    const exchange = new Exchange(this, request, response);
    if (this.isFinishing) {
      if (this.#session === null) this.#stream.hold(true);
      else exchange.cut(HTTP2_REFUSED_STREAM);
      return;
    }
    this.#isHeadDue = false;
    this.#exchanges.add(exchange);
    if (this.#session === null) this.#stream.hold(this.#exchanges.size > 1);
    if (this.#session !== null || this.#exchanges.size === 1) void this.#answer(exchange);
  }

  onMalformed(error: HttpError): void {
    this.#refusal ??= error;
    this.#stream.hold(true);
    for (const exchange of this.#exchanges) {
      if (exchange.request.complete || exchange.response.headersSent) continue;
      exchange.abandon();
      this.#exchanges.delete(exchange);
    }
    if (this.#exchanges.size === 0) this.#close();
  }

  // ── for exchanges and the port ──

  changed(): void {
    if (this.#stream.destroyed) return;
    this.port.memory.count(this);
    this.room.update();
    if (this.#session !== null || this.#refusal !== null) return;
    this.#stream.hold(this.#exchanges.size > 1 || this.#oldest?.isBodyWaiting === true);
  }

  /**
   * While one stream of HTTP/2 waits for its window, Bun queues the data of all others until the next input or drain
   * event. A client that waits for this data sends nothing, so the event is made here.
   */
  wrote(): void {
    if (this.#session === null || this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.port.clock.soon(() => {
      this.#isFlushDue = false;
      if (this.#stream.writable && !this.#stream.writableNeedDrain) this.#stream.emit("drain");
    });
  }

  /** Applies the time limits. */
  check(nowMs: number): void {
    for (const exchange of this.#exchanges) exchange.check(nowMs);
    if (this.room.arrival.isKeptWaiting) this.#sinceMs = nowMs;
    const { frameIdleMs, loginTimeoutMs } = this.port.settings;
    const limitMs = this.#isHeadDue ? Math.min(frameIdleMs, loginTimeoutMs) : IDLE_MS_MAX;
    if (this.#exchanges.size > 0 || nowMs - this.#sinceMs < limitMs) return;
    this.#sinceMs = nowMs;
    if (this.isFinishing) return void this.#stream.destroy();
    if (this.#isHeadDue && this.#firstBytes?.length !== 0) this.#refusal ??= tooSlow(limitMs);
    this.finish();
  }

  /** Takes no more requests, and closes after the open ones. */
  finish(): void {
    this.isFinishing = true;
    if (this.#session !== null) this.#session.close();
    else if (this.#exchanges.size === 0) this.#close();
  }

  /** Closes without waiting for the client. */
  end(): void {
    if (this.#stream.writableLength > 0) this.#stream.destroy();
    else this.#close();
  }

  abort(reason: string, code?: ErrorCode): void {
    this.port.log.info("client closed", { port: "http", address: this.remoteAddress, reason });
    const oldest = this.#session === null && this.#exchanges.size === 1 ? this.#oldest : undefined;
    if (code === undefined || oldest?.request.complete !== false || oldest.response.headersSent) return this.onClose();
    this.onMalformed(new HttpError(413, code, `the connection is closed: ${reason}`));
    this.changed();
  }

  get #oldest(): Exchange | undefined {
    return this.#exchanges.values().next().value;
  }

  #begin(bytes: Buffer): void {
    const mayBeHttp2 = bytes.subarray(0, HTTP2_START.length).equals(HTTP2_START.subarray(0, bytes.length));
    this.#firstBytes = mayBeHttp2 && bytes.length < HTTP2_START.length ? plainBytes(bytes) : null;
    if (this.#firstBytes !== null) return;
    if (mayBeHttp2) this.#session = this.#home.parsers.http2(this.#stream, this);
    else this.#home.parsers.http1(this.#stream, this);
    this.#stream.receive(plainBytes(bytes));
  }

  async #answer(exchange: Exchange): Promise<void> {
    await this.#home.answer(exchange);
    this.#exchanges.delete(exchange);
    this.#sinceMs = this.port.clock.monotonicMs();
    this.changed();
    if (this.#session !== null || !this.#stream.writable) return;
    const next = this.#oldest;
    if (this.isFinishing || (next === undefined && this.#refusal !== null)) this.#close();
    // The next request is answered in a later turn, so that a long pipeline does not occupy the thread.
    else if (next !== undefined) this.port.clock.soon(() => void this.#answer(next));
  }

  #close(): void {
    if (!this.#stream.writable) return;
    if (this.#refusal === null || this.#session !== null) this.#stream.end();
    else this.#stream.end(lastReply(this.#refusal));
  }
}

/** An error in HTTP/1.1 for a connection without a request that could be answered. */
export function lastReply(error: HttpError): Uint8Array {
  const body = jsonText(errorJson(error));
  const head = [
    `HTTP/1.1 ${error.status} ${STATUS_CODES[error.status]}`,
    "content-type: application/json;charset=utf-8",
    `content-length: ${Buffer.byteLength(body)}`,
    "connection: close",
  ];
  return plainBytes(Buffer.from(`${head.join("\r\n")}\r\n\r\n${body}`));
}
