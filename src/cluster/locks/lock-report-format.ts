/**
 * The answer to the leader call `listLocks`: a list of these records, encoded by core/bytes/message-fields.ts. Any
 * thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { blob, encodeWhole, flag, list, record, u32, type ValueOf, words } from "../../core/bytes/message-fields.ts";

const REPORT = record({
  shard: u32,
  /** The attempt of a transaction; empty for an operation that takes no lock. */
  owner: words,
  /** False if the owner waits for the lock. */
  isHeld: flag,
  /** The owner that it waits for; empty if it waits only for earlier operations. */
  waitsFor: words,
  keyCount: u32,
  /** The first keys of the lock. `bucket` is an id. */
  keys: list(record({ bucket: u32, key: blob, isExclusive: flag }), 9),
});
const REPORTS = list(REPORT, 21);

export type LockReport = ValueOf<typeof REPORT>;

export function encodeLockReports(reports: readonly LockReport[]): Uint8Array {
  return encodeWhole(REPORTS, reports);
}

/** Throws PROTOCOL. */
export function decodeLockReports(bytes: Uint8Array): readonly LockReport[] {
  return REPORTS.read(new ByteReader("PROTOCOL", "a list of locks").over(bytes));
}
