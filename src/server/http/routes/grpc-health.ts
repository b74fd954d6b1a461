/**
 * The standard health service of gRPC, grpc.health.v1.Health, which reports the readiness of the node. Its messages
 * have one field each, so they are written here, and a probe does not load the library of the other gRPC calls.
 *
 *   body of a call      u8 1 if compressed | u32 length, big-endian | message
 *   HealthCheckRequest  0x0a | length | name of the service; empty for the whole server
 *   HealthCheckResponse 0x08 | status
 */
import { byteString } from "../../../core/bytes/bytes.ts";
import type { Caller } from "../calls/caller.ts";
import { HttpError, HttpReply, type ReplyBody } from "../http-reply.ts";
import type { HttpNode } from "../http-node.ts";
import { RAW_BODY, type Route, route } from "../route.ts";
import { isReady } from "./health.ts";

const Serving = { yes: 1, no: 2, unknownService: 3 } as const;
const GrpcStatus = { ok: 0, notFound: 5, unimplemented: 12, internal: 13, unavailable: 14 } as const;
const ENVELOPE_BYTES = 5;
const WATCH_MS = 200;
const SERVICE = "envelopedb.v1.Database";
/** The requests about the whole server, and about its one service. */
const KNOWN_REQUESTS = ["", "\n\0", `\n${String.fromCharCode(SERVICE.length)}${SERVICE}`];

export const GRPC_HEALTH_ROUTES: readonly Route[] = [
  method("Check", (isKnown, node) =>
    isKnown
      ? grpcReply(GrpcStatus.ok, once(statusOf(node)))
      : grpcReply(GrpcStatus.notFound, once(null), "unknown service"),
  ),
  method("Watch", (isKnown, node, caller) =>
    grpcReply(GrpcStatus.unavailable, changes(isKnown, node, caller), "this node is stopping"),
  ),
];

function method(name: string, answer: (isKnown: boolean, node: HttpNode, caller: Caller) => HttpReply): Route {
  return route(`grpcHealth${name}`, `POST /grpc.health.v1.Health/${name}`, {
    summary: "The readiness of the node, for gRPC",
    access: "public",
    body: RAW_BODY,
    isHidden: true,
    handle: ({ body, headers, node, caller }) => {
      if (!/^application\/grpc(?:\+proto)?\s*(?:;|$)/i.test(headers["content-type"] ?? ""))
        throw new HttpError(415, "INVALID_ARGUMENT", "this service takes gRPC only; other clients use /health/ready");
      const length = body.length < ENVELOPE_BYTES ? null : new DataView(body.buffer, body.byteOffset).getUint32(1);
      if (length !== body.length - ENVELOPE_BYTES)
        return grpcReply(GrpcStatus.internal, once(null), "the body of a call is exactly one message");
      if (body[0] !== 0) return grpcReply(GrpcStatus.unimplemented, once(null), "send the request without compression");
      return answer(KNOWN_REQUESTS.includes(byteString(body, ENVELOPE_BYTES)), node, caller);
    },
  });
}

function statusOf(node: HttpNode): number {
  return isReady(node) ? Serving.yes : Serving.no;
}

function response(status: number): Uint8Array {
  return Uint8Array.of(0, 0, 0, 0, 2, 0x08, status);
}

async function* once(status: number | null): AsyncGenerator<Uint8Array> {
  if (status !== null) yield response(status);
}

async function* changes(isKnown: boolean, node: HttpNode, caller: Caller): AsyncGenerator<Uint8Array> {
  caller.exchange.isEndless = true;
  let told = 0;
  while (!caller.isEnding) {
    const status = isKnown ? statusOf(node) : Serving.unknownService;
    if (status !== told) yield response(status);
    told = status;
    await new Promise<void>((resolve) => node.port.clock.after(WATCH_MS, resolve));
  }
  if (told === Serving.yes) yield response(Serving.no);
}

/** The status follows the messages, in the trailers. */
function grpcReply(status: number, messages: ReplyBody, why = ""): HttpReply {
  const trailers = { "grpc-status": String(status), ...(why === "" ? {} : { "grpc-message": why }) };
  return new HttpReply(200, { "content-type": "application/grpc" }, messages, () => trailers);
}
