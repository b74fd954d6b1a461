/** Takes a request to its route or to gRPC, and the result or error back to the client. Main thread only. */
import { EnvelopeError } from "../core/errors.ts";
import type { GrpcCalls } from "./grpc/grpc-calls.ts";
import type { Exchange } from "./http/exchange.ts";
import type { Gate } from "./http/calls/gate.ts";
import { errorResponse, HttpError, HttpReply, jsonReply } from "./http/http-reply.ts";
import type { HttpNode } from "./http/http-node.ts";
import { refuseUnknownTags } from "./http/preconditions.ts";
import { bodyBytesMax, bodyOf, queryOf } from "./http/request-input.ts";
import { parseTarget, type RequestTarget, RouteTable } from "./http/route-table.ts";
import { isApiPath, type Route } from "./http/route.ts";
import { allRoutes } from "./routes.ts";
import { reconnectionReply } from "./http/routes/changes.ts";
import { PREFLIGHT } from "./http/login/site-rules.ts";
import type { ModuleMethods } from "./grpc/database-service.ts";
import type { ClientPort } from "./client-port.ts";
import type { ModuleMetrics } from "./monitor/metrics.ts";

const GRPC_PATH_START = "/envelopedb.v1.";

/** What modules add to the HTTP port. */
export interface HttpModules {
  readonly routes: readonly Route[];
  readonly methods: ModuleMethods;
  metrics(port: ClientPort): readonly ModuleMetrics[];
}

export class Dispatch {
  readonly #node: HttpNode;
  readonly #gate: Gate;
  readonly #routes: RouteTable;
  readonly #methods: ModuleMethods;
  readonly #metrics: readonly ModuleMetrics[];
  #grpc: Promise<GrpcCalls> | null = null;

  constructor(node: HttpNode, gate: Gate, { routes, methods, metrics }: HttpModules) {
    this.#routes = new RouteTable(allRoutes(routes));
    this.#methods = methods;
    this.#metrics = metrics(node.port);
    this.#node = node;
    this.#gate = gate;
  }

  /** Never rejects. */
  async answer(exchange: Exchange): Promise<void> {
    try {
      await exchange.send(await this.#replyTo(exchange).catch((cause) => this.#errorReply(exchange, cause)));
    } catch (cause) {
      if (!exchange.isGone) this.#expected(cause);
      exchange.cut();
    } finally {
      this.#gate.release(exchange);
      exchange.longValues.end();
    }
  }

  async #replyTo(exchange: Exchange): Promise<HttpReply> {
    checkHead(exchange);
    const target = parseTarget(exchange.request.url ?? "");
    if (exchange.method === "OPTIONS" && exchange.headers["access-control-request-method"] !== undefined) {
      this.#gate.checkSite(exchange, { name: "http OPTIONS", access: "public", isApi: true });
      return PREFLIGHT;
    }
    if (!target.path.startsWith(GRPC_PATH_START)) return this.#runRoute(exchange, target);
    this.#grpc ??= this.#loadGrpc();
    return (await this.#grpc).reply(exchange, target.path);
  }

  async #loadGrpc(): Promise<GrpcCalls> {
    const code = await import("./grpc/grpc-calls.ts");
    return new code.GrpcCalls(this.#gate, this.#methods, (cause) => this.#expected(cause));
  }

  async #runRoute(exchange: Exchange, target: RequestTarget): Promise<HttpReply> {
    const { method, headers } = exchange;
    const node = this.#node;
    exchange.checkLength(bodyBytesMax(node.port.settings));
    const { route, params } = this.#routes.find(method, target);
    const purpose = {
      name: `http ${method} ${route.path}`,
      access: route.access,
      isApi: isApiPath(route.path),
      namesBuckets: route.path === "/metrics",
    };
    const caller = await this.#gate.admit(exchange, purpose);
    const query = queryOf(route, target.query);
    const body = await bodyOf(route, exchange);
    // The rights may have changed while the body arrived.
    this.#gate.checkAccess(exchange, caller, purpose);
    refuseUnknownTags(route, headers);
    caller.setDeadline(query.timeoutMs);
    const { sessions } = this.#gate;
    const metrics = this.#metrics;
    const result = await route.handle({ params, query, body, method, headers, caller, node, sessions, metrics });
    if (result instanceof HttpReply) return result;
    return result === undefined || result === null
      ? new HttpReply(route.status ?? 204)
      : jsonReply(route.status ?? 200, result);
  }

  #errorReply(exchange: Exchange, cause: unknown): HttpReply {
    const error = this.#expected(cause);
    exchange.timer.failed(error.code);
    return reconnectionReply(exchange, error) ?? errorResponse(error);
  }

  /** A defect of a route fails its request only. */
  #expected(cause: unknown): EnvelopeError {
    if (cause instanceof EnvelopeError) return cause;
    this.#node.port.log.error("an HTTP request failed", {
      why: cause instanceof Error ? (cause.stack ?? "") : String(cause),
    });
    return new HttpError(500, "IO", "the request failed within the node; its log has the reason", { retry: "unknown" });
  }
}

/** The rules of RFC 9112 that the parser leaves to its user. */
function checkHead({ request, headers }: Exchange): void {
  if (headers.expect !== undefined && headers.expect.toLowerCase() !== "100-continue") {
    throw new HttpError(417, "INVALID_ARGUMENT", "the only known expectation is 100-continue");
  }
  if (request.httpVersion !== "1.1") return;
  const hosts = request.rawHeaders.filter((name, i) => i % 2 === 0 && name.toLowerCase() === "host");
  if (hosts.length === 1 && (headers["transfer-encoding"] ?? "chunked").toLowerCase() === "chunked") return;
  const message = "a request has one header Host, and no Transfer-Encoding but chunked";
  throw new HttpError(400, "PROTOCOL", message, { headers: { connection: "close" } });
}
