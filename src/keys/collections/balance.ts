/**
 * Splits and merges the pages of a tree (tree.ts). These rules are part of the stored format: every replica applies a
 * command to its own pages, and a patch or a repair relies on equal outcomes. Changing them needs a new version of the
 * head. Any thread.
 */
import { equalBytes } from "../../core/bytes/bytes.ts";
import {
  contentOf,
  EntryCursor,
  encodePage,
  PAGE_START,
  encodeChild,
  encodeEntry,
  entriesIn,
  memberHash,
  u32Text,
} from "../../record/collections/page-format.ts";
import type { LeafSpan } from "./leaf-span.ts";

/** The longest leaf in a head, and the longest page. A longer entry has a leaf of its own. */
export const HEAD_BYTES = 4096;
export const PAGE_BYTES = 1024;
const MERGED_BELOW_BYTES = PAGE_BYTES / 4;
/** Inner pages with fewer entries stay whole, so that long keys cannot make a tree grow without end. */
export const SPLIT_CHILDREN_MIN = 4;

export type Order = "hashed" | "sorted" | "positional";

/** The pages of one collection. Each method may refuse the command. */
export interface PageStore {
  read(number: number): Uint8Array;
  /** The array must not be that of a stored page. */
  write(number: number, page: Uint8Array): void;
  /** An unused number. */
  allocate(): number;
  /** Gives up a page, and at a height above 0 also all pages below it. */
  discard(number: number, height: number): void;
  changed(): void;
  willRead(byteCount: number): void;
  /** See `KeyVersions`. */
  announceLeaves?(span: LeafSpan): boolean;
}

/** The effect of one entry's change. Queues grow and shrink at an `edge`, where pages stay full and are not merged. */
export interface Change {
  readonly countChange: number;
  readonly byteChange: number;
  readonly edge: "first" | "last" | null;
}

interface Shape {
  readonly order: Order;
  readonly height: number;
  readonly pages: PageStore;
}

interface Piece {
  /** The key of its entry in the parent. */
  readonly key: string;
  readonly page: Uint8Array;
}

/** The text that orders a key among the pages. */
export function sortKey(order: Order, key: string): string {
  return order === "hashed" ? u32Text(memberHash(key)) + key : key;
}

/**
 * Stores the new content of the child that `at` names. Returns the parent's new content, or null if it keeps its
 * children. The caller then adds the change to the counts in `at`.
 */
export function settleChild(
  tree: Shape,
  at: EntryCursor,
  height: number,
  page: Uint8Array,
  change: Change,
): Uint8Array | null {
  const { pages, order } = tree;
  const { child } = at;
  if (page.length === PAGE_START) {
    pages.discard(child, 0);
    return replaced(at, at, "");
  }
  if (page.length > PAGE_BYTES) {
    const old = pages.read(child);
    const isOld = (piece: Piece): boolean => equalBytes(piece.page.subarray(PAGE_START), old.subarray(PAGE_START));
    const pieces = split(order, page, height, at.key, change.edge);
    // A piece that equals the old page, such as a long entry, is not written again.
    const heir = pieces.find(isOld) ?? pieces[0];
    const entries = pieces.map((piece) => {
      const number = piece === heir ? child : pages.allocate();
      if (piece !== heir || !isOld(piece)) pages.write(number, piece.page);
      return childEntry(order, piece, number, height);
    });
    return replaced(at, at, entries.join(""));
  }
  const isSparse = page.length < MERGED_BELOW_BYTES && change.byteChange < 0 && change.edge === null;
  const merged = isSparse ? mergeChild(tree, at, height, page) : null;
  if (merged === null) pages.write(child, page);
  return merged;
}

/** The page of two cursors, with other entries instead of those from the first to the second. */
function replaced({ page, start }: EntryCursor, { end }: EntryCursor, entries: string): Uint8Array {
  return encodePage(contentOf(page, PAGE_START, start) + entries + contentOf(page, end));
}

/** Moves a root that is too long into pages. Returns the root above them, or null if it cannot be split. */
export function splitRoot({ order, height, pages }: Shape, root: Uint8Array, edge: Change["edge"]): Uint8Array | null {
  const pieces = split(order, root, height, "", edge);
  if (height > 0 && pieces.length === 1) return null;
  const entries = pieces.map((piece) => {
    const number = pages.allocate();
    pages.write(number, piece.page);
    return childEntry(order, piece, number, height);
  });
  return encodePage(entries.join(""));
}

/** Joins a child with its next sibling, or the last child with the one before. Null if the two exceed a page. */
function mergeChild({ order, pages }: Shape, at: EntryCursor, height: number, page: Uint8Array): Uint8Array | null {
  const sibling = new EntryCursor(at.page, at.end);
  if (!sibling.next()) {
    if (at.start === PAGE_START) return null;
    for (sibling.moveTo(PAGE_START); sibling.end < at.start; ) sibling.next();
  }
  const [left, right] = sibling.start < at.start ? [sibling, at] : [at, sibling];
  const other = pages.read(sibling.child);
  if (page.length + other.length > PAGE_BYTES) return null;
  const first = new EntryCursor(right === at ? page : other);
  first.next();
  // The first key of an inner page has no meaning, but now it comes into the middle.
  const rest = encodeEntry(height > 0 ? right.key : first.key, first.value) + contentOf(first.page, first.end);
  const joined = { key: left.key, page: encodePage(contentOf(left === at ? page : other) + rest) };
  pages.write(left.child, joined.page);
  pages.discard(right.child, 0);
  return replaced(left, right, childEntry(order, joined, left.child, height));
}

function split(order: Order, page: Uint8Array, height: number, firstKey: string, edge: Change["edge"]): Piece[] {
  const entries = entriesIn(page).map(({ key, value }) => ({
    key: height === 0 ? sortKey(order, key) : key,
    encoded: encodeEntry(key, value),
  }));
  if (height > 0 && entries.length < SPLIT_CHILDREN_MIN) return [{ key: firstKey, page }];
  if (height === 0 && order === "hashed") entries.sort((a, b) => (a.key < b.key ? -1 : 1));
  const fullBytes = edge === null ? Math.min(page.length / 2, (3 / 4) * PAGE_BYTES) : PAGE_BYTES;
  const countMin = height === 0 ? 1 : 2;
  const pieces: Piece[] = [];
  let [key, piece, count] = [firstKey, "", 0];
  for (const [i, entry] of entries.entries()) {
    const isFull = piece.length >= fullBytes || PAGE_START + piece.length + entry.encoded.length > PAGE_BYTES;
    if ((isFull && count >= countMin) || (edge === "first" && i === 1)) {
      pieces.push({ key, page: encodePage(piece) });
      key = order === "positional" ? "" : height > 0 ? entry.key : shortestAbove(entries[i - 1]!.key, entry.key);
      [piece, count] = ["", 0];
    }
    piece += entry.encoded;
    count += 1;
  }
  return [...pieces, { key, page: encodePage(piece) }];
}

/** The shortest prefix of `high` that sorts after `low`. */
export function shortestAbove(low: string, high: string): string {
  let shared = 0;
  while (shared < low.length && low[shared] === high[shared]) shared += 1;
  return high.slice(0, shared + 1);
}

/** The encoded entry of a page in its parent. */
export function childEntry(order: Order, { key, page }: Piece, number: number, height: number): string {
  if (order === "hashed") return encodeChild(key, number);
  let [count, byteCount] = [0, 0];
  for (const at = new EntryCursor(page); at.next(); ) {
    count += height === 0 ? 1 : at.childCount;
    byteCount += height === 0 ? at.end - at.start : at.childBytes;
  }
  return encodeChild(key, number, count, byteCount);
}
