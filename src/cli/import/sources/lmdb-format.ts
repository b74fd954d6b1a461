/**
 * Decodes a file of LMDB from a 64-bit little-endian machine (the structures of mdb.c in OpenLDAP's LMDB). Version 1 is
 * LMDB 0.9. Version 2, which the npm package lmdb writes, has a longer page header and counts offsets from its end.
 * LMDB has no checksums, so only damage to the structure can be found.
 *
 *   page         number u64 | version 2: 8 bytes | key size u16 | flags u16 | lower u16 | upper u16 | offsets u16
 *   pages 0, 1   header | magic u32 | version u32 | 16 bytes | free tree | main tree | 8 bytes | transaction u64
 *   tree         page size u32 | flags u16 | depth u16 | 3 counts of pages u64 | entries u64 | root u64
 *   branch node  child u48 | key length u16 | key
 *   leaf node    value length u32 | flags u16 | key length u16 | key | the value, or the number of its first page u64
 */
import type { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { EMPTY_BYTES, equalBytes } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { damaged, readExactly, readerOf, type SourceFile } from "./source-file.ts";

const MAGIC = "dec0efbe";
const HEADER_BYTES_OF_VERSION = new Map([
  [1, 16],
  [2, 24],
]);
/** Where the magic is in the files of 32-bit machines. */
const NARROW_HEADER_BYTES = 12;
const META_BYTES = 160;
const PAGE_BYTES_MIN = 256;
const PAGE_BYTES_MAX = 65_536;
const DEPTH_MAX = 32;
const PAGE = { branch: 0x01, leaf: 0x02, overflow: 0x04, packed: 0x20 } as const;
const PAGE_KINDS = PAGE.branch | PAGE.leaf | PAGE.overflow;
const NODE = { overflow: 0x01, tree: 0x02, several: 0x04 } as const;
const ENCRYPTED = 0x2000;

export interface Tree {
  /** 0 if the tree is empty. */
  readonly depth: number;
  readonly entryCount: number;
  readonly root: number;
}

/** A committed state of the file. */
export interface Snapshot {
  readonly file: SourceFile;
  readonly version: number;
  readonly headerBytes: number;
  readonly pageBytes: number;
  readonly transaction: number;
  readonly main: Tree;
}

export interface Leaf {
  readonly key: Uint8Array;
  /** The named database that the key stands for, if any. */
  readonly database: Tree | null;
  readonly valueCount: number;
  /** The length of the first value. */
  readonly byteCount: number;
  value(): Uint8Array;
}

interface Node {
  /** The length of the value, or in a branch the low bits of the child's number. */
  readonly size: number;
  readonly flags: number;
  readonly key: Uint8Array;
  readonly page: ByteReader;
  /** The offset in the page after the key. */
  readonly dataAt: number;
}

/** The offset of the magic in a file that begins with these bytes; null if it is not of LMDB. */
export function lmdbMagicAt(head: Uint8Array): number | null {
  const offsets = [NARROW_HEADER_BYTES, ...HEADER_BYTES_OF_VERSION.values()];
  return offsets.find((offset) => head.subarray(offset, offset + 4).toHex() === MAGIC) ?? null;
}

/** The latest state. Throws CORRUPTION, or INVALID_ARGUMENT for a variant that cannot be read. */
export function readSnapshot(file: SourceFile): Snapshot {
  const headerBytes = lmdbMagicAt(file.read(0, META_BYTES));
  if (headerBytes === null) throw new EnvelopeError("CORRUPTION", `${file.path} is not a file of LMDB`);
  const first = metaAt(file, 0, headerBytes);
  const second = metaAt(file, first.pageBytes, headerBytes);
  // LMDB 0.9 writes the two pages in turn.
  const isInTurn = first.version > 1 || Math.abs(first.transaction - second.transaction) <= 1;
  if (!isInTurn || first.pageBytes !== second.pageBytes) throw damaged(file, 0, "its two first pages disagree");
  return second.transaction > first.transaction ? second : first;
}

function metaAt(file: SourceFile, offset: number, headerBytes: number): Snapshot {
  const meta = readerOf(readExactly(file, offset, META_BYTES), file, offset);
  meta.skip(headerBytes);
  if (meta.raw(4).toHex() !== MAGIC) throw meta.invalid("the page lacks the mark of LMDB");
  const version = meta.u32() & 0xffff;
  meta.skip(16);
  const [pageBytes, flags] = [meta.u32(), meta.u16()];
  if (HEADER_BYTES_OF_VERSION.get(version) !== headerBytes || (version > 1 && (flags & ENCRYPTED) !== 0)) {
    const what = `is encrypted, of a 32-bit machine or of an unknown version of LMDB (${version})`;
    throw new EnvelopeError("INVALID_ARGUMENT", `${file.path} ${what}: copy it with its own mdb_dump and mdb_load 0.9`);
  }
  if (pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX) throw meta.invalid(`pages of ${pageBytes} bytes`);
  meta.skip(42);
  const main = treeOf(meta);
  meta.skip(8);
  return { file, version, headerBytes, pageBytes, transaction: meta.u64(), main };
}

function treeOf(data: ByteReader): Tree {
  data.skip(6);
  const depth = data.u16();
  data.skip(24);
  const [entryCount, root] = [data.u64(), Number(data.i64())];
  if (depth > DEPTH_MAX || (depth === 0) !== (root === -1)) throw data.invalid(`a tree of depth ${depth}`);
  return { depth, entryCount, root };
}

/** The keys of a tree in its order. A program may define that order, so the key `after` is found by a walk. */
export function* leavesOf(snapshot: Snapshot, tree: Tree, after: Uint8Array | null = null): Generator<Leaf> {
  let entryCount = 0;
  let isAfter = after === null;
  for (const node of nodesOf(snapshot, tree)) {
    const leaf = leafOf(snapshot, node);
    entryCount += leaf.valueCount;
    if (isAfter) yield leaf;
    else isAfter = equalBytes(leaf.key, after!);
  }
  if (entryCount === tree.entryCount) return;
  const offset = Math.max(0, tree.root) * snapshot.pageBytes;
  throw damaged(snapshot.file, offset, `a tree has ${entryCount} entries instead of ${tree.entryCount}`);
}

function* nodesOf(snapshot: Snapshot, tree: Tree): Generator<Node> {
  const { file, pageBytes } = snapshot;
  // Damage can make branches share their children, which would multiply the work at every level.
  let pagesLeft = file.size() / pageBytes;
  function* below(number: number, depth: number): Generator<Node> {
    const page = pageAt(snapshot, number, depth === 1 ? PAGE.leaf : PAGE.branch, pageBytes);
    if (--pagesLeft < 0) throw page.invalid("a tree with more pages than the file");
    const nodes = nodesIn(snapshot, page);
    if (depth === 1) return yield* nodes;
    for (const { size, flags } of nodes) yield* below(size + flags * 2 ** 32, depth - 1);
  }
  if (tree.depth > 0) yield* below(tree.root, tree.depth);
}

function pageAt(
  { file, pageBytes, headerBytes }: Snapshot,
  number: number,
  kind: number,
  byteCount: number,
): ByteReader {
  const page = readerOf(readExactly(file, number * pageBytes, byteCount), file, number * pageBytes);
  const found = page.u64();
  page.offset = headerBytes - 6;
  if (found !== number || (page.u16() & PAGE_KINDS) !== kind) throw page.invalid("not the page that the tree expects");
  return page;
}

function nodesIn({ headerBytes, version }: Snapshot, page: ByteReader): Node[] {
  const { bytes } = page;
  page.over(bytes).skip(headerBytes - 8);
  const [keyBytes, flags, lower] = [page.u16(), page.u16(), page.u16()];
  page.skip(2);
  const base = version === 1 ? 0 : headerBytes;
  const count = (base + lower - headerBytes) / 2;
  if (!Number.isInteger(count) || count < 1) throw page.invalid("a page without entries");
  // A packed page has only keys, all of one length.
  if ((flags & PAGE.packed) !== 0) {
    return Array.from({ length: count }, () => ({ size: 0, flags: 0, key: page.raw(keyBytes), page, dataAt: 0 }));
  }
  const offsets = Array.from({ length: count }, () => base + page.u16());
  if (new Set(offsets).size < count) throw page.invalid("two entries in one place");
  const entriesAt = page.offset;
  return offsets.map((offset) => {
    if (offset < entriesAt || offset % 2 === 1) throw page.invalid("an entry in a wrong place");
    page.offset = offset;
    return { size: page.u32(), flags: page.u16(), key: page.raw(page.u16()), page, dataAt: page.offset };
  });
}

function leafOf(snapshot: Snapshot, { size, flags, key, page: data, dataAt }: Node): Leaf {
  data.offset = dataAt;
  const holding = (value: Uint8Array, valueCount: number, database: Tree | null = null): Leaf => {
    return { key, database, valueCount, byteCount: value.length, value: () => value };
  };
  if (flags === 0) return holding(data.raw(size), 1);
  if (flags === NODE.tree) return holding(EMPTY_BYTES, 1, treeOf(data));
  if (flags === NODE.overflow) {
    const { headerBytes } = snapshot;
    const number = data.u64();
    const value = (): Uint8Array =>
      pageAt(snapshot, number, PAGE.overflow, headerBytes + size).bytes.subarray(headerBytes);
    return { key, database: null, valueCount: 1, byteCount: size, value };
  }
  // Several values of one key are the keys of a page inside the node, or of a tree of their own.
  if (flags === NODE.several) {
    const { bytes } = data;
    const values = nodesIn(snapshot, data.over(data.raw(size)));
    data.over(bytes);
    return holding(values[0]!.key, values.length);
  }
  const values = flags === (NODE.several | NODE.tree) ? treeOf(data) : null;
  const [first] = values === null ? [] : nodesOf(snapshot, values);
  if (values === null || first === undefined) throw data.invalid(`an entry with the flags ${flags} and no value`);
  return holding(first.key, values.entryCount);
}
