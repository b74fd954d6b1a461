/**
 * Selects what to collect next: the files with too few live bytes, and the table that points to most of these. Files that belong
 * to the log are skipped, because the log keeps them in any case; so are quarantined files. Pure functions.
 */
import type { ValueFileId } from "../../core/ids.ts";
import type { TableRecord, ValueFileRecord } from "../manifest-format.ts";
import type { Table } from "../table/table.ts";
import type { ValueLiveness } from "../values/value-liveness.ts";
import { isLogSegment } from "../values/value-pointer-format.ts";
import { VALUE_SEGMENT_HEADER_BYTES } from "../values/value-segment-format.ts";

/** A table, and the files from which its values are moved. */
export interface CollectionPick<T = Table> {
  readonly table: T;
  readonly files: ReadonlySet<ValueFileId>;
}

/**
 * Null if nothing is due. `tables` are those that no running job uses. `mayBeEmptied` tells whether the file has left the log and
 * is not damaged.
 */
export function pickCollection<T extends { readonly record: TableRecord }>(
  tables: Iterable<T>,
  listed: ReadonlyMap<ValueFileId, ValueFileRecord>,
  liveness: ValueLiveness,
  collectBelow: number,
  mayBeEmptied: (id: ValueFileId) => boolean,
): CollectionPick<T> | null {
  const files = new Set<ValueFileId>();
  for (const file of listed.values()) {
    const share = liveness.bytesIn(file.id) / commandBytesMax(file);
    if (share < collectBelow && mayBeEmptied(file.id)) files.add(file.id);
  }
  let picked: T | null = null;
  let most = 0;
  for (const table of files.size === 0 ? [] : tables) {
    let byteCount = 0;
    for (const reference of table.record.references ?? [])
      if (files.has(reference.file)) byteCount += reference.byteCount;
    if (byteCount <= most) continue;
    most = byteCount;
    picked = table;
  }
  return picked === null ? null : { table: picked, files };
}

/** Upper bound of the live bytes in a file. A new value segment reaches it. */
function commandBytesMax({ id, fileBytes }: ValueFileRecord): number {
  return isLogSegment(id) ? fileBytes : fileBytes - VALUE_SEGMENT_HEADER_BYTES;
}
