/**
 * Builds a tree (tree.ts) from all its entries, level by level, and writes each page once. Like the rules of
 * balance.ts, these are part of the stored format. Any thread.
 */
import { copyBytes } from "../../core/bytes/bytes.ts";
import { scratchBytes } from "../../core/bytes/slab-bytes.ts";
import type { TreeRoot } from "../../record/collections/head-format.ts";
import {
  type Entry,
  EntryCursor,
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
 * The encoded entries of a new tree, one after the other. They are in the tree's order (`sortKey`), except that those
 * of a hashed tree may have any order if they fit into a head. Keys differ, unless the tree is positional.
 */
export interface OrderedEntries {
  readonly bytes: Uint8Array;
  /** Entry i lies between the offsets i and i + 1. */
  readonly offsets: Uint32Array;
}

/** For a hashed or positional tree. A small hashed one keeps the order of the array, as if they had been inserted. */
export function orderedEntries(order: Order, entries: readonly Entry[]): OrderedEntries {
  let byteCount = 0;
  for (const { key, value } of entries) byteCount += entryBytes(key.length, value.length);
  const places = order === "hashed" && PAGE_START + byteCount > HEAD_BYTES ? hashOrder(entries) : null;
  const bytes = scratchBytes(byteCount);
  const offsets = new Uint32Array(entries.length + 1);
  for (let i = 0; i < entries.length; i++) {
    const { key, value } = entries[places === null ? i : places[i]!]!;
    offsets[i + 1] = writeEntry(bytes, offsets[i]!, key, value);
  }
  return { bytes, offsets };
}

function hashOrder(entries: readonly Entry[]): Uint32Array {
  const hashes = new Float64Array(entries.length);
  for (let i = 0; i < entries.length; i++) hashes[i] = memberHash(entries[i]!.key);
  return ascendingOrder(hashes, (a, b) => (entries[a]!.key < entries[b]!.key ? -1 : 1));
}

export function buildTree(order: Order, entries: OrderedEntries, pages: PageStore): TreeRoot {
  const count = entries.offsets.length - 1;
  const byteCount = entries.offsets[count]!;
  if (PAGE_START + byteCount <= HEAD_BYTES) return { height: 0, count, byteCount, root: leafOf(entries, 0, count) };
  let level = writeLeaves(order, entries, pages);
  for (let height = 1; ; height++) {
    const levelBytes = level.reduce((sum, { encoded }) => sum + encoded.length, PAGE_START);
    if (levelBytes <= PAGE_BYTES || level.length < SPLIT_CHILDREN_MIN)
      return { height, count, byteCount, root: innerPageOf(level) };
    level = writeParents(order, level, height, pages);
  }
}

function writeLeaves(order: Order, entries: OrderedEntries, pages: PageStore): Child[] {
  const { offsets } = entries;
  const leaves: Child[] = [];
  for (let from = 0, to = 0; from < offsets.length - 1; from = to) {
    to = pageEnd(order, offsets, from, 1);
    const key = from === 0 || order === "positional" ? "" : separatorAt(order, entries, from);
    leaves.push(writePage(order, key, leafOf(entries, from, to), 0, pages));
  }
  return leaves;
}

function writeParents(order: Order, children: readonly Child[], height: number, pages: PageStore): Child[] {
  const offsets = new Uint32Array(children.length + 1);
  for (let i = 0; i < children.length; i++) offsets[i + 1] = offsets[i]! + children[i]!.encoded.length;
  const parents: Child[] = [];
  for (let from = 0, to = 0; from < children.length; from = to) {
    to = pageEnd(order, offsets, from, 2);
    parents.push(writePage(order, children[from]!.key, innerPageOf(children.slice(from, to)), height, pages));
  }
  return parents;
}

/** The entry after the page that begins with `from`. Each page but the last has at least `countMin` entries. */
function pageEnd(order: Order, offsets: Uint32Array, from: number, countMin: number): number {
  const offsetMax = offsets[from]! + (order === "positional" ? PAGE_BYTES : KEYED_PAGE_BYTES) - PAGE_START;
  let to = Math.min(from + countMin, offsets.length - 1);
  while (to < offsets.length - 1 && offsets[to + 1]! <= offsetMax) to++;
  return to;
}

/** The key in the parent of the leaf that begins with this entry. */
function separatorAt(order: Order, { bytes, offsets }: OrderedEntries, position: number): string {
  const at = new EntryCursor(bytes, offsets[position - 1]);
  at.next();
  const low = sortKey(order, at.key);
  at.next();
  return shortestAbove(low, sortKey(order, at.key));
}

function writePage(order: Order, key: string, page: Uint8Array, height: number, pages: PageStore): Child {
  const number = pages.allocate();
  pages.write(number, page);
  return { key, encoded: childEntry(order, { key, page }, number, height) };
}

function leafOf({ bytes, offsets }: OrderedEntries, from: number, to: number): Uint8Array {
  const page = scratchBytes(PAGE_START + offsets[to]! - offsets[from]!);
  copyBytes(bytes, offsets[from]!, offsets[to]!, page, PAGE_START);
  return page;
}

function innerPageOf(children: readonly Child[]): Uint8Array {
  return encodePage(children.map(({ encoded }) => encoded).join(""));
}
