/**
 * Finds the route and the parameters of a request. The path is split before it is decoded and is never normalised, so
 * an encoded slash stays within its segment. Dot segments are refused, because a proxy in front of the node may read
 * them differently.
 */
import { badRequest, HttpError } from "./http-reply.ts";
import type { Route } from "./route.ts";
import { isUtf8 } from "node:buffer";

export interface RequestTarget {
  /** The path as it was sent. */
  readonly path: string;
  readonly segments: readonly string[];
  readonly query: string;
}

export function parseTarget(target: string): RequestTarget {
  const [, path, query = ""] = /^(?:https?:\/\/[^/?#]*)?(\/[^?#]*)(?:\?([^#]*))?$/i.exec(target) ?? [];
  if (path === undefined) throw badRequest("the target of the request is not a path");
  const segments = path.split("/").slice(1);
  if (path.includes("\\") || segments.some((segment) => /^(?:\.|%2e){1,2}$/i.test(segment))) {
    throw badRequest(
      "a path must not contain backslashes or the segments . and ..; such keys take keyEncoding=base64url",
    );
  }
  return { path, segments, query };
}

/** The parser passes each byte of the target as one character. */
function decodedBytes(encoded: string): Buffer {
  if (/%(?![0-9a-f]{2})/i.test(encoded)) throw badRequest("a % in the URL is not followed by two hexadecimal digits");
  const decoded = encoded.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  return Buffer.from(decoded, "latin1");
}

function decodedText(encoded: string): string {
  const bytes = decodedBytes(encoded);
  if (!isUtf8(bytes)) throw badRequest("a part of the URL is not UTF-8; such keys take keyEncoding=base64url");
  return bytes.toString();
}

export function queryPairs(query: string): ReadonlyMap<string, string> {
  const pairs = new Map<string, string>();
  for (const pair of query.replaceAll("+", " ").split("&")) {
    if (pair === "") continue;
    const [name = "", ...value] = pair.split("=").map(decodedText);
    if (pairs.has(name)) throw badRequest(`the parameter ${JSON.stringify(name)} is given twice`);
    pairs.set(name, value.join("="));
  }
  return pairs;
}

const SHOWN_PATH_LENGTH_MAX = 200;

export class RouteTable {
  readonly #rows: readonly { readonly route: Route; readonly parts: readonly string[] }[];

  constructor(routes: readonly Route[]) {
    this.#rows = routes.map((route) => ({ route, parts: route.path.split("/").slice(1) }));
  }

  /** Throws 404 or 405. */
  find(method: string, { path, segments }: RequestTarget): { route: Route; params: Record<string, unknown> } {
    const rows = this.#rows.filter(({ parts }) => matches(parts, segments));
    const found = rows.find(({ route }) => route.method === (method === "HEAD" ? "GET" : method));
    if (found !== undefined) return { route: found.route, params: paramsOf(found.parts, segments) };
    if (rows.length === 0) {
      const advice = "/v1/openapi.json lists the routes, and a slash within a key is written %2F";
      throw new HttpError(404, "INVALID_ARGUMENT", `nothing at ${path.slice(0, SHOWN_PATH_LENGTH_MAX)}; ${advice}`);
    }
    const allow = rows.map(({ route }) => (route.method === "GET" ? "GET, HEAD" : route.method)).join(", ");
    throw new HttpError(405, "INVALID_ARGUMENT", `this path takes ${allow}`, { headers: { allow } });
  }
}

/** An empty segment is no parameter, and a final slash is not ignored: a missing key must never address its bucket. */
function matches(parts: readonly string[], segments: readonly string[]): boolean {
  if (parts.length > segments.length) return false;
  for (const [i, part] of parts.entries()) {
    if (part.endsWith("*}")) return true;
    if (part.startsWith("{") ? segments[i] === "" : segments[i] !== part) return false;
  }
  return parts.length === segments.length;
}

function paramsOf(parts: readonly string[], segments: readonly string[]): Record<string, unknown> {
  const params: Record<string, unknown> = {};
  for (const [i, part] of parts.entries()) {
    if (part.endsWith("*}")) params[part.slice(1, -2)] = restOf(segments.slice(i));
    else if (part === "{key}") params["key"] = new Uint8Array(decodedBytes(segments[i]!));
    else if (part.startsWith("{")) params[part.slice(1, -1)] = decodedText(segments[i]!);
  }
  return params;
}

function restOf(segments: readonly string[]): string {
  const names = segments.map(decodedText);
  if (names.some((name) => /[/\\]/.test(name))) throw badRequest("this path must not contain encoded slashes");
  return names.join("/");
}
