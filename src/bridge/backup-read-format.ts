/**
 * The read of a backup: one page of rows (core/reports/backup-row-format.ts) of a bucket at a pinned moment. Any
 * thread.
 *
 *   u32 bucket, stamp, flag and then a stamp since, flag and then a place, u32 bytes max
 */
import { decodePlace, encodePlace, type RowPlace } from "../core/reports/backup-row-format.ts";
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { type Stamp, stampField } from "../core/stamp.ts";

/** Result: bytes, a page; or HISTORY_GONE. */
export interface BackupRead {
  readonly type: "backup";
  readonly bucket: number;
  readonly stamp: Stamp;
  /** Null: the visible keys. Otherwise the versions above this stamp, deletions included. */
  readonly since: Stamp | null;
  readonly place: RowPlace | null;
  /**
   * The page ends with the row that exceeds this. With 0 the result is nil without rows, ok if there may be some, and
   * an integer with HAS_PAGES if there may also be pages of collections.
   */
  readonly bytesMax: number;
}

export function encodeBackupRead({ bucket, stamp, since, place, bytesMax }: BackupRead, into: ByteWriter): void {
  into.u32(bucket);
  stampField.write(stamp, into);
  into.u8(since === null ? 0 : 1);
  if (since !== null) stampField.write(since, into);
  encodePlace(place, into);
  into.u32(bytesMax);
}

export function decodeBackupRead(from: ByteReader): BackupRead {
  return {
    type: "backup",
    bucket: from.u32(),
    stamp: stampField.read(from),
    since: from.flag() ? stampField.read(from) : null,
    place: decodePlace(from),
    bytesMax: from.u32(),
  };
}
