/** The definition of a route. Its schemas validate requests, type its handler and make the OpenAPI document. */
import type { IncomingHttpHeaders } from "node:http";
import { z } from "zod";
import type { Caller } from "./calls/caller.ts";
import type { CookieSessions } from "./login/cookie-sessions.ts";
import type { RouteAccess } from "./calls/gate.ts";
import type { HttpNode } from "./http-node.ts";
import type { HttpReply } from "./http-reply.ts";
import type { ModuleMetrics } from "../monitor/metrics.ts";

/** As `body` of a route: the body is a value, whatever its content type. */
export const RAW_BODY = z.custom<Uint8Array>();

type ParamNames<Path> = Path extends `${string}{${infer Name}}${infer Rest}`
  ? (Name extends `${infer Bare}*` ? Bare : Name) | ParamNames<Rest>
  : never;

/** `{key}` may be any bytes; other parameters are text. */
type Params<Path> = { readonly [Name in ParamNames<Path>]: Name extends "key" ? Uint8Array : string };

export interface RouteRequest<PathParams = unknown, Query = unknown, Body = unknown> {
  readonly params: PathParams;
  readonly query: Query;
  readonly body: Body;
  readonly method: string;
  readonly headers: IncomingHttpHeaders;
  readonly caller: Caller;
  readonly node: HttpNode;
  readonly sessions: CookieSessions;
  readonly metrics: readonly ModuleMetrics[];
}

/** A GET route answers HEAD too. */
type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

interface RouteFacts {
  readonly summary: string;
  readonly access: RouteAccess;
  /** JSON, or RAW_BODY. */
  readonly body?: z.ZodType;
  /** Whether the JSON body contains values, and may be as large as one. */
  readonly carriesValues?: boolean;
  /** The fields of the JSON body whose numbers keep their digits (core/text/exact-json.ts). */
  readonly exactFields?: readonly string[];
  /** The JSON of the reply, or of each item of a stream. */
  readonly reply?: z.ZodType;
  /** The content type, if it is not JSON. */
  readonly replyType?: string;
  /** The status of success. Default: 200, or 204 without a reply. */
  readonly status?: number;
  /**
   * For the OpenAPI document: headers of request and reply, and other statuses that are no errors, with their meanings.
   */
  readonly requestHeaders?: Readonly<Record<string, string>>;
  readonly replyHeaders?: Readonly<Record<string, string>>;
  readonly otherStatuses?: Readonly<Record<number, string>>;
  /** Left out of the OpenAPI document. */
  readonly isHidden?: boolean;
}

export interface Route extends RouteFacts {
  readonly id: string;
  readonly method: Method;
  readonly path: string;
  readonly query: z.ZodObject;
  handle(request: RouteRequest): unknown;
}

interface RouteDefinition<Line, Query extends z.ZodRawShape, Body extends z.ZodType, Reply extends z.ZodType>
  extends RouteFacts {
  /** Numbers and booleans are converted from their text. */
  readonly query?: Query;
  readonly body?: Body;
  readonly reply?: Reply;
  /** Anything but an HttpReply is sent as JSON. */
  handle(
    request: RouteRequest<Params<Line>, z.output<z.ZodObject<Query>>, z.output<Body>>,
  ): z.input<Reply> | HttpReply | Promise<z.input<Reply> | HttpReply>;
}

/**
 * `id` names the operation in generated clients. `line` is the method and the path, in which `{name}` takes a segment
 * and `{name*}` the rest of the path.
 */
export function route<
  Line extends `${Method} /${string}`,
  Query extends z.ZodRawShape,
  Body extends z.ZodType,
  Reply extends z.ZodType,
>(id: string, line: Line, definition: RouteDefinition<Line, Query, Body, Reply>): Route {
  const [method, path] = line.split(" ") as [Method, string];
  const shape = definition.query ?? {};
  return { ...definition, id, method, path, query: isApiPath(path) ? z.strictObject(shape) : z.object(shape) };
}

export function isApiPath(path: string): boolean {
  return path.startsWith("/v1/");
}
