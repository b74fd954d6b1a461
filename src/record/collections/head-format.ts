/**
 * The head of a collection: the value of its key. The kind of the version is the type of the collection. A small
 * collection has no pages, because the roots of its trees are leaves.
 *
 *   offset  bytes
 *        0      1  version, 1. It also fixes how pages are split and merged, because all replicas need equal pages
 *        1      5  revision, which every change raises
 *        6      5  the next unused page number
 *       11     11  first tree: u8 height (0: the root is a leaf), u40 entries, u40 bytes of the entries
 *       22     11  second tree
 *       33         entry: the id (empty until the first page is written), and the meta data of the type
 *                  entry: the roots of the two trees
 *
 * page-format.ts describes numbers and entries. Any thread.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import { EntryCursor, encodeEntry, U40_BYTES, u40At, u40Text } from "./page-format.ts";

const VERSION = "\x01";
const FIRST_TREE = 11;
const SECOND_TREE = 22;
export const FIXED_BYTES = 33;
const NO_TREE = "\0".repeat(SECOND_TREE - FIRST_TREE);

export interface TreeRoot {
  readonly height: number;
  readonly count: number;
  readonly byteCount: number;
  readonly root: string;
}

export interface Head {
  readonly revision: number;
  readonly nextPage: number;
  readonly id: string;
  readonly meta: string;
  readonly first: TreeRoot;
  readonly second: TreeRoot;
}

const EMPTY_TREE: TreeRoot = { height: 0, count: 0, byteCount: 0, root: "" };
export const EMPTY_HEAD: Head = { revision: 0, nextPage: 1, id: "", meta: "", first: EMPTY_TREE, second: EMPTY_TREE };

export function encodeHead({ revision, nextPage, id, meta, first, second }: Head): string {
  const fixed = VERSION + u40Text(revision) + u40Text(nextPage) + encodeTree(first) + encodeTree(second);
  return fixed + encodeEntry(id, meta) + encodeEntry(first.root, second.root);
}

function encodeTree({ height, count, byteCount }: TreeRoot): string {
  return count === 0 ? NO_TREE : String.fromCharCode(height) + u40Text(count) + u40Text(byteCount);
}

/** Null if it is no head of this version. */
export function decodeHead(head: string): Head | null {
  const at = new EntryCursor(head, FIXED_BYTES);
  if (head[0] !== VERSION || !at.next()) return null;
  const { key: id, value: meta } = at;
  if (!at.next() || at.end !== head.length) return null;
  const [first, second] = [treeAt(head, FIRST_TREE, at.key), treeAt(head, SECOND_TREE, at.value)];
  return { revision: u40At(head, 1), nextPage: u40At(head, 1 + U40_BYTES), id, meta, first, second };
}

function treeAt(head: string, at: number, root: string): TreeRoot {
  if (root === "") return EMPTY_TREE;
  return { height: head.charCodeAt(at), count: u40At(head, at + 1), byteCount: u40At(head, at + 1 + U40_BYTES), root };
}

/** The id of the pages; empty if there are none. */
export function idOf(head: string): string {
  const at = new EntryCursor(head, FIXED_BYTES);
  return at.next() ? at.key : "";
}

/** The size of the whole collection whose head begins at `start`, as quotas count it. Results hold a u32. */
export function collectionBytes(bytes: Uint8Array, start = 0): number {
  if (start + FIXED_BYTES > bytes.length) return FIXED_BYTES;
  const fixed = byteString(bytes, start, start + FIXED_BYTES);
  const byteCount = u40At(fixed, FIRST_TREE + 1 + U40_BYTES) + u40At(fixed, SECOND_TREE + 1 + U40_BYTES);
  return Math.min(FIXED_BYTES + byteCount, 2 ** 32 - 1);
}
