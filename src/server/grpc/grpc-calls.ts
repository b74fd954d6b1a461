/**
 * Serves gRPC, gRPC-Web and Connect. The library Connect speaks these protocols; the gate, the body and the reply are
 * those of any other HTTP request. This file is loaded at the first call. Main thread only.
 */
import {
  Code,
  ConnectError,
  createConnectRouter,
  createContextKey,
  createContextValues,
  type HandlerContext,
  type Interceptor,
} from "@connectrpc/connect";
import type { UniversalHandler, UniversalServerRequest } from "@connectrpc/connect/protocol";
import * as proto from "../../../packaging/generated/envelopedb_pb.js";
import { type EnvelopeError, ERRORS } from "../../core/errors.ts";
import { TIMER_MS_MAX } from "../../core/text/units.ts";
import type { Exchange } from "../http/exchange.ts";
import type { Gate } from "../http/calls/gate.ts";
import { HttpError, HttpReply } from "../http/http-reply.ts";
import { CALLER, callerOf, DATABASE_SERVICE, type ModuleMethods } from "./database-service.ts";
import { replyPieces } from "./reply-pieces.ts";
import { GZIP, readMessage } from "./request-message.ts";
import { visibleLines } from "../../core/text/visible-text.ts";

const EXCHANGE = createContextKey<Exchange | null>(null);

export class GrpcCalls {
  readonly #gate: Gate;
  readonly #expected: (cause: unknown) => EnvelopeError;
  readonly #handlers: ReadonlyMap<string, UniversalHandler>;

  /** `expected` logs a defect, and gives the error for its client. */
  constructor(gate: Gate, methods: ModuleMethods, expected: (cause: unknown) => EnvelopeError) {
    this.#gate = gate;
    this.#expected = expected;
    const { handlers } = createConnectRouter({
      acceptCompression: [GZIP],
      // Most clients accept gzip unasked. Compressing replies would cost the node more than it saves.
      compressMinBytes: Number.MAX_SAFE_INTEGER,
      jsonOptions: { ignoreUnknownFields: false },
      requestGate: (context) => this.#admit(context).catch(this.#fail),
      interceptors: [this.#withStatuses],
    }).service(proto.Database, { ...DATABASE_SERVICE, ...methods(callerOf) });
    this.#handlers = new Map(handlers.map((handler) => [handler.requestPath, handler]));
  }

  async reply(exchange: Exchange, path: string): Promise<HttpReply> {
    const handler = this.#handlers.get(path);
    if (handler === undefined) throw new HttpError(404, "INVALID_ARGUMENT", "no such method; see /v1/envelopedb.proto");
    if (exchange.method !== "POST")
      throw new HttpError(405, "INVALID_ARGUMENT", "a call is a POST", { headers: { allow: "POST" } });
    if (!handler.supportedContentType(exchange.headers["content-type"] ?? null)) {
      throw new HttpError(
        415,
        "INVALID_ARGUMENT",
        "the content type is not one of gRPC, gRPC-Web or Connect for this method",
      );
    }
    if (!URL.canParse(`http://${exchange.authority}`))
      throw new HttpError(400, "INVALID_ARGUMENT", "the host is invalid");
    const request = requestOf(exchange, path);
    const { status, header, body, trailer } = await handler({ ...request, body: this.#body(exchange, handler) });
    const trailers = trailer === undefined ? undefined : () => Object.fromEntries(trailer);
    // Connect has measured the message with its stand-ins.
    if (exchange.longValues.byteCount > 0) header?.delete("content-length");
    const chunks = body && withLongValues(body, header?.get("content-type") ?? "", exchange);
    return new HttpReply(status, Object.fromEntries(header ?? []), chunks, trailers);
  }

  async #admit({ values, method, timeoutMs }: HandlerContext): Promise<void> {
    const caller = await this.#gate.admit(values.get(EXCHANGE)!, {
      name: `grpc ${method.name}`,
      access: "login",
      isApi: true,
    });
    const leftMs = timeoutMs();
    if (leftMs !== undefined && leftMs <= TIMER_MS_MAX) caller.setDeadline(leftMs);
    values.set(CALLER, caller);
  }

  async *#body(exchange: Exchange, { method }: UniversalHandler): AsyncGenerator<Uint8Array> {
    yield await readMessage(exchange, method.input).catch(this.#fail);
  }

  readonly #withStatuses: Interceptor = (next) => async (request) => {
    const response = await next(request).catch(this.#fail);
    return response.stream ? { ...response, message: this.#streamWithStatus(response.message) } : response;
  };

  async *#streamWithStatus<Message>(messages: AsyncIterable<Message>): AsyncGenerator<Message> {
    try {
      yield* messages;
    } catch (cause) {
      this.#fail(cause);
    }
  }

  readonly #fail = (cause: unknown): never => {
    throw cause instanceof ConnectError ? cause : grpcError(this.#expected(cause));
  };
}

/** Connect's own adapter for Node is not used, because a strict installation on Node 20 refuses its package. */
function requestOf(exchange: Exchange, path: string): Omit<UniversalServerRequest, "body"> {
  const { request, response, headers, authority } = exchange;
  const header = new Headers();
  for (const [name, value] of Object.entries(headers)) {
    // The length and the encoding describe the body before `readMessage`.
    if (!/^(:|content-(length|encoding)$)/.test(name)) header.append(name, String(value));
  }
  const closed = new AbortController();
  ("stream" in response ? response.stream : response).once("close", () => closed.abort());
  const contextValues = createContextValues().set(EXCHANGE, exchange);
  const url = `http://${authority}${path}`;
  return { httpVersion: request.httpVersion, method: "POST", url, header, signal: closed.signal, contextValues };
}

async function* withLongValues(
  body: AsyncIterable<Uint8Array>,
  contentType: string,
  { longValues }: Exchange,
): AsyncGenerator<Uint8Array[]> {
  for await (const chunk of body) yield replyPieces(chunk, contentType, longValues);
}

/** Clients refuse trailers beyond 8 KiB, and a message may quote the request. */
const MESSAGE_LENGTH_MAX = 400;

/** Errors as gRPC statuses. A status stands for several of our codes, so the exact code goes with it. */
function grpcError({ code, message: whole, retry }: EnvelopeError): ConnectError {
  const message = visibleLines(whole).slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
  const detail = { desc: proto.ErrorSchema, value: { code, message, retry } };
  return new ConnectError(message, Code[ERRORS[code].grpc], { "envelope-code": code, "envelope-retry": retry }, [
    detail,
  ]);
}
