/**
 * The pages of a collection. They lie in the companion space `pages` (core/companions.ts), in the shard of their head.
 *
 *   key       id of the collection (ID_BYTES), u40 number
 *   value     u40 revision of the head that wrote the page, then
 *               number 0                 the key of the head, which *owns* the pages
 *               below TRASH_FIRST        a leaf or an inner page of a tree: entries
 *               from TRASH_FIRST on      the roots of subtrees that were cut off: entries (u40 number, u8 height)
 *
 *   entry     varint key bytes, varint value bytes, key, value
 *   child     the value of an inner entry: u40 number; in a tree with ranks also u40 entries, u40 bytes of the entries
 *
 * The key of an inner entry is the lowest that its child may hold; that of the first entry has no meaning. Numbers are
 * big-endian, and varints are LEB128. Page numbers are never reused, so a page belongs to a head unless its revision is
 * greater. A page is handled as a string with one character for each byte. Any thread.
 */
import { byteString, writeLatin1 } from "../../core/bytes/bytes.ts";

export const ID_BYTES = 16;
export const U40_BYTES = 5;
export const PAGE_KEY_BYTES = ID_BYTES + U40_BYTES;
export const OWNER_PAGE = 0;
export const TRASH_FIRST = 2 ** 39;

/** The changed pages of a collection by their numbers, as they are stored. Null: the page is deleted. */
export type Pages = Map<number, string | null>;

export function u32Text(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

export function u40Text(value: number): string {
  const top = Math.floor(value / 2 ** 32);
  return String.fromCharCode(top, value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

export function u32At(text: string, at: number): number {
  const high = (text.charCodeAt(at) << 8) | text.charCodeAt(at + 1);
  return ((high << 16) | (text.charCodeAt(at + 2) << 8) | text.charCodeAt(at + 3)) >>> 0;
}

export function u40At(text: string, at: number): number {
  const top = text.charCodeAt(at);
  return top === 0 ? u32At(text, at + 1) : top * 2 ** 32 + u32At(text, at + 1);
}

export function pageKey(id: string, number: number): Uint8Array {
  const key = new Uint8Array(PAGE_KEY_BYTES);
  writePageKey(id, number, key);
  return key;
}

export function writePageKey(id: string, number: number, key: Uint8Array): void {
  writeLatin1(id, key, 0);
  key[ID_BYTES] = Math.floor(number / 2 ** 32);
  for (let i = 1; i < U40_BYTES; i++) key[ID_BYTES + i] = number >>> (32 - 8 * i);
}

export function decodePageKey(key: Uint8Array): { readonly id: string; readonly number: number } {
  const text = byteString(key);
  return { id: text.slice(0, ID_BYTES), number: u40At(text, ID_BYTES) };
}

export function encodePage(revision: number, content: string): string {
  return u40Text(revision) + content;
}

export function revisionOf(page: string): number {
  return u40At(page, 0);
}

export function contentOf(page: string): string {
  return page.slice(U40_BYTES);
}

function varint(value: number): string {
  return value < 128 ? String.fromCharCode(value) : String.fromCharCode((value & 127) | 128) + varint(value >>> 7);
}

export function encodeEntry(key: string, value: string): string {
  const isShort = (key.length | value.length) < 128;
  const lengths = isShort ? String.fromCharCode(key.length, value.length) : varint(key.length) + varint(value.length);
  return lengths + key + value;
}

/** Without `count`, the child is one of a tree without ranks. */
export function encodeChild(key: string, number: number, count?: number, byteCount = 0): string {
  return encodeEntry(key, u40Text(number) + (count === undefined ? "" : u40Text(count) + u40Text(byteCount)));
}

export function encodeTrash(number: number, height: number): string {
  return encodeEntry(u40Text(number), String.fromCharCode(height));
}

export function decodeTrash(content: string): { readonly number: number; readonly height: number }[] {
  return entriesIn(content).map(({ key, value }) => ({ number: u40At(key, 0), height: value.charCodeAt(0) }));
}

/** The numbers of the children of an inner page. */
export function childrenIn(content: string): number[] {
  return entriesIn(content).map(({ value }) => u40At(value, 0));
}

export interface Entry {
  readonly key: string;
  readonly value: string;
}

export function entriesIn(content: string): Entry[] {
  const entries: Entry[] = [];
  for (const at = new EntryCursor(content); at.next(); ) entries.push({ key: at.key, value: at.value });
  return entries;
}

/** Walks entries without creating strings. Invalid lengths give wrong entries, but every walk ends. */
export class EntryCursor {
  readonly page: string;
  start = 0;
  keyStart = 0;
  keyEnd = 0;
  /** The offset of the next entry. */
  end: number;

  constructor(page: string, offset = 0) {
    this.page = page;
    this.end = offset;
  }

  /** False at the end of the page; `start` is then its length. */
  next(): boolean {
    const { page, end } = this;
    this.start = end;
    if (end >= page.length) return false;
    let keyBytes = page.charCodeAt(end);
    let valueBytes = page.charCodeAt(end + 1) | 0;
    this.keyStart = end + 2;
    if ((keyBytes | valueBytes) >= 128) {
      this.keyStart = end;
      keyBytes = this.#varint();
      valueBytes = this.#varint();
    }
    this.keyEnd = this.keyStart + keyBytes;
    this.end = this.keyEnd + valueBytes;
    return true;
  }

  /** Returns to an entry that was passed. */
  moveTo(offset: number): void {
    this.end = offset;
    this.next();
  }

  get key(): string {
    return this.page.slice(this.keyStart, this.keyEnd);
  }

  get value(): string {
    return this.page.slice(this.keyEnd, this.end);
  }

  /** The fields of an inner entry. */
  get child(): number {
    return u40At(this.page, this.keyEnd);
  }

  get childCount(): number {
    return u40At(this.page, this.keyEnd + U40_BYTES);
  }

  get childBytes(): number {
    return u40At(this.page, this.keyEnd + 2 * U40_BYTES);
  }

  /** Negative if the entry's key sorts before this one. */
  compare(key: string): number {
    const { page, keyStart } = this;
    const length = this.keyEnd - keyStart;
    for (let i = 0, shared = Math.min(length, key.length); i < shared; i++) {
      const difference = page.charCodeAt(keyStart + i) - key.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** Compares from the end, because members often share a prefix. */
  hasKey(key: string): boolean {
    const { page, keyStart } = this;
    if (this.keyEnd - keyStart !== key.length) return false;
    for (let i = key.length - 1; i >= 0; i--) if (page.charCodeAt(keyStart + i) !== key.charCodeAt(i)) return false;
    return true;
  }

  #varint(): number {
    let value = 0;
    for (let shift = 0, byte = 128; byte >= 128 && shift < 28; shift += 7) {
      byte = this.page.charCodeAt(this.keyStart++);
      value |= (byte & 127) << shift;
    }
    return value;
  }
}

/** The hash that orders the pages of hashes and sets: FNV-1a with the finalizer of MurmurHash3. It is stored. */
export function memberHash(member: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < member.length; i++) hash = Math.imul(hash ^ member.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
