/**
 * The rows of an export. Both forms hold any bytes exactly, and contain no character that a terminal or spreadsheet
 * acts on.
 *
 *   JSON lines   {"key":"a","value":"1","expiresAtMs":1893456000000}
 *                Bytes that are not text are in keyBase64 and valueBase64.
 *   CSV          key,value,expiresAt,encoding
 *                "a","1",2030-01-01T00:00:00.000Z,text
 *
 * The encoding of a CSV row is `text` (cells are literal), `escaped` (key-entry.ts) or `base64` (the value; the key is
 * escaped). In the last two, an apostrophe at the start of a cell is not data: it keeps a spreadsheet from seeing a
 * formula.
 *
 * A row of a collection has the fields of collection-json.ts in place of the value. In CSV they are one JSON object in
 * the value's cell, and the encoding is `collection`.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";
import { escapeInvisible, visibleJson } from "../../core/text/visible-text.ts";
import type { RdbPart } from "../../record/rdb/value-format.ts";
import { pieceJson, pieceOfJson, TEXT_BYTES_MAX } from "./collection-json.ts";
import { entryOfPiece } from "./collection-parts.ts";
import { escapeBytes, type KeyEntry, type Piece, unescapeBytes } from "./key-entry.ts";
import { textIn } from "../../core/text/shown-bytes.ts";

export const CSV_HEADER = "key,value,expiresAt,encoding\r\n";

const DATE_MS_MAX = 253_402_300_799_999;
const FIELDS = ["key", "keyBase64", "value", "valueBase64", "expiresAtMs", "expiresAt", "encoding"];
const FIELD_OF = new Map(FIELDS.map((name) => [name.toLowerCase(), name]));
const NOT_ASCII = /[^ -~]/;
const FORMULA = /^(?!-\d+(\.\d+)?$) *[=+\-@＝＋－＠]/;
/** Where semicolons separate cells, a spreadsheet sees a formula after one. */
const INNER_FORMULA = /;(?=[ "]*[=+\-@])/g;
const ISO_TIME = /^\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d:?\d\d)$/;

type Fields = Readonly<Record<string, unknown>>;

export function jsonRow({ key, value, expiryMs }: KeyEntry): string {
  const expiry = expiryMs === 0 ? "" : `,"expiresAtMs":${expiryMs}`;
  return `{${jsonField("key", key)},${jsonField("value", value)}${expiry}}\n`;
}

export function jsonPieceRow(key: Uint8Array, expiryMs: number, piece: Piece<RdbPart>): string {
  const expiry = expiryMs === 0 ? "" : `,"expiresAtMs":${expiryMs}`;
  return `{${jsonField("key", key)},${visibleJson(pieceJson(piece)).slice(1, -1)}${expiry}}\n`;
}

export function csvPieceRow(key: Uint8Array, expiryMs: number, piece: Piece<RdbPart>): string {
  const cell = visibleJson(pieceJson(piece)).replace(INNER_FORMULA, "\\u003b");
  return `${guarded(escapeBytes(key))},${quoted(cell)},${expiryCell(expiryMs)},collection\r\n`;
}

function expiryCell(expiryMs: number): string {
  return expiryMs === 0 ? "" : expiryMs > DATE_MS_MAX ? `${expiryMs}` : new Date(expiryMs).toISOString();
}

function jsonField(name: string, bytes: Uint8Array): string {
  const text = textOf(bytes);
  if (text === null) return `"${name}Base64":"${bytes.toBase64()}"`;
  const json = JSON.stringify(text);
  return `"${name}":${NOT_ASCII.test(json) ? visibleJson(json) : json}`;
}

export function csvRow({ key, value, expiryMs }: KeyEntry): string {
  const expiry = expiryCell(expiryMs);
  const keyText = textOf(key);
  const valueText = textOf(value);
  if (keyText !== null && valueText !== null && isHarmless(keyText) && isHarmless(valueText)) {
    return `${quoted(keyText)},${quoted(valueText)},${expiry},text\r\n`;
  }
  const [cell, encoding] = valueText === null ? [value.toBase64(), "base64"] : [escapeBytes(value), "escaped"];
  return `${guarded(escapeBytes(key))},${guarded(cell)},${expiry},${encoding}\r\n`;
}

function textOf(bytes: Uint8Array): string | null {
  return bytes.length > TEXT_BYTES_MAX ? null : textIn(bytes);
}

function isHarmless(text: string): boolean {
  if (FORMULA.test(text) || text.search(INNER_FORMULA) >= 0) return false;
  return !NOT_ASCII.test(text) || escapeInvisible(text, () => "") === text;
}

function guarded(text: string): string {
  const mark = FORMULA.test(text) || text.startsWith("'") ? "'" : "";
  return quoted(mark + text.replace(INNER_FORMULA, "\\x3b"));
}

function quoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`;
}

/** Null unless the record has the fields of an export, in any letter case, and no others. */
export function exportFields(record: unknown): Fields | null {
  if (typeof record !== "object") return null;
  if (record !== null && "members" in record && "type" in record) {
    const { key, keyBase64, expiresAtMs, ...collection } = record as Fields;
    if ((key === undefined) === (keyBase64 === undefined)) return null;
    return { ...(key === undefined ? { keyBase64 } : { key }), expiresAtMs, collection };
  }
  const row: Record<string, unknown> = {};
  for (const [name, cell] of Object.entries(record ?? {})) {
    const field = FIELD_OF.get(name.toLowerCase());
    if (field === undefined) return null;
    row[field] = cell;
  }
  return "key" in row !== "keyBase64" in row && "value" in row !== "valueBase64" in row ? row : null;
}

/** The entry in a row of either form, or the problem. */
export function entryOfRow(row: Fields): KeyEntry | string {
  const encoding = row["encoding"] ?? "text";
  if (encoding !== "text" && encoding !== "escaped" && encoding !== "base64" && encoding !== "collection") {
    return "the row is incomplete, or its encoding is not text, escaped, base64 or collection";
  }
  const key = fieldBytes(row, "key", encoding === "text" ? "text" : "escaped");
  if (typeof key === "string") return key;
  const value =
    encoding === "collection"
      ? pieceOfCell(row["value"])
      : "collection" in row
        ? pieceOfJson(row["collection"])
        : fieldBytes(row, "value", encoding);
  if (typeof value === "string") return value;
  const expiryMs = expiryOf(row["expiresAtMs"] ?? row["expiresAt"] ?? "");
  if (expiryMs === null) return "the expiry is neither milliseconds since 1970 nor a time like 2030-01-31T12:00:00Z";
  return value instanceof Uint8Array ? { key, value, expiryMs } : entryOfPiece(key, expiryMs, value);
}

function pieceOfCell(cell: unknown): Piece | string {
  const fields = parseIfJson(String(cell));
  return fields === undefined ? "the collection is not JSON" : pieceOfJson(fields);
}

function fieldBytes(row: Fields, name: string, encoding: "text" | "escaped" | "base64"): Uint8Array | string {
  const cell = row[name] ?? row[`${name}Base64`];
  if (typeof cell !== "string" || !cell.isWellFormed()) return `the ${name} is not text`;
  if (name in row && encoding === "text") return utf8(cell);
  const text = cell.startsWith("'") ? cell.slice(1) : cell;
  if (name in row && encoding === "escaped") return unescapeBytes(text) ?? `the ${name} has an invalid escape`;
  try {
    return Uint8Array.fromBase64(text);
  } catch (cause) {
    if (cause instanceof SyntaxError) return `the ${name} is not base64`;
    throw cause;
  }
}

function expiryOf(cell: unknown): number | null {
  if (typeof cell !== "string" && typeof cell !== "number") return null;
  const text = String(cell).trim();
  if (text === "") return 0;
  // A smaller number is seconds, or a spreadsheet's count of days.
  const ms = /^\d{12,16}$/.test(text) ? Number(text) : ISO_TIME.test(text) ? Date.parse(text) : Number.NaN;
  return Number.isSafeInteger(ms) && ms > 0 ? ms : null;
}
