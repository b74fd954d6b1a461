/**
 * A quarantine record (`00000012.sst.quarantine`, `00000003.evp.quarantine`) marks the file of this name as damaged:
 * its content must not be used until it has been repaired. The record is a separate file instead of an edit of the
 * manifest, because the manifest does not list segments, and a record must not wait for a manifest that is being
 * rewritten. A segment that has left the log but holds values (`.kept.evp`) keeps the record under its former name.
 *
 *   offset  bytes
 *        0      4  magic "EVPQ"
 *        4      4  CRC-32 of everything behind it
 *        8      2  format version, u16: 1; 2 of kind 4, 3 of kind 5, 4 with refused keys
 *       10      2  kind, u16: 1 table, 2 segment, 3 value segment; from version 2 on, without a file:
 *                  4 sessions: the stored client sessions of the shard are incomplete (`sessions.quarantine`);
 *                  5 keys: the state of a bucket's keys between two of them is unknown (`keys-<id>.quarantine`)
 *       12      2  shard, u16
 *       14      2  zero
 *       16     16  cluster id
 *       32      8  number in the damaged file's name, u64; of kind 5 the bucket's id
 *       40      8  offset at which the damage was seen, u64
 *       48      8  when it was found: milliseconds since 1970, u64
 *       56      8  segment: index of its first live entry, u64; table: the first block that fails, counted from 1
 *       64      8  segment: index of its last live entry, u64; table: the last one. Both are 0 in other records,
 *                  if the segment has left the log, and if the whole table fails
 *       72      4  smallest key bytes, u32; segments: 0
 *       76      4  largest key bytes, u32; segments: 0
 *       80      4  checksum that ties it to the file: of a table's footer, of a segment's header
 *       84      4  bytes of the reason, u32
 *       88         smallest table key, largest table key, reason (UTF-8)
 *                  version 4: two times in milliseconds, u64; then each refused table key behind its length, u32
 */
import { equalBytes, getU64, setU64, text, utf8, viewOf } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { corruption, EnvelopeError } from "../../../core/errors.ts";
import type { LogIdentity } from "../log-options.ts";

const HEADER_BYTES = 88;
const MAGIC = 0x5150_5645;
const REFUSED_TIMES_BYTES = 16;
const VERSION = 4;
/** The last version without refused keys. Versions 1 and 2 have fewer kinds. */
const PLAIN_VERSION = 3;
const CLUSTER_ID_OFFSET = 16;
const CLUSTER_ID_BYTES = 16;
const ENDING = ".quarantine";

export const QuarantineKind = { table: 1, segment: 2, valueSegment: 3, sessions: 4, keys: 5 } as const;
export type QuarantineKind = (typeof QuarantineKind)[keyof typeof QuarantineKind];

/** The keys of commands that a lone member had executed, and had to refuse when it applied them again. */
export interface RefusedKeys {
  /** Table keys. Empty if there were too many. */
  readonly keys: readonly Uint8Array[];
  /** No refused command is earlier than the first time, or later than the second. */
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface QuarantineRecord {
  readonly kind: QuarantineKind;
  readonly number: number;
  /** Offset and kind of the damage, and when it was found. */
  readonly offset: number;
  readonly reason: string;
  readonly foundMs: number;
  readonly fileChecksum: number;
  /** In a record about a table or about keys: the range of table keys whose state is unknown. */
  readonly smallest: Uint8Array;
  readonly largest: Uint8Array;
  /** In a record about a segment: the entries that it holds. About a table: the blocks that fail, from 1; or 0. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly refused?: RefusedKeys | undefined;
}

/** The record of a damaged file. */
export function quarantinePath(path: string): string {
  return `${path}${ENDING}`;
}

/** The damaged file of a record; null if the name is not that of a record. */
export function quarantinedName(name: string): string | null {
  return name.endsWith(ENDING) ? name.slice(0, -ENDING.length) : null;
}

export function encodeQuarantine(record: QuarantineRecord, identity: LogIdentity): Uint8Array {
  const reason = utf8(record.reason);
  const refused = encodeRefused(record.refused);
  const reasonEnd = HEADER_BYTES + record.smallest.length + record.largest.length + reason.length;
  const bytes = new Uint8Array(reasonEnd + refused.length);
  bytes.set(refused, reasonEnd);
  const view = viewOf(bytes);
  view.setUint32(0, MAGIC, true);
  view.setUint16(8, record.refused === undefined ? PLAIN_VERSION : VERSION, true);
  view.setUint16(10, record.kind, true);
  view.setUint16(12, identity.shard, true);
  bytes.set(identity.clusterId, CLUSTER_ID_OFFSET);
  setU64(view, 32, record.number);
  setU64(view, 40, record.offset);
  setU64(view, 48, record.foundMs);
  setU64(view, 56, record.firstIndex);
  setU64(view, 64, record.lastIndex);
  view.setUint32(72, record.smallest.length, true);
  view.setUint32(76, record.largest.length, true);
  view.setUint32(80, record.fileChecksum, true);
  view.setUint32(84, reason.length, true);
  bytes.set(record.smallest, HEADER_BYTES);
  bytes.set(record.largest, HEADER_BYTES + record.smallest.length);
  bytes.set(reason, HEADER_BYTES + record.smallest.length + record.largest.length);
  view.setUint32(4, crc32(bytes.subarray(8)), true);
  return bytes;
}

/** Returns CORRUPTION if damaged, NEWER_FORMAT, FOREIGN_DIRECTORY (not checked with a null identity). */
export function decodeQuarantine(
  bytes: Uint8Array,
  identity: LogIdentity | null,
  file: string,
): QuarantineRecord | EnvelopeError {
  if (bytes.length < HEADER_BYTES) return corruption(file, bytes.length, "a quarantine record cut short");
  const view = viewOf(bytes);
  if (view.getUint32(0, true) !== MAGIC) return corruption(file, 0, "no quarantine record");
  if (crc32(bytes.subarray(8)) !== view.getUint32(4, true)) {
    return corruption(file, 4, "a quarantine record with a wrong checksum");
  }
  const version = view.getUint16(8, true);
  if (version > VERSION) {
    return new EnvelopeError("NEWER_FORMAT", `${file} has quarantine format ${version}; this release knows ${VERSION}`);
  }
  const clusterId = bytes.subarray(CLUSTER_ID_OFFSET, CLUSTER_ID_OFFSET + CLUSTER_ID_BYTES);
  const isOwn =
    identity === null || (view.getUint16(12, true) === identity.shard && equalBytes(clusterId, identity.clusterId));
  if (!isOwn) return new EnvelopeError("FOREIGN_DIRECTORY", `${file} belongs to another shard or cluster`);
  const kind = view.getUint16(10, true);
  const largestStart = HEADER_BYTES + view.getUint32(72, true);
  const reasonStart = largestStart + view.getUint32(76, true);
  const reasonEnd = reasonStart + view.getUint32(84, true);
  const refused = version === VERSION ? decodeRefused(bytes.subarray(reasonEnd)) : undefined;
  if (!isKind(kind) || refused === null || (refused === undefined && reasonEnd !== bytes.length)) {
    return corruption(file, 8, "an absurd quarantine record");
  }
  return {
    kind,
    number: getU64(view, 32),
    offset: getU64(view, 40),
    foundMs: getU64(view, 48),
    firstIndex: getU64(view, 56),
    lastIndex: getU64(view, 64),
    fileChecksum: view.getUint32(80, true),
    smallest: bytes.slice(HEADER_BYTES, largestStart),
    largest: bytes.slice(largestStart, reasonStart),
    reason: text(bytes.subarray(reasonStart, reasonEnd)),
    ...(refused && { refused }),
  };
}

function encodeRefused(refused: RefusedKeys | undefined): Uint8Array {
  if (refused === undefined) return new Uint8Array(0);
  const bytes = new Uint8Array(refused.keys.reduce((sum, key) => sum + 4 + key.length, REFUSED_TIMES_BYTES));
  const view = viewOf(bytes);
  setU64(view, 0, refused.sinceMs);
  setU64(view, 8, refused.untilMs);
  let offset = REFUSED_TIMES_BYTES;
  for (const key of refused.keys) {
    view.setUint32(offset, key.length, true);
    bytes.set(key, offset + 4);
    offset += 4 + key.length;
  }
  return bytes;
}

/** Null if the keys do not fill the bytes. */
function decodeRefused(bytes: Uint8Array): RefusedKeys | null {
  const view = viewOf(bytes);
  const keys: Uint8Array[] = [];
  let offset = REFUSED_TIMES_BYTES;
  while (offset + 4 <= bytes.length) {
    const end = offset + 4 + view.getUint32(offset, true);
    keys.push(bytes.slice(offset + 4, end));
    offset = end;
  }
  return offset === bytes.length ? { keys, sinceMs: getU64(view, 0), untilMs: getU64(view, 8) } : null;
}

function isKind(kind: number): kind is QuarantineKind {
  return kind >= QuarantineKind.table && kind <= QuarantineKind.keys;
}
