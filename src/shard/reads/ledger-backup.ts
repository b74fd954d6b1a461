/**
 * The read of a backup in a ledger: its records in the order of their numbers, so that a restore builds the same tree.
 * A row's key is the number, time and key of the record (record/ledger/ledger-format.ts).
 *
 * A record belongs to a moment by the stamp of its value. A two-phase commit from before the moment may be numbered
 * after a write that followed it, so the numbers of the last rows can have gaps. Shard thread.
 */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { beginPage, encodeRow, endPage } from "../../core/reports/backup-row-format.ts";
import { isAbove, MAX_STAMP, type Stamp, stampMs, stampOf } from "../../core/stamp.ts";
import { decodeSaved, encodeSaved, recordKey } from "../../record/ledger/ledger-format.ts";
import type { LedgerReader } from "./ledger-reader.ts";

const RECORDS_PER_PAGE = 1024;

/** Throws CORRUPTION. */
export function ledgerPage(ledger: LedgerReader, { stamp, since, place, bytesMax }: ReadOf<"backup">): Uint8Array {
  // The first page fixes the end. It has waited for all commits that were under way at the moment.
  const saved = place === null ? null : decodeSaved(place.key);
  const end = saved?.timeMs ?? ledger.sizeAt(MAX_STAMP);
  const first = saved?.number ?? (since === null ? 0 : firstAfter(ledger, since, end));
  const page = beginPage();
  const timer = ledger.beginStep();
  let number = first;
  for (; number < Math.min(end, first + RECORDS_PER_PAGE) && page.length < bytesMax && !timer.isOver(); number++) {
    const { key, timeMs } = ledger.record(number, false);
    const found = ledger.newest(ledger.bucket, key);
    if (found === null || isAbove(stampOf(found), stamp) || (since !== null && !isAbove(stampOf(found), since)))
      continue;
    const value = found.valueBytes.subarray(found.valueStart, found.valueEnd);
    const writtenMs = since === null ? 0 : stampMs(stampOf(found));
    encodeRow({ key: encodeSaved(number, timeMs, key), value, expiryMs: 0, timeMs: writtenMs }, page);
  }
  return endPage(page, number < end ? { key: encodeSaved(number, end, EMPTY_BYTES), beforeMs: 0 } : null);
}

/** The first record that was numbered after the stamp. The stamps of the entries rise with their numbers. */
function firstAfter(ledger: LedgerReader, stamp: Stamp, size: number): number {
  let [low, high] = [0, size];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const found = ledger.newest(ledger.space, recordKey(middle));
    if (found === null || isAbove(stampOf(found), stamp)) high = middle;
    else low = middle + 1;
  }
  return low;
}
