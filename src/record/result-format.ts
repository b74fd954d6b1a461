/**
 * The bytes of a Result: the same in the ring between threads, on the peer link and in the binary protocol.
 *
 *   kind u8, then
 *     1 ok        nothing
 *     2 nil       nothing
 *     3 integer   i64
 *     4 bytes     u32 length, bytes
 *     5 version   value bytes u32, expiry u64, u32 length, value (empty when only the metadata was asked for)
 *     6 page      match count u32, bytes of the matches u64, has-next u8, [next: u32 length, bytes],
 *                 key count u32, keys: u32 length, bytes each
 *     7 error     u32 length, code text; u32 length, message text
 *     8 ok        nothing: the write reaches the disk within an interval after the answer (durability.ts)
 *     9 ok        nothing: the answer comes when the operating system has the write
 *    10 entries   is-cut u8, entry count u32, entries: key (u32 length, bytes), expiry u64, value (u32 length, bytes)
 *    11 results   result count u32, results
 *    12 stamped   stamp high u32, stamp low u32, value bytes u32, expiry u64, u32 length, value (empty when only the
 *                 metadata was asked for)
 *    13 written   stamp high u32, stamp low u32, the result of the write
 *    14 page      as 6, then keys with an expiry u32, their mean time to live u64
 *    15 reply     collections/reply-format.ts
 *    16 typed     u8 kind of a collection, then its version or stamped
 *    17 entries   as 10, and each entry ends with its kind, u8; only if one of them is a collection
 *
 * Little-endian. An error's code is sent as text: nodes of different versions agree on names, not on numbers.
 */
import { unreachable } from "../core/assert.ts";
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import type { Field } from "../core/bytes/message-fields.ts";
import { isErrorCode } from "../core/errors.ts";
import { decodeReply, encodeReply, replyBytes } from "./collections/reply-format.ts";
import {
  type EntriesResult,
  NIL,
  OK,
  OK_INTERVAL,
  OK_OS,
  type PageResult,
  type Result,
  type ResultsResult,
  type ScanEntry,
  type StampedResult,
} from "./result.ts";
import { resultBytes } from "./result-bytes.ts";
import { isCollection, keyTypeOf, kindOfType } from "./version.ts";
import { withKeyType } from "../core/key-types.ts";

const KIND_OK = 1;
const KIND_NIL = 2;
const KIND_INTEGER = 3;
const KIND_BYTES = 4;
const KIND_VERSION = 5;
const KIND_PAGE = 6;
const KIND_ERROR = 7;
const KIND_INTERVAL_OK = 8;
const KIND_OS_OK = 9;
const OK_KINDS = { sync: KIND_OK, interval: KIND_INTERVAL_OK, os: KIND_OS_OK } as const;
const KIND_ENTRIES = 10;
const KIND_RESULTS = 11;
const KIND_STAMPED = 12;
const KIND_WRITTEN = 13;
const KIND_PAGE_WITH_EXPIRIES = 14;
const KIND_REPLY = 15;
const KIND_TYPED = 16;
const KIND_TYPED_ENTRIES = 17;
/**
 * Nesting of results: `written` may contain those of a transaction, and these may contain those of an inner
 * transaction.
 */
const DEPTH_MAX = 3;
/** The least length of an entry, to refuse impossible counts. */
const ENTRY_BYTES_MIN = 16;

export const RESULT: Field<Result> = { write: encodeResult, read: decodeResult };

export function encodeResult(result: Result, into: ByteWriter): void {
  switch (result.kind) {
    case "ok":
      into.u8(OK_KINDS[result.durability]);
      return;
    case "nil":
      into.u8(KIND_NIL);
      return;
    case "integer":
      into.u8(KIND_INTEGER);
      into.i64(result.value);
      return;
    case "bytes":
      into.u8(KIND_BYTES);
      into.blob(result.bytes);
      return;
    case "reply":
      into.u8(KIND_REPLY);
      into.expect(replyBytes(result.reply));
      encodeReply(result.reply, into);
      return;
    case "version":
      encodeType(result.type, into);
      into.u8(KIND_VERSION);
      into.u32(result.valueBytes);
      into.u64(result.expiryMs);
      into.blob(result.value);
      return;
    case "page":
      into.u8(result.expiries === undefined ? KIND_PAGE : KIND_PAGE_WITH_EXPIRIES);
      encodePage(result, into);
      return;
    case "entries":
      encodeEntries(result, into);
      return;
    case "results":
      into.u8(KIND_RESULTS);
      into.u32(result.results.length);
      into.expect(resultBytes(result));
      for (const inner of result.results) encodeResult(inner, into);
      return;
    case "stamped":
      encodeType(result.type, into);
      into.u8(KIND_STAMPED);
      into.u32(result.stampHigh);
      into.u32(result.stampLow);
      into.u32(result.valueBytes);
      into.u64(result.expiryMs);
      into.blob(result.value);
      return;
    case "written":
      into.u8(KIND_WRITTEN);
      into.u32(result.stampHigh);
      into.u32(result.stampLow);
      encodeResult(result.result, into);
      return;
    case "error":
      into.u8(KIND_ERROR);
      into.text(result.code);
      into.text(result.message);
      return;
    default:
      unreachable(result);
  }
}

/** Decodes the result at the reader's position. Throws the reader's error if it is invalid. Byte fields are views. */
export function decodeResult(from: ByteReader, depth = 0): Result {
  const kind = from.u8();
  switch (kind) {
    case KIND_OK:
      return OK;
    case KIND_INTERVAL_OK:
      return OK_INTERVAL;
    case KIND_OS_OK:
      return OK_OS;
    case KIND_NIL:
      return NIL;
    case KIND_INTEGER:
      return { kind: "integer", value: from.i64() };
    case KIND_BYTES:
      return { kind: "bytes", bytes: from.blob() };
    case KIND_VERSION:
      return { kind: "version", valueBytes: from.u32(), expiryMs: from.u64(), value: from.blob() };
    case KIND_REPLY:
      return { kind: "reply", reply: decodeReply(from) };
    case KIND_TYPED:
      return decodeTyped(from);
    case KIND_PAGE:
      return decodePage(from);
    case KIND_PAGE_WITH_EXPIRIES:
      return { ...decodePage(from), expiries: { expiring: from.u32(), ttlMs: from.u64() } };
    case KIND_ENTRIES:
    case KIND_TYPED_ENTRIES:
      return decodeEntries(from, kind === KIND_TYPED_ENTRIES);
    case KIND_RESULTS:
      if (depth === DEPTH_MAX) throw from.invalid("results too deep in others");
      return decodeResults(from, depth + 1);
    case KIND_STAMPED:
      return decodeStamped(from);
    case KIND_WRITTEN:
      if (depth > 0) throw from.invalid("the result of a write inside another result");
      return { kind: "written", stampHigh: from.u32(), stampLow: from.u32(), result: decodeResult(from, 1) };
    case KIND_ERROR:
      return decodeError(from);
    default:
      throw from.invalid(`a result of unknown kind ${kind}`);
  }
}

function encodeType(type: number | undefined, into: ByteWriter): void {
  if (type !== undefined) into.u16(KIND_TYPED | (type << 8));
}

function decodeTyped(from: ByteReader): Result {
  const [type, kind] = [from.u8(), from.u8()];
  if (!isCollection(type) || (kind !== KIND_STAMPED && kind !== KIND_VERSION)) throw from.invalid("a misplaced type");
  if (kind === KIND_STAMPED) return { ...decodeStamped(from), type };
  return { kind: "version", type, valueBytes: from.u32(), expiryMs: from.u64(), value: from.blob() };
}

function encodePage(page: PageResult, into: ByteWriter): void {
  into.u32(page.matchCount);
  into.u64(page.byteCount);
  into.optionalBlob(page.next);
  into.blobs(page.keys);
  if (page.expiries === undefined) return;
  into.u32(page.expiries.expiring);
  into.u64(page.expiries.ttlMs);
}

function decodePage(from: ByteReader): PageResult {
  const matchCount = from.u32();
  const byteCount = from.u64();
  const next = from.optionalBlob();
  return { kind: "page", keys: from.blobs(), matchCount, byteCount, next };
}

function encodeEntries(result: EntriesResult, into: ByteWriter): void {
  const isTyped = result.entries.some(({ keyType }) => keyType !== undefined);
  into.u8(isTyped ? KIND_TYPED_ENTRIES : KIND_ENTRIES);
  into.u8(result.isCut ? 1 : 0);
  into.u32(result.entries.length);
  for (const { key, expiryMs, value, keyType } of result.entries) {
    into.blob(key);
    into.u64(expiryMs);
    into.blob(value);
    if (isTyped) into.u8(kindOfType(keyType));
  }
}

function decodeEntries(from: ByteReader, isTyped: boolean): EntriesResult {
  const isCut = from.flag();
  const entries: ScanEntry[] = [];
  for (let left = from.count(ENTRY_BYTES_MIN); left > 0; left--) {
    const entry = { key: from.blob(), expiryMs: from.u64(), value: from.blob() };
    entries.push(isTyped ? withKeyType(entry, keyTypeOf(from.u8())) : entry);
  }
  return { kind: "entries", entries, isCut };
}

function decodeResults(from: ByteReader, depth: number): ResultsResult {
  const results: Result[] = [];
  for (let left = from.count(1); left > 0; left--) results.push(decodeResult(from, depth));
  return { kind: "results", results };
}

function decodeStamped(from: ByteReader): StampedResult {
  const stampHigh = from.u32();
  const stampLow = from.u32();
  return { kind: "stamped", stampHigh, stampLow, valueBytes: from.u32(), expiryMs: from.u64(), value: from.blob() };
}

function decodeError(from: ByteReader): Result {
  const code = from.text();
  const message = from.text();
  if (!isErrorCode(code)) throw from.invalid("an error of unknown code");
  return { kind: "error", code, message };
}
