/**
 * Tells whether a unique index has an entry for a value. It follows a path as indexing/json-document.ts does, which a
 * client does not contain. A property test compares the two.
 */
import { equalBytes, text } from "../../core/bytes/bytes.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";
import { type PathStep, parsePath } from "../../core/text/json-path.ts";
import type { IndexInfo } from "./find-types.ts";

export function isIn({ prefixes, fields }: IndexInfo, key: Uint8Array, value: Uint8Array): boolean {
  if (!prefixes.some((prefix) => equalBytes(prefix, key.subarray(0, prefix.length)))) return false;
  const document = parseIfJson(text(value));
  return fields.every(({ path, type }) => hasValue(document, parsePath(path) ?? [], type));
}

/** A name enters every element of an array, and so does the end of the path. */
function hasValue(value: unknown, path: readonly PathStep[], type: string): boolean {
  const [step, ...rest] = path;
  if (step === undefined) return [value].flat().some((one) => typeof one === type);
  if (Array.isArray(value) && typeof step === "string") return value.some((one) => hasValue(one, path, type));
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, step)) return false;
  return hasValue((value as Record<PathStep, unknown>)[step], rest, type);
}
