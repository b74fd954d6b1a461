/**
 * Builds a tree (tree.ts) from all its entries, level by level, and writes each page once. Like the rules of
 * balance.ts, these are part of the stored format. Any thread.
 */
import { scratchBytes } from "../../core/bytes/slab-bytes.ts";
import type { TreeRoot } from "../../record/collections/head-format.ts";
import {
  type Entry,
  encodePage,
  entryBytes,
  memberHash,
  PAGE_START,
  writeEntry,
} from "../../record/collections/page-format.ts";
import { ascendingOrder } from "./ascending-order.ts";
import {
  childEntry,
  HEAD_BYTES,
  type Order,
  PAGE_BYTES,
  type PageStore,
  SPLIT_CHILDREN_MIN,
  shortestAbove,
  sortKey,
} from "./balance.ts";

/** A page that is found by key keeps some room, or the first insertion into each would split it. */
const KEYED_PAGE_BYTES = (7 / 8) * PAGE_BYTES;

/** A page as its parent names it. */
interface Child {
  readonly key: string;
  readonly encoded: string;
}

/**
 * The entries of a new tree, by their positions from 0. They are in the tree's order (`sortKey`), except that those of
 * a hashed tree may have any order if they fit into a head. Keys differ, unless the tree is positional.
 */
export interface OrderedEntries {
  readonly count: number;
  readonly bytesAt: (position: number) => number;
  keyAt(position: number): string;
  /** Returns the offset after the entry. */
  write(position: number, page: Uint8Array, offset: number): number;
}

/** For a hashed or positional tree. A small hashed one keeps the order of the array, as if they had been inserted. */
export function orderedEntries(order: Order, entries: readonly Entry[]): OrderedEntries {
  const sizes = entries.map(({ key, value }) => entryBytes(key.length, value.length));
  const isKept = order !== "hashed" || sizes.reduce((sum, size) => sum + size, PAGE_START) <= HEAD_BYTES;
  const hashes = isKept ? null : entries.map(({ key }) => memberHash(key));
  const places = hashes && ascendingOrder(hashes, (a, b) => (entries[a]!.key < entries[b]!.key ? -1 : 1));
  const placeOf = (position: number): number => (places === null ? position : places[position]!);
  return {
    count: entries.length,
    bytesAt: (position) => sizes[placeOf(position)]!,
    keyAt: (position) => entries[placeOf(position)]!.key,
    write(position, page, offset) {
      const { key, value } = entries[placeOf(position)]!;
      return writeEntry(page, offset, key, value);
    },
  };
}

export function buildTree(order: Order, entries: OrderedEntries, pages: PageStore): TreeRoot {
  const { count } = entries;
  let byteCount = 0;
  for (let i = 0; i < count; i++) byteCount += entries.bytesAt(i);
  if (PAGE_START + byteCount <= HEAD_BYTES)
    return { height: 0, count, byteCount, root: leafOf(entries, 0, count, PAGE_START + byteCount) };
  let level = writeLeaves(order, entries, pages);
  for (let height = 1; ; height++) {
    const levelBytes = level.reduce((sum, { encoded }) => sum + encoded.length, PAGE_START);
    if (levelBytes <= PAGE_BYTES || level.length < SPLIT_CHILDREN_MIN)
      return { height, count, byteCount, root: innerPageOf(level) };
    level = writeParents(order, level, height, pages);
  }
}

function writeLeaves(order: Order, entries: OrderedEntries, pages: PageStore): Child[] {
  const leaves: Child[] = [];
  const sortKeyAt = (i: number): string => sortKey(order, entries.keyAt(i));
  fillPages(order, entries.count, 1, entries.bytesAt, (from, to, byteCount) => {
    const key = from === 0 || order === "positional" ? "" : shortestAbove(sortKeyAt(from - 1), sortKeyAt(from));
    leaves.push(writePage(order, key, leafOf(entries, from, to, byteCount), 0, pages));
  });
  return leaves;
}

function writeParents(order: Order, children: readonly Child[], height: number, pages: PageStore): Child[] {
  const parents: Child[] = [];
  const bytesAt = (i: number): number => children[i]!.encoded.length;
  fillPages(order, children.length, 2, bytesAt, (from, to) => {
    parents.push(writePage(order, children[from]!.key, innerPageOf(children.slice(from, to)), height, pages));
  });
  return parents;
}

/** Divides `count` entries into pages. Each page but the last has at least `countMin` of them. */
function fillPages(
  order: Order,
  count: number,
  countMin: number,
  bytesAt: (index: number) => number,
  take: (from: number, to: number, byteCount: number) => void,
): void {
  const bytesMax = order === "positional" ? PAGE_BYTES : KEYED_PAGE_BYTES;
  let from = 0;
  let byteCount = PAGE_START;
  for (let i = 0; i < count; i++) {
    const added = bytesAt(i);
    if (byteCount + added > bytesMax && i - from >= countMin) {
      take(from, i, byteCount);
      from = i;
      byteCount = PAGE_START;
    }
    byteCount += added;
  }
  take(from, count, byteCount);
}

function writePage(order: Order, key: string, page: Uint8Array, height: number, pages: PageStore): Child {
  const number = pages.allocate();
  pages.write(number, page);
  return { key, encoded: childEntry(order, { key, page }, number, height) };
}

function leafOf(entries: OrderedEntries, from: number, to: number, byteCount: number): Uint8Array {
  const page = scratchBytes(byteCount);
  for (let i = from, at = PAGE_START; i < to; i++) at = entries.write(i, page, at);
  return page;
}

function innerPageOf(children: readonly Child[]): Uint8Array {
  return encodePage(children.map(({ encoded }) => encoded).join(""));
}
