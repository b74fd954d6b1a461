/**
 * Finds tables that hold only expired changes of a feed. The keys of a feed ascend with time, so ordinary compactions may never
 * reach such a table again. It reads one block of each table of a feed, once. One thread.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { PickState } from "./compaction-choice.ts";
import { companionKindOf } from "../../core/companions.ts";
import { RunCursor } from "../cursors/run-cursor.ts";
import type { Table } from "../table/table.ts";

const LAST_EXPIRY = new WeakMap<Table, number>();

/** A free table whose last version has expired, or null. Throws CORRUPTION. */
export function agedFeedTable({ layout, claims, rewritten }: PickState, expireBeforeMs: number): Table | null {
  for (const [bucket, tables] of layout.tablesOfOneBucket) {
    if (companionKindOf(bucket)?.expiresInOrder !== true) continue;
    for (const table of tables) {
      if (table.damage !== null || claims.has(table) || rewritten.has(table.record.number)) continue;
      const expiryMs = LAST_EXPIRY.get(table) ?? readLastExpiry(table, bucket);
      if (expiryMs !== 0 && expiryMs <= expireBeforeMs) return table;
    }
  }
  return null;
}

function readLastExpiry(table: Table, bucket: number): number {
  const cursor = new RunCursor([table]);
  cursor.seekBefore(bucket + 1, EMPTY_BYTES);
  LAST_EXPIRY.set(table, cursor.expiryMs);
  return cursor.expiryMs;
}
