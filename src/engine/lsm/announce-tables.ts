/** Announces the blocks and separate values that a look-up or a seek will read (cold-reads.ts). One thread. */
import { MAX_STAMP } from "../../core/stamp.ts";
import { type FoundVersion, VersionKind } from "../../record/version.ts";
import type { Announcement } from "../cold-reads.ts";
import { compareToTarget } from "../sstable/block-cursor.ts";
import { BUCKET_BYTES, writeTableKey } from "../sstable/block-format.ts";
import { FoundEntry, firstTableEndingAt, type Table, tableFor } from "../sstable/table.ts";
import type { Tree } from "./tree.ts";

/**
 * How far an announcement follows a key.
 *
 *   metadata   to the block of its newest version
 *   value      also to a separate value
 *   content    like `value`, and the caller wants the version, to find further reads in it
 */
export type Need = "metadata" | "value" | "content";

const FOUND = new FoundEntry();

/** For "content", returns the version in the first run that has one. It is valid until the next `yield`. */
export function* announceLookUp(
  tree: Tree,
  bucket: number,
  key: Uint8Array,
  keyHash: number,
  need: Need,
): Announcement<FoundVersion | null> {
  const target = tableKey(bucket, key);
  const tables: Table[] = [];
  for (const run of tree.layout.runs) {
    const table = tableFor(run, target, target.length);
    if (table?.damage === null && table.passesFilter(keyHash)) tables.push(table);
  }
  for (const table of tables) {
    announceBlock(tree, table, table.findBlock(target, target.length));
    const mayLeadOn = need === "content" || (need === "value" && table.valueBytes > 0);
    if (!mayLeadOn && table === tables.at(-1)) break;
    yield;
    if (!table.findUnfiltered(target, target.length, MAX_STAMP, FOUND)) continue;
    if (FOUND.kind === VersionKind.pointer && need !== "metadata") tree.valueFiles.announce(FOUND.value, tree.cold);
    return FOUND;
  }
  return null;
}

/** Announces the block of each run at which a cursor begins. */
export function announceSeek(tree: Tree, bucket: number, key: Uint8Array): void {
  const target = tableKey(bucket, key);
  for (const run of tree.layout.runs) {
    const table = run[firstTableEndingAt(run, target, target.length)];
    if (table?.damage !== null) continue;
    const { smallest } = table.footer;
    const isBefore = compareToTarget(smallest, 0, smallest.length, target, target.length) >= 0;
    announceBlock(tree, table, isBefore ? 0 : table.findBlock(target, target.length));
  }
}

function announceBlock({ cold }: Tree, table: Table, block: number): void {
  const { blockOffsets } = table.stored!;
  const start = blockOffsets[block]!;
  if (cold.admit(table, start, blockOffsets[block + 1]! - start)) table.announceBlock(block);
}

function tableKey(bucket: number, key: Uint8Array): Uint8Array {
  const target = new Uint8Array(key.length + BUCKET_BYTES);
  writeTableKey(target, bucket, key);
  return target;
}
