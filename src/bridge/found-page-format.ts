/**
 * The page of a query that its shard has planned and finished (index-read-format.ts). Any thread.
 *
 *   u8    0xc1, which begins no MessagePack value
 *   u32   bytes of the JSON [cursor, index], which follows
 *   u32   number of hits
 *   for each hit:
 *     u64   expiry in ms
 *           the key and the value: u32 bytes and the bytes each
 */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import { copyBytes, setU64, text, utf8, viewOf } from "../core/bytes/bytes.ts";
import { EntryInPlace, type PageEntry } from "../core/bytes/page-buffer.ts";
import { unclearedBytes } from "../core/bytes/slab-bytes.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import type { Found, FoundPage } from "../indexing/query-types.ts";
import { PACKED_MARK } from "./query-hits-format.ts";

const HEAD_BYTES = 9;
const HIT_HEAD_BYTES = 16;

/** Clears the buffer of the page. */
export function encodeFound({ page, cursor, index }: FoundPage): Uint8Array {
  const { count, keys, keyStarts, positionStarts, values, valueStarts, expiries } = page;
  const json = utf8(JSON.stringify([cursor, index]));
  const bytes = unclearedBytes(HEAD_BYTES + json.length + count * HIT_HEAD_BYTES + page.byteCount);
  const view = viewOf(bytes);
  let at = 1;
  const write = (source: Uint8Array, start: number, end: number): void => {
    view.setUint32(at, end - start, true);
    copyBytes(source, start, end, bytes, at + 4);
    at += 4 + end - start;
  };
  bytes[0] = PACKED_MARK;
  write(json, 0, json.length);
  view.setUint32(at, count, true);
  at += 4;
  for (let hit = 0; hit < count; hit++) {
    setU64(view, at, expiries[hit]!);
    at += 8;
    write(keys, keyStarts[hit]!, positionStarts[hit + 1]!);
    write(values, valueStarts[hit]!, valueStarts[hit + 1]! - 1);
  }
  page.clear();
  return bytes.subarray(0, at);
}

/** The entries lie in the bytes. Throws PROTOCOL. */
export function decodeFound(bytes: Uint8Array): Found {
  const from = new ByteReader("PROTOCOL", "the page of a query").over(bytes);
  if (from.u8() !== PACKED_MARK) throw from.invalid("an unknown form");
  const texts = parseIfJson(text(from.raw(from.u32())));
  if (!Array.isArray(texts)) throw from.invalid("no cursor and index");
  const [cursor, index] = texts as (string | null)[];
  const entries: PageEntry[] = [];
  for (let left = from.count(HIT_HEAD_BYTES); left > 0; left--) {
    const entry = new EntryInPlace(bytes);
    entry.expiryMs = from.u64();
    entry.keyStart = from.skip(from.u32());
    entry.keyEnd = from.offset;
    entry.valueStart = from.skip(from.u32());
    entry.valueEnd = from.offset;
    entries.push(entry);
  }
  from.finish();
  return { entries, cursor: cursor ?? null, index: index ?? null };
}
