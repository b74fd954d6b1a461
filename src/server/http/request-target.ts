/**
 * Path and query of a request. The path is split before it is decoded and is never normalised, so an encoded slash stays within
 * its segment. Dot segments are refused, because a proxy in front of the node may read them differently.
 */
import { isUtf8 } from "node:buffer";
import { badRequest } from "./http-error.ts";

export interface RequestTarget {
  /** As it was sent. */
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
export function decodedBytes(encoded: string): Buffer {
  if (/%(?![0-9a-f]{2})/i.test(encoded)) throw badRequest("a % in the URL is not followed by two hexadecimal digits");
  const decoded = encoded.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  return Buffer.from(decoded, "latin1");
}

export function decodedText(encoded: string): string {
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
