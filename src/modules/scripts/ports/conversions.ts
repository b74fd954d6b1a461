/** Converts replies to Lua values and back, by the rules of Redis's "Lua API reference", and bytes to Lua's strings. */
import { assert } from "../../../core/assert.ts";
import { byteString, writeLatin1 } from "../../../core/bytes/bytes.ts";
import type { Task } from "../lua/functions.ts";
import { shapeOf } from "../lua/library/table.ts";
import { allocate, STRING_BYTES, spend } from "../lua/meter.ts";
import { toInt64 } from "../lua/numbers.ts";
import { LuaTable } from "../lua/table.ts";
import type { StringBuilder, Value } from "../lua/values.ts";
import { isFormed, type Reply } from "../../../record/collections/reply-format.ts";
import type { RespVersion } from "../../../wire/resp-writer.ts";
import { slabBytes } from "../../../core/bytes/slab-bytes.ts";
import { doubleText, scoreOfText } from "../../../core/text/scores.ts";

const DEPTH_MAX = 1000;
const SHORT_ITEMS_MAX = 16;
/** Longer errors and statuses are cut. */
const LINE_BYTES_MAX = 64 * 1024;
const CR = 0x0d;
/** A verbatim string begins with three letters for its format, and a colon. */
const FORMAT_LENGTH = 3;

export function errorTable(text: string): LuaTable {
  allocate(text.length);
  return LuaTable.with("err", text);
}

export function statusTable(text: string): LuaTable {
  return LuaTable.with("ok", text);
}

export function luaString(bytes: Uint8Array, start = 0, end = bytes.length): string {
  allocate(STRING_BYTES + end - start);
  return byteString(bytes, start, end);
}

/** The reply of a command on collections as Redis gives it to a script that speaks this version. */
export function luaValue(reply: Reply, version: RespVersion): Value {
  if (typeof reply === "string") {
    allocate(STRING_BYTES + reply.length);
    return reply;
  }
  if (reply === null || (typeof reply === "object" && isFormed(reply) && reply.form === "nullArray"))
    return version === 2 ? false : undefined;
  if (typeof reply !== "object") return Number(reply);
  const form = isFormed(reply) ? reply.form : "array";
  const items = (isFormed(reply) ? reply.items : reply).map((item) => luaValue(item, version));
  if (form === "array" && !items.includes(undefined)) return new LuaTable(items);
  if (form === "status") return statusTable(items[0] as string);
  if (form === "double") return version === 2 ? items[0] : LuaTable.with("double", scoreOfText(items[0] as string));
  const table = new LuaTable();
  if (form === (version === 2 ? "streams" : "pairs"))
    for (let i = 0; i < items.length; i += 2) table.set(i / 2 + 1, new LuaTable(items.slice(i, i + 2)));
  else if (version === 2 || form === "array") for (let i = 0; i < items.length; i++) table.set(i + 1, items[i]);
  else if (form === "set") for (const item of items) table.set(item, true);
  else for (let i = 0; i < items.length; i += 2) table.set(items[i], items[i + 1]);
  const isWrapped = version === 3 && form !== "array" && form !== "pairs";
  return isWrapped ? LuaTable.with(form === "set" ? "set" : "map", table) : table;
}

/** Decodes a reply that a handler has written for a script. */
export function valueOfReply(bytes: Uint8Array, cursor = { at: 0 }): Value {
  const type = String.fromCharCode(bytes[cursor.at]!);
  const start = cursor.at + 1;
  let end = start;
  while (bytes[end] !== CR) end += 1;
  const line = byteString(bytes, start, end);
  cursor.at = end + 2;
  if (type === "+") return statusTable(line);
  if (type === "-") return errorTable(line);
  if (type === "_") return undefined;
  if (type === ",") return LuaTable.with("double", scoreOfText(line));
  const count = Number(line);
  if (type === ":") return count;
  if (count < 0) return false;
  if (type === "$" || type === "=") {
    cursor.at += count + 2;
    const text = luaString(bytes, end + 2, end + 2 + count);
    return type === "$" ? text : verbatimTable(text);
  }
  assert("*%~".includes(type), "a reply to a script has a type that can be converted");
  const table = new LuaTable();
  for (let i = 1; i <= count; i++)
    table.set(type === "%" ? valueOfReply(bytes, cursor) : i, valueOfReply(bytes, cursor));
  return type === "%" ? LuaTable.with("map", table) : table;
}

function verbatimTable(text: string): LuaTable {
  const parts = LuaTable.with("format", text.slice(0, FORMAT_LENGTH));
  parts.set("string", text.slice(FORMAT_LENGTH + 1));
  return LuaTable.with("verbatim_string", parts);
}

/** A text that cannot end its line. */
export function oneLine(text: string): string {
  spend(Math.min(text.length, LINE_BYTES_MAX));
  return text
    .slice(0, LINE_BYTES_MAX)
    .split("\0", 1)[0]!
    .replace(/[\r\n]/g, " ");
}

export function errorLine(text: string): string {
  return `-${oneLine(text.endsWith("\r\n") ? text.slice(0, -2) : text)}\r\n`;
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}

export class ReplyEncoder {
  readonly #isResp3: boolean;
  readonly #hasBooleans: boolean;

  constructor(ofClient: RespVersion, ofScript: RespVersion) {
    this.#isResp3 = ofClient === 3;
    this.#hasBooleans = ofScript === 3;
  }

  /** The reply of a single value or a short list of them. Null if the value needs the method `table`. */
  short(value: Value): string | null {
    if (!(value instanceof LuaTable)) return this.scalar(value);
    if (value.hasEntries) return this.#single(value);
    const { array } = value;
    if (array.length > SHORT_ITEMS_MAX) return null;
    let reply = `*${array.length}\r\n`;
    for (const item of array) {
      if (item === undefined || typeof item === "object") return null;
      reply += this.scalar(item);
    }
    return reply;
  }

  scalar(value: Value): string {
    if (typeof value === "string") return bulk(value);
    if (typeof value === "number") return `:${Number.isSafeInteger(value) ? value : toInt64(value)}\r\n`;
    if (typeof value === "boolean" && this.#hasBooleans && this.#isResp3) return value ? "#t\r\n" : "#f\r\n";
    if (value === true || (value === false && this.#hasBooleans)) return `:${Number(value)}\r\n`;
    return this.#isResp3 ? "_\r\n" : "$-1\r\n";
  }

  *table(reply: StringBuilder, table: LuaTable, depth = 0): Task<void> {
    const single = depth === DEPTH_MAX ? errorLine("ERR reached lua stack limit") : this.#single(table);
    if (single !== null) return reply.add(single);
    const map = table.get("map");
    const keyed = map instanceof LuaTable ? map : table.get("set");
    let members: Iterable<Value>;
    if (keyed instanceof LuaTable) {
      const { count } = yield* shapeOf(keyed);
      const width = keyed === map ? 2 : 1;
      reply.add(this.#isResp3 ? `${keyed === map ? "%" : "~"}${count}\r\n` : `*${width * count}\r\n`);
      members = keyed.entries().flatMap((entry) => entry.slice(0, width));
    } else {
      const gap = table.array.indexOf(undefined);
      reply.add(`*${gap < 0 ? table.array.length : gap}\r\n`);
      members = table.array;
    }
    for (const member of members) {
      if (member === undefined) return;
      if (spend(10 + depth)) yield;
      if (member instanceof LuaTable) yield* this.table(reply, member, depth + 1);
      else reply.add(this.scalar(member));
    }
  }

  /** The reply of a table that stands for one value, or null. */
  #single(table: LuaTable): string | null {
    const error = table.get("err");
    if (typeof error === "string") return errorLine(error);
    const status = table.get("ok");
    if (typeof status === "string") return `+${oneLine(status)}\r\n`;
    const double = table.get("double");
    if (typeof double === "number") return this.#typed(",", doubleText(double));
    const big = table.get("big_number");
    if (typeof big === "string") return this.#typed("(", oneLine(big));
    const verbatim = table.get("verbatim_string");
    if (!(verbatim instanceof LuaTable)) return null;
    const [format, text] = [verbatim.get("format"), verbatim.get("string")];
    if (typeof format !== "string" || typeof text !== "string") return null;
    return this.#isResp3 ? `=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:${text}\r\n` : bulk(text);
  }

  #typed(type: string, text: string): string {
    return this.#isResp3 ? `${type}${text}\r\n` : bulk(text);
  }
}

// Lua's strings have one character for each byte.

export function bytesOf(text: string): Uint8Array {
  const bytes = slabBytes(text.length);
  writeLatin1(text, bytes, 0);
  return bytes;
}

export function sha1Of(text: string): string {
  return Bun.SHA1.hash(bytesOf(text), "hex");
}
