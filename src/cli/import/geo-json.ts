/** A FeatureCollection of GeoJSON (RFC 7946) is one object, whose records are the elements of its array `features`. */
import { BACKSLASH, CLOSE_BRACE, CLOSE_BRACKET, OPEN_BRACE, OPEN_BRACKET, QUOTE } from "../../core/bytes/json-text.ts";
import { JSON_TOKEN } from "../../core/text/shown-bytes.ts";
import type { KeyTemplate } from "./record-key.ts";

const FEATURES = "features";
const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;

/** Whether the input begins as a collection that lacks a field of the key, so that only its features can have one. */
export function hasKeyedFeatures(head: string, { paths }: KeyTemplate): boolean {
  const { members, isWhole } = firstMembers(head);
  const isCollection = members.get("type") === '"FeatureCollection"';
  // A long collection whose members are sorted shows only the type of its first feature.
  const isSorted = !isWhole && !members.has("type") && /"type"\s*:\s*"Feature"/.test(head);
  const hasField = ({ text, steps }: KeyTemplate["paths"][number]): boolean =>
    members.has(text) || members.has(String(steps[0]));
  return members.get(FEATURES) === "[" && (isCollection || isSorted) && !paths.every(hasField);
}

/** The names in the first object, each with the first token of its value. */
function firstMembers(head: string): { members: Map<string, string>; isWhole: boolean } {
  const tokens: readonly string[] = head.match(JSON_TOKEN) ?? [];
  const members = new Map<string, string>();
  let depth = 0;
  for (const [i, token] of tokens.entries()) {
    if (token === "{" || token === "[") depth += 1;
    else if (token === "}" || token === "]") depth -= 1;
    else if (token === ":" && depth === 1) members.set(tokens[i - 1]!.slice(1, -1), tokens[i + 1] ?? "");
    if (depth === 0) break;
  }
  return { members, isWhole: depth === 0 };
}

/** Replaces everything around the arrays of features by blanks. Line ends stay, so that lines keep their numbers. */
export async function* featuresOf(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
  let depth = 0;
  let isQuoted = false;
  let isEscaped = false;
  let isKept = false;
  /** The beginning of the last string directly in the collection. */
  let name = "";
  const keeps = (byte: number): boolean => {
    if (isQuoted) {
      isQuoted = isEscaped || byte !== QUOTE;
      isEscaped = !isEscaped && byte === BACKSLASH;
      if (isQuoted && depth === 1 && name.length <= FEATURES.length) name += String.fromCharCode(byte);
    } else if (byte === QUOTE) {
      isQuoted = true;
      name = "";
    } else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) {
      if (++depth === 2) isKept = byte === OPEN_BRACKET && name === FEATURES;
    } else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) return depth-- > 1 && isKept;
    return depth > 1 && isKept;
  };
  for await (const chunk of chunks)
    yield chunk.map((byte) => (keeps(byte) || byte === LF || byte === CR ? byte : SPACE));
}
