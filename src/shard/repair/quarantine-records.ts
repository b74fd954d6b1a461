/** Creates the records of a shard's quarantine. Shard thread. */
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import {
  QuarantineKind,
  type QuarantineRecord,
  type RefusedKeys,
} from "../../engine/wal/recovery/quarantine-format.ts";
import type { Segment } from "../../engine/wal/segments/segment.ts";
import type { KeyRange } from "../../engine/sstable/key-ranges.ts";
import type { BlockSpan, Table } from "../../engine/sstable/table.ts";
import type { ValueFile } from "../../engine/value-log/value-file.ts";
import { isLogSegment, stemOf } from "../../engine/value-log/value-pointer-format.ts";

/** The users of a damaged file. A segment may belong to the log and also to tables that point into it. */
export interface Parts {
  readonly table: Table | null;
  readonly segment: Segment | null;
  readonly values: ValueFile | null;
}

/** Limit of the refused keys that one record lists. */
const REFUSED_KEYS_MAX = 256;

type Found = Pick<QuarantineRecord, "offset" | "reason" | "foundMs">;

/** Null if the file has no user. */
export function recordOf({ table, segment, values }: Parts, found: Found): QuarantineRecord | null {
  if (table !== null) return tableRecord(table, found);
  if (segment !== null) return segmentRecord(segment, found);
  return values === null ? null : valuesRecord(values, found);
}

function tableRecord({ record, footer }: Table, found: Found): QuarantineRecord {
  const { number, footerChecksum } = record;
  const { smallest, largest } = footer;
  const kind = QuarantineKind.table;
  return { ...found, kind, number, fileChecksum: footerChecksum, smallest, largest, firstIndex: 0, lastIndex: 0 };
}

function segmentRecord({ id, checksum, entries }: Segment, found: Found): QuarantineRecord {
  const { count, firstIndex, lastIndex } = entries;
  const held = count === 0 ? { firstIndex: 0, lastIndex: 0 } : { firstIndex, lastIndex };
  const kind = QuarantineKind.segment;
  return { ...found, ...held, kind, number: id, fileChecksum: checksum, smallest: EMPTY_BYTES, largest: EMPTY_BYTES };
}

export function sessionsRecord(foundMs: number): QuarantineRecord {
  const nothing = { smallest: EMPTY_BYTES, largest: EMPTY_BYTES, firstIndex: 0, lastIndex: 0, fileChecksum: 0 };
  const reason = "a command of a session was refused for damage, and its outcome is not known here";
  return { ...nothing, kind: QuarantineKind.sessions, number: 0, offset: 0, reason, foundMs };
}

export function keysRecord(
  bucket: number,
  { smallest, largest }: KeyRange,
  foundMs: number,
  reason = "a transaction on keys between these was refused for damage",
): QuarantineRecord {
  const nothing = { firstIndex: 0, lastIndex: 0, fileChecksum: 0, offset: 0 };
  return { ...nothing, kind: QuarantineKind.keys, number: bucket, smallest, largest, reason, foundMs };
}

/** The record of a value file that is not in the log, or is still being written. */
function valuesRecord({ record }: ValueFile, found: Found): QuarantineRecord {
  const kind = isLogSegment(record.id) ? QuarantineKind.segment : QuarantineKind.valueSegment;
  const nothing = { smallest: EMPTY_BYTES, largest: EMPTY_BYTES, firstIndex: 0, lastIndex: 0 };
  return { ...found, ...nothing, kind, number: stemOf(record.id), fileChecksum: record.checksum };
}

/** The blocks of its table that fail; null if the whole table does. */
export function blocksOf({ firstIndex, lastIndex }: QuarantineRecord): BlockSpan | null {
  return firstIndex === 0 ? null : { first: firstIndex - 1, end: lastIndex };
}

/** A table's record that names these blocks too. */
export function withBlocks(record: QuarantineRecord, { first, end }: BlockSpan): QuarantineRecord {
  const firstIndex = Math.min(first + 1, record.firstIndex || Number.POSITIVE_INFINITY);
  return { ...record, firstIndex, lastIndex: Math.max(end, record.lastIndex) };
}

/** The list with the keys of a further command, whose time is `more.sinceMs`. The same object if it needs no change. */
export function withRefused(known: RefusedKeys | undefined, more: RefusedKeys): RefusedKeys {
  let keys = [...(known?.keys ?? [])];
  for (const key of known?.keys.length === 0 ? [] : more.keys) {
    if (keys.length <= REFUSED_KEYS_MAX && !keys.some((one) => equalBytes(one, key))) keys.push(key);
  }
  const { sinceMs, untilMs } = known ?? more;
  if (keys.length === known?.keys.length && more.sinceMs >= sinceMs && more.sinceMs <= untilMs) return known;
  if (keys.length > REFUSED_KEYS_MAX) keys = [];
  return { keys, sinceMs: Math.min(sinceMs, more.sinceMs), untilMs: Math.max(untilMs, more.untilMs) };
}
