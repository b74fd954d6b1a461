/**
 * One request and its reply, in HTTP/1.1 or HTTP/2. A body is read only when it is asked for, so after the login, and
 * only up to a limit. A reply leaves in pieces, each when the client has taken the one before. Main thread only.
 */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import type { Writable } from "node:stream";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { noteAllocated } from "../../core/bytes/allocation.ts";
import { grownBytes } from "../../core/bytes/slab-bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { ConnectionPort } from "../connection/connection-port.ts";
import { BodyRoom } from "./body-room.ts";
import { CallTimer } from "./call-timer.ts";
import { FRAME_PROGRESS_BYTES, FrameWatch } from "../connection/frame-watch.ts";
import { HttpError, type HttpReply, type ReplyChunk, type ReplyHeaders } from "./http-reply.ts";
import { type LongValue, LongValues, lengthOf, spliced } from "./calls/long-values.ts";

export type NodeRequest = IncomingMessage | Http2ServerRequest;
export type NodeResponse = ServerResponse | Http2ServerResponse;

const PIECE_BYTES = 64 * 1024;
/** Estimated memory of a request's objects. */
const OWN_BYTES = 8 * 1024;
/** A body of JSON or protobuf takes this multiple of its size as text and objects. */
export const DECODED_FACTOR = 4;
export const GONE = new EnvelopeError("CANCELLED", "the client has gone");
const HTTP2_NO_ERROR = 0;
const HTTP2_CANCEL = 8;

/** No browser may run, frame, embed or keep what users have stored. */
const USUAL_HEADERS: ReplyHeaders = {
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

/** The connection of an exchange. */
export interface ExchangeOwner {
  readonly port: ConnectionPort;
  /** Shared by all exchanges of the port. */
  readonly longValues: Map<string, LongValue>;
  readonly remoteAddress: string;
  /** The room for the bodies of HTTP/1.1. */
  readonly room: BodyRoom;
  /** The connection takes no further request. */
  readonly isFinishing: boolean;
  /** An exchange holds more or less memory, or has begun to read its body. */
  changed(): void;
  /** An exchange has written a part of its reply. */
  wrote(): void;
}

export class Exchange {
  readonly connection: ExchangeOwner;
  readonly request: NodeRequest;
  readonly response: NodeResponse;
  readonly timer: CallTimer;
  /** Sent with any reply, also with an error. */
  addedHeaders: ReplyHeaders = {};
  /** Bytes of results that wait to be sent, besides the long values. */
  resultBytes = 0;
  /** The pages that a scan holds for later replies. */
  scanBytes = 0;
  readonly longValues: LongValues;
  /** Memory of the body, expanded if it was compressed. */
  bodyBytes = 0;
  /** Whether the request has counted towards its rate, which it does once. */
  isCounted = false;
  /** Whether the reply continues until the client disconnects. */
  isEndless = false;
  /** Called when the client has gone before the end of the reply. calls/caller.ts sets it for each request. */
  onGone: (reason: EnvelopeError) => void = () => undefined;
  isGone = false;
  #unsentBytes = 0;
  /** Null before the body is asked for, and from the reply on. */
  room: BodyRoom | null = null;
  readonly #bodyWatch: FrameWatch;
  #failBody: ((reason: EnvelopeError) => void) | null = null;
  #write: { readonly sinceMs: number; readonly done: () => void } | null = null;

  constructor(connection: ExchangeOwner, request: NodeRequest, response: NodeResponse) {
    this.connection = connection;
    this.request = request;
    this.response = response;
    this.timer = new CallTimer(connection.port.operations, request.headers);
    this.longValues = new LongValues(connection.longValues, connection.port.memory);
    this.#bodyWatch = new FrameWatch(connection.port.clock);
    const gone = (): void => this.abandon();
    request.on("error", gone);
    response.on("error", gone);
    ("stream" in response ? response.stream : response).on("close", gone);
  }

  get method(): string {
    return this.request.method ?? "";
  }

  get headers(): IncomingHttpHeaders {
    return this.request.headers;
  }

  /** The host and port that the client has dialed. */
  get authority(): string {
    return String(this.headers[":authority"] ?? this.headers.host ?? "");
  }

  get requestBytes(): number {
    return OWN_BYTES + this.request.readableLength + this.bodyBytes + this.scanBytes;
  }

  /** The memory of its reply, besides the long values. */
  get replyBytes(): number {
    return this.resultBytes + this.#unsentBytes;
  }

  /** Whether the reply waits for the socket, and not for further results. */
  get isSending(): boolean {
    return this.#unsentBytes > 0 || this.#write !== null;
  }

  /** Whether a long reply has waited for the client since this time. */
  isStillSince(sinceMs: number): boolean {
    const isLong = this.replyBytes + this.longValues.byteCount > PIECE_BYTES;
    return isLong && this.#write !== null && this.#write.sinceMs <= sinceMs;
  }

  /** Whether a body piles up that is not being read. */
  get isBodyWaiting(): boolean {
    return this.#failBody === null && !this.request.complete && this.request.readableLength > PIECE_BYTES;
  }

  /** Throws 413 if the request announces a longer body. */
  checkLength(bytesMax: number): void {
    if (Number(this.headers["content-length"] ?? 0) > bytesMax) throw tooLarge(bytesMax);
  }

  /**
   * Rejects with 413 as soon as the body is known to be too long, and with 408 if it arrives too slowly. It waits for
   * room, and then counts `factor` times until the reply.
   */
  async body(bytesMax: number, factor = DECODED_FACTOR): Promise<Uint8Array> {
    this.checkLength(bytesMax);
    if (this.isGone) throw GONE;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let bytes: Uint8Array = new Uint8Array(0);
    let length = 0;
    const announcedBytes = Number(this.headers["content-length"] ?? 0);
    const isStream = "stream" in this.response;
    const room = isStream ? this.#streamRoom() : this.connection.room;
    this.room = room;
    const take = (chunk: Buffer): void => {
      const start = length;
      length += chunk.length;
      if (length > bytesMax) return reject(tooLarge(bytesMax));
      if (length > bytes.length)
        bytes = grownBytes(bytes, Math.max(length, Math.min(announcedBytes || bytesMax, length + start)));
      bytes.set(chunk, start);
      this.bodyBytes = bytes.length;
      this.#bodyWatch.progress(chunk.length, 0);
      room.arriving(bytes.length, announcedBytes || length, isStream ? chunk.length : 0);
    };
    this.#failBody = reject;
    this.#bodyWatch.progress(0, 0);
    if (this.headers.expect !== undefined) this.response.writeContinue();
    this.request.on("data", take).once("end", resolve);
    room.arriving(0, announcedBytes, 0);
    this.connection.changed();
    try {
      await promise;
    } finally {
      this.#failBody = null;
      this.request.off("data", take);
    }
    if (!this.isGone) await room.take(factor * length);
    // The body of an HTTP/2 stream also ends when the stream is reset.
    if (this.isGone || this.request.aborted) throw GONE;
    return bytes.subarray(0, length);
  }

  #streamRoom(): BodyRoom {
    const { request } = this;
    return new BodyRoom(this.connection.port, {
      holdInput: (isHeld) => void (isHeld ? request.pause() : request.resume()),
      peek: () => null,
      bufferedBytes: () => request.readableLength,
      idleState: () => "exempt",
    });
  }

  #releaseRoom(): void {
    const { room } = this;
    this.room = null;
    if (room === this.connection.room) room.release();
    else room?.close();
  }

  /** Resolves when the reply has left, or the client has gone. */
  async send({ status, headers, body, trailers }: HttpReply): Promise<void> {
    this.#releaseRoom();
    if (this.isGone) return;
    if (typeof body === "string" || body instanceof Uint8Array) {
      const pieces = this.#piecesOf(body);
      const length = lengthOf(pieces);
      const hasLength = status !== 204 && status !== 304;
      this.#writeHead(status, hasLength ? { "content-length": String(length), ...headers } : headers);
      if (this.method === "HEAD") return this.#end();
      if (length <= PIECE_BYTES && pieces.length === 1) return this.#end(pieces[0]);
      await this.#sendPieces(pieces);
      return this.#end();
    }
    this.#writeHead(status, headers);
    if (this.method === "HEAD") return this.#end();
    for await (const chunk of body) {
      // The client of a stream that begins with silence must learn that it has begun.
      if (chunk === "" && this.isEndless && "flushHeaders" in this.response) this.response.flushHeaders();
      await this.#sendPieces(this.#piecesOf(chunk));
      if (this.isGone) return;
    }
    if (trailers !== null) this.response.addTrailers(trailers());
    return this.#end();
  }

  /** Ends a body or a reply that has made no progress for too long, and a body that continues after its reply. */
  check(nowMs: number): void {
    const { settings, traffic } = this.connection.port;
    const { frameIdleMs, outputIdleMs } = settings;
    if ("stream" in this.response && this.response.stream.state.localClose === 1) return this.cut(HTTP2_NO_ERROR);
    if (this.room?.arrival.isKeptWaiting === true) this.#bodyWatch.progress(FRAME_PROGRESS_BYTES, 0);
    if (this.#failBody !== null && nowMs - this.#bodyWatch.sinceMs >= frameIdleMs) this.#failBody(tooSlow(frameIdleMs));
    if (this.#write === null || outputIdleMs === 0 || nowMs - this.#write.sinceMs < outputIdleMs) return;
    traffic.slowReaderCount += 1;
    this.cut();
  }

  /** Ends the reply in a way that the client cannot take for a complete one. */
  cut(code = HTTP2_CANCEL): void {
    if ("stream" in this.response) this.response.stream.close(code);
    else this.request.socket.destroy();
    this.abandon();
  }

  /** Nothing can be sent any more. */
  abandon(): void {
    if (this.isGone) return;
    this.isGone = true;
    this.#releaseRoom();
    this.#failBody?.(GONE);
    this.#write?.done();
    this.onGone(GONE);
    this.longValues.end();
  }

  /** In HTTP/1.1 only the end of the connection stops a body that is not wanted. */
  #writeHead(status: number, headers: ReplyHeaders): void {
    const isLast = !("stream" in this.response) && (!this.request.complete || this.connection.isFinishing);
    const all = { ...USUAL_HEADERS, ...this.addedHeaders, ...headers, ...(isLast ? { connection: "close" } : {}) };
    (this.response as ServerResponse).writeHead(status, all);
  }

  #piecesOf(chunk: ReplyChunk): Uint8Array[] {
    if (Array.isArray(chunk)) return chunk;
    const isText = typeof chunk === "string";
    const bytes = isText ? plainBytes(Buffer.from(chunk)) : chunk;
    const splices = this.longValues.find(bytes, isText ? ["text", "base64"] : ["raw"]);
    return splices.length === 0 ? [bytes] : spliced(bytes, splices);
  }

  /** Empties the list afterwards. Otherwise a stream's last pieces would stay in memory until the next ones arrive. */
  async #sendPieces(pieces: Uint8Array[]): Promise<void> {
    this.#unsentBytes = lengthOf(pieces) - this.longValues.sendingBytes;
    this.connection.changed();
    for (const bytes of pieces) {
      for (let at = 0; at < bytes.length && !this.isGone; at += PIECE_BYTES) {
        noteAllocated(Math.min(PIECE_BYTES, bytes.length - at));
        await this.#written((output, done) => output.write(bytes.subarray(at, at + PIECE_BYTES), done));
      }
    }
    pieces.length = 0;
    this.#unsentBytes = 0;
    this.longValues.sent();
    this.connection.changed();
  }

  /** A stream of HTTP/2 lives until both sides have ended and its input has been taken. */
  #end(last?: Uint8Array): Promise<void> {
    this.#unsentBytes = last?.length ?? 0;
    this.request.resume();
    return this.#written((output, done) => {
      const ended = "stream" in this.response ? undefined : done;
      if (this.#unsentBytes === 0) output.end(ended);
      else output.end(last, ended);
    });
  }

  /** Head, framing and content of one step share a write to the socket. */
  async #written(write: (output: Writable, done: () => void) => void): Promise<void> {
    if (this.isGone) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#write = { sinceMs: this.connection.port.clock.monotonicMs(), done: resolve };
    const socket = "stream" in this.response ? null : this.request.socket;
    socket?.cork();
    write(this.response, resolve);
    socket?.uncork();
    this.connection.wrote();
    await promise;
    this.#write = null;
  }
}

function tooLarge(bytesMax: number): HttpError {
  return new HttpError(413, "TOO_LARGE", `the body is too large, the limit is ${bytesMax} bytes`);
}

export function tooSlow(waitedMs: number): HttpError {
  const message = `the request was incomplete for ${waitedMs} ms; it was not executed`;
  return new HttpError(408, "DEADLINE_EXCEEDED", message, { retry: "safe" });
}
