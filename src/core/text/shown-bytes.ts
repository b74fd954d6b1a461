/**
 * Keys and values as text that is safe to show in a terminal or a page. A shown key can be typed again: it has the
 * escapes of visible-text.ts, and `\xff` for bytes that are not UTF-8. Any thread, and the console.
 */
import { isJson } from "./exact-json.ts";
import { shownTuple } from "./tuple-format.ts";
import { visibleJson, visibleText } from "./visible-text.ts";

const SHOWN_BYTES_MAX = 64 * 1024;
/** Deeply nested JSON grows many times by its indentation, and is shown as plain text. */
const INDENTED_LENGTH_MAX = 4 * SHOWN_BYTES_MAX;
const INDENT_LEVELS_MAX = 20;
const DUMP_LINE_BYTES = 16;
const QUOTED_LENGTH_MAX = 100;
const STRICT = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const LENIENT = new TextDecoder("utf-8", { ignoreBOM: true });
const ESCAPE = /(\\\\|\\x[0-9a-f]{2}|\\u\{(?:10|[0-9a-f])?[0-9a-f]{1,4}\})/;

/** Splits valid JSON into strings, empty containers, punctuation and other values. */
export const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;

/** Null if the bytes are not UTF-8. */
export function textIn(bytes: Uint8Array): string | null {
  try {
    return STRICT.decode(bytes);
  } catch (cause) {
    if (cause instanceof TypeError) return null;
    throw cause;
  }
}

const hex = (byte: number): string => byte.toString(16).padStart(2, "0");
const isPrintable = (byte: number): boolean => byte >= 0x20 && byte < 0x7f;

export function showKey(key: Uint8Array): string {
  const text = textIn(key);
  if (text !== null) return visibleText(text);
  return Array.from(key, (byte) =>
    isPrintable(byte) ? visibleText(String.fromCharCode(byte)) : `\\x${hex(byte)}`,
  ).join("");
}

/** A key for people to read: a tuple as `["acme", 1]`, and any other as `showKey` writes it. */
export function keyLabel(key: Uint8Array): string {
  return shownTuple(key) ?? showKey(key);
}

/** Formats a key for an error message: a long one is cut, and one that is no tuple is quoted. */
export function quotedKey(key: Uint8Array): string {
  const cut = (whole: string) => (whole.length > QUOTED_LENGTH_MAX ? `${whole.slice(0, QUOTED_LENGTH_MAX)}…` : whole);
  const tuple = shownTuple(key);
  return tuple === null ? JSON.stringify(cut(LENIENT.decode(key))) : cut(tuple);
}

/** The inverse of `showKey`. A backslash that begins no escape stands for itself. */
export function typedKey(typed: string): Uint8Array {
  const encoder = new TextEncoder();
  const bytes = typed.split(ESCAPE).flatMap((part, i) => {
    if (i % 2 === 0) return [...encoder.encode(part)];
    if (part[1] === "x") return Number.parseInt(part.slice(2), 16);
    return [...encoder.encode(part[1] === "u" ? String.fromCodePoint(Number.parseInt(part.slice(3), 16)) : "\\")];
  });
  return Uint8Array.from(bytes);
}

/** Changes only the white space of valid JSON, so numbers keep their digits and fields their order. */
export function indentJson(json: string): string {
  let depth = 0;
  const lineAt = (level: number): string => `\n${"  ".repeat(Math.min(level, INDENT_LEVELS_MAX))}`;
  return Array.from(json.matchAll(JSON_TOKEN), ([token]) => {
    if (token === "{" || token === "[") return token + lineAt(++depth);
    if (token === "}" || token === "]") return lineAt(--depth) + token;
    if (token === ",") return token + lineAt(depth);
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  }).join("");
}

export interface ShownValue {
  readonly format: "JSON" | "text" | "binary";
  /** Its only control character is the line feed. */
  readonly text: string;
  /** Whether this is only the beginning of the value. */
  readonly isCut: boolean;
}

export function showValue(value: Uint8Array): ShownValue {
  const text = textIn(value);
  const isCut = (text ?? value).length > SHOWN_BYTES_MAX;
  if (text === null) return { format: "binary", text: hexDump(value.subarray(0, SHOWN_BYTES_MAX)), isCut };
  const json = !isCut && isJson(text) ? indentJson(text) : null;
  if (json !== null && json.length <= INDENTED_LENGTH_MAX) return { format: "JSON", text: visibleJson(json), isCut };
  return { format: "text", text: text.slice(0, SHOWN_BYTES_MAX).split("\n").map(visibleText).join("\n"), isCut };
}

function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let offset = 0; offset < bytes.length; offset += DUMP_LINE_BYTES) {
    const line = [...bytes.subarray(offset, offset + DUMP_LINE_BYTES)];
    const letters = line.map((byte) => (isPrintable(byte) ? String.fromCharCode(byte) : ".")).join("");
    const digits = line.map(hex).join(" ");
    lines.push(`${offset.toString(16).padStart(4, "0")}  ${digits.padEnd(3 * DUMP_LINE_BYTES)} ${letters}`);
  }
  return lines.join("\n");
}
