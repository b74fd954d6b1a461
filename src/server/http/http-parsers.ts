/**
 * The runtime's servers of HTTP/1.1 and HTTP/2, used as parsers: they get streams and never listen. Bun's own server
 * cannot be used, because it sends no trailers, which gRPC needs. Main thread only.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { ServerHttp2Session } from "node:http2";
import type { Duplex } from "node:stream";
import type { NodeRequest, NodeResponse } from "./exchange.ts";
import { HttpError } from "./http-reply.ts";

/** Longer than the minute for which load balancers keep an idle connection. */
export const IDLE_MS_MAX = 75_000;
const HEAD_BYTES_MAX = 32 * 1024;
const STREAMS_MAX = 1_024;

export interface ParserEvents {
  onRequest(request: NodeRequest, response: NodeResponse): void;
  /** The framing of HTTP/1.1 is lost. */
  onMalformed(error: HttpError): void;
}

export class HttpParsers {
  readonly #http1: Server = createServer({ maxHeaderSize: HEAD_BYTES_MAX, keepAliveTimeout: IDLE_MS_MAX });
  readonly #events = new WeakMap<Duplex, ParserEvents>();

  constructor() {
    Object.assign(this.#http1, { httpAllowHalfOpen: true });
    const pass = (request: IncomingMessage, response: ServerResponse): void => {
      const events = this.#events.get(request.socket);
      events?.onRequest(request, response);
    };
    this.#http1.on("request", pass).on("checkContinue", pass).on("checkExpectation", pass);
    this.#http1.on("clientError", (cause, stream) => this.#events.get(stream)?.onMalformed(malformed(cause)));
  }

  http1(stream: Duplex, events: ParserEvents): void {
    this.#events.set(stream, events);
    this.#http1.emit("connection", stream);
  }

  /** The module is loaded here, because that takes time and many nodes never need it. */
  http2(stream: Duplex, events: ParserEvents): ServerHttp2Session {
    const { performServerHandshake, Http2ServerRequest, Http2ServerResponse } = process.getBuiltinModule("node:http2");
    const settings = { maxConcurrentStreams: STREAMS_MAX, maxHeaderListSize: HEAD_BYTES_MAX };
    // In MiB. Enough for a piece of a reply on every stream; client-memory.ts limits the total.
    const session = performServerHandshake(stream, { settings, maxSessionMemory: 128 });
    session.on("error", () => stream.end());
    session.on("stream", (one, headers) => {
      events.onRequest(new Http2ServerRequest(one, headers, {}, []), new Http2ServerResponse(one));
    });
    return session;
  }
}

function malformed({ code, message }: NodeJS.ErrnoException): HttpError {
  return code === "HPE_HEADER_OVERFLOW"
    ? new HttpError(431, "TOO_LARGE", `path and headers are too large, the limit is ${HEAD_BYTES_MAX} bytes`)
    : new HttpError(400, "PROTOCOL", `the request is not valid HTTP: ${message}`);
}
