/**
 * A read of one shard as bytes, in the rings and on the peer link if it is forwarded. Numbers are on the wire: never
 * reuse one.
 *
 *   u8 type   1 get     u32 bucket, blob key, u8 metadata only
 *             2 page    u32 bucket, optional blob after, u32 examine max, u32 bytes max, optional blob pattern,
 *                       u8 mode: 0 keys, 1 count, 2 expiries (Feature.keyCounts); from 3 on the keys of one type,
 *                       in the order of PAGE_TYPES (Feature.collections)
 *             3 sample  u32 bucket, u32 random
 *             4 scan    u32 bucket, blob prefix, bound lower, bound upper, u8 reverse, u8 keys only, u32 entries max,
 *                       u32 bytes max, u8 as of a stamp: then u32 high, u32 low
 *                       bound: optional blob, and when it is there u8 inclusive
 *             5 stamped u32 bucket, blob key, u8 metadata only
 *             6 stamped, watched: the same (Feature.watchedKeys)
 *             7 get with a query: u32 bucket, blob key, blob query (Feature.queries)
 *             8 estimate  the fields of ESTIMATE (Feature.keyCounts)
 *             9 pages   the fields of PAGES (Feature.collections)
 *            20 past    u32 bucket, a query of past-read-format.ts (Feature.moments)
 *            30 feed    the fields of FEED (Feature.changes)
 *            40 backup  backup-read-format.ts (Feature.backups)
 *            50 hashes  u32 bucket, a query of integrity-read-format.ts (Feature.integrity)
 *            60 index   u32 bucket, a query of index-read-format.ts (Feature.indexes)
 *            70 garbage record/collections/garbage-format.ts; only from a leader to its own shard
 */
import { COLLECTION_TYPES } from "../core/key-types.ts";
import { unreachable } from "../core/assert.ts";
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { decodeBackupRead, encodeBackupRead } from "./backup-read-format.ts";
import { INDEX_QUERY } from "./index-read-format.ts";
import { INTEGRITY_QUERY } from "./integrity-read-format.ts";
import { PAST_QUERY } from "./past-read-format.ts";
import { blob, flag, list, nullable, record, u32, u64 } from "../core/bytes/message-fields.ts";
import type { KeyBound, ReadRequest, ScanRequest } from "./shard-protocol.ts";
import { GARBAGE_READ } from "../record/collections/garbage-format.ts";

const READ = {
  get: 1,
  page: 2,
  sample: 3,
  scan: 4,
  stamped: 5,
  estimate: 8,
  pages: 9,
  past: 20,
  feed: 30,
  backup: 40,
  integrity: 50,
  index: 60,
  garbage: 70,
} as const satisfies Record<ReadRequest["type"], number>;
const READ_WATCHED = 6;
const READ_QUERY = 7;
const PAGE_MODES = ["keys", "count", "expiries"] as const;
const PAGE_TYPES = ["string", ...COLLECTION_TYPES] as const;
const ESTIMATE = record({ bucket: u32, buckets: list(u32, 4) });
const PAGES = record({ bucket: u32, key: blob, id: blob, number: u64, aheadCount: u32, call: blob });
const FEED = record({ bucket: u32, after: nullable(u64), prefix: blob, isExact: flag, withPrevious: flag });

export function encodeRead(read: ReadRequest, into: ByteWriter): void {
  if (read.type === "get" && read.query !== undefined) {
    into.u8(READ_QUERY);
    into.u32(read.bucket);
    into.blob(read.key);
    into.blob(read.query);
    return;
  }
  into.u8(read.type === "stamped" && read.isWatched ? READ_WATCHED : READ[read.type]);
  switch (read.type) {
    case "get":
    case "stamped":
      into.u32(read.bucket);
      into.blob(read.key);
      into.u8(read.metadataOnly ? 1 : 0);
      break;
    case "page":
      into.u32(read.bucket);
      into.optionalBlob(read.after);
      into.u32(read.examineMax);
      into.u32(read.bytesMax);
      into.optionalBlob(read.pattern);
      into.u8(read.only ? PAGE_MODES.length + PAGE_TYPES.indexOf(read.only) : PAGE_MODES.indexOf(read.mode));
      break;
    case "estimate":
      ESTIMATE.write(read, into);
      break;
    case "pages":
      PAGES.write(read, into);
      break;
    case "past":
      into.u32(read.bucket);
      PAST_QUERY.write(read.query, into);
      break;
    case "integrity":
      into.u32(read.bucket);
      INTEGRITY_QUERY.write(read.query, into);
      break;
    case "index":
      into.u32(read.bucket);
      INDEX_QUERY.write(read.query, into);
      break;
    case "garbage":
      GARBAGE_READ.write(read, into);
      break;
    case "feed":
      FEED.write(read, into);
      break;
    case "sample":
      into.u32(read.bucket);
      into.u32(read.random);
      break;
    case "backup":
      encodeBackupRead(read, into);
      break;
    case "scan":
      encodeScan(read, into);
      break;
    default:
      unreachable(read);
  }
}

/** Throws the reader's error if the bytes are invalid; `key`, `after` and `pattern` are views. */
export function decodeRead(from: ByteReader): ReadRequest {
  const type = from.u8();
  switch (type) {
    case READ.get:
      return { type: "get", bucket: from.u32(), key: from.blob(), metadataOnly: from.flag() };
    case READ_QUERY:
      return {
        type: "get",
        bucket: from.u32(),
        key: from.blob(),
        metadataOnly: false,
        query: new Uint8Array(from.blob()),
      };
    case READ.stamped:
    case READ_WATCHED: {
      const isWatched = type === READ_WATCHED;
      return { type: "stamped", bucket: from.u32(), key: from.blob(), metadataOnly: from.flag(), isWatched };
    }
    case READ.page:
      return {
        type: "page",
        bucket: from.u32(),
        after: from.optionalBlob(),
        examineMax: from.u32(),
        bytesMax: from.u32(),
        pattern: from.optionalBlob(),
        ...decodePageMode(from),
      };
    case READ.estimate:
      return { type: "estimate", ...ESTIMATE.read(from) };
    case READ.pages: {
      const { key, id, call, ...rest } = PAGES.read(from);
      return { type: "pages", key: new Uint8Array(key), id: new Uint8Array(id), call: new Uint8Array(call), ...rest };
    }
    case READ.past:
      return { type: "past", bucket: from.u32(), query: PAST_QUERY.read(from) };
    case READ.integrity:
      return { type: "integrity", bucket: from.u32(), query: INTEGRITY_QUERY.read(from) };
    case READ.index:
      return { type: "index", bucket: from.u32(), query: INDEX_QUERY.read(from) };
    case READ.garbage:
      return { type: "garbage", ...GARBAGE_READ.read(from) };
    case READ.feed:
      return { type: "feed", ...FEED.read(from) };
    case READ.sample:
      return { type: "sample", bucket: from.u32(), random: from.u32() };
    case READ.backup:
      return decodeBackupRead(from);
    case READ.scan:
      return decodeScan(from);
    default:
      throw from.invalid(`a read of unknown type ${type}`);
  }
}

function decodePageMode(from: ByteReader): Pick<Extract<ReadRequest, { type: "page" }>, "mode" | "only"> {
  const code = from.u8();
  const [mode, only] = [PAGE_MODES[code], PAGE_TYPES[code - PAGE_MODES.length]];
  if (only !== undefined) return { mode: "keys", only };
  if (mode === undefined) throw from.invalid("a page of unknown mode");
  return { mode };
}

function encodeScan(scan: ScanRequest, into: ByteWriter): void {
  into.u32(scan.bucket);
  into.blob(scan.prefix);
  encodeBound(scan.lower, into);
  encodeBound(scan.upper, into);
  into.u8(scan.isReverse ? 1 : 0);
  into.u8(scan.keysOnly ? 1 : 0);
  into.u32(scan.entriesMax);
  into.u32(scan.bytesMax);
  into.u8(scan.asOf === null ? 0 : 1);
  if (scan.asOf === null) return;
  into.u32(scan.asOf.high);
  into.u32(scan.asOf.low);
}

function decodeScan(from: ByteReader): ScanRequest {
  return {
    type: "scan",
    bucket: from.u32(),
    prefix: from.blob(),
    lower: decodeBound(from),
    upper: decodeBound(from),
    isReverse: from.flag(),
    keysOnly: from.flag(),
    entriesMax: from.u32(),
    bytesMax: from.u32(),
    asOf: from.flag() ? { high: from.u32(), low: from.u32() } : null,
  };
}

function encodeBound(bound: KeyBound | null, into: ByteWriter): void {
  into.optionalBlob(bound === null ? null : bound.key);
  if (bound !== null) into.u8(bound.isInclusive ? 1 : 0);
}

function decodeBound(from: ByteReader): KeyBound | null {
  const key = from.optionalBlob();
  return key === null ? null : { key, isInclusive: from.flag() };
}
