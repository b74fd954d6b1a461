/**
 * Divides sorted rows into parts, and computes the patch between two states of a part. The keys decide where a part
 * ends (content-defined chunking, as in LBFS: Muthitacharoen et al., 2001), so a change affects only the part in which
 * it lies.
 */
import { decodeRows, encodeRow, type Row } from "../../core/reports/backup-row-format.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { compareBytes, concatBytes } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";

const PART_BYTES_MEAN = 1024 * 1024;
const PART_BYTES_MAX = 4 * 1024 * 1024;
/** No bucket has this seed, so the ends do not depend on the shard. */
const END_SEED = 0xfeed_beef;

export async function* splitIntoParts(
  pages: AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>,
): AsyncGenerator<readonly Row[]> {
  let part: Row[] = [];
  let byteCount = 0;
  for await (const rows of pages) {
    for (const row of rows) {
      part.push(row);
      byteCount += row.bytes.length;
      if (byteCount < PART_BYTES_MAX && !endsPart(row)) continue;
      yield part;
      part = [];
      byteCount = 0;
    }
  }
  if (part.length > 0) yield part;
}

/** Rows of the log are never shared, and repeat their keys, so only the size ends their files. */
function endsPart({ key, bytes, timeMs }: Row): boolean {
  return timeMs === 0 && (murmur3(key, 0, key.length, END_SEED) >>> 0) % PART_BYTES_MEAN < bytes.length;
}

export function joinRows(rows: readonly Row[]): Uint8Array {
  return concatBytes(rows.map(({ bytes }) => bytes));
}

/** The encoded rows that turn `base` into `rows`. */
export function patchOf(base: readonly Row[], rows: readonly Row[]): Uint8Array {
  const patch = new ByteWriter();
  merge(base, rows, (old, row) => {
    if (row === undefined) encodeRow({ key: old!.key, value: null, expiryMs: 0, timeMs: 0 }, patch);
    else if (old === undefined || Buffer.compare(old.bytes, row.bytes) !== 0) patch.raw(row.bytes);
  });
  return patch.written();
}

export function patched(base: readonly Row[], patch: readonly Row[]): Row[] {
  const rows: Row[] = [];
  merge(base, patch, (old, change) => {
    if (change?.value !== null) rows.push(change ?? old!);
  });
  return rows;
}

/** Visits every key of two sorted lists once, with the row of each list that has it. */
function merge(left: readonly Row[], right: readonly Row[], visit: (left?: Row, right?: Row) => void): void {
  for (let l = 0, r = 0; l < left.length || r < right.length; ) {
    const order = l === left.length ? 1 : r === right.length ? -1 : compareBytes(left[l]!.key, right[r]!.key);
    visit(order <= 0 ? left[l++] : undefined, order >= 0 ? right[r++] : undefined);
  }
}

/** The entries of a scan as rows, for a quorum bucket. */
export function scannedRows(entries: readonly Pick<Row, "key" | "value" | "expiryMs">[]): readonly Row[] {
  const rows = new ByteWriter();
  for (const entry of entries) encodeRow({ ...entry, timeMs: 0 }, rows);
  return decodeRows(rows.written(), "a page of a scan");
}
