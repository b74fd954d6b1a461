/**
 * The entries of indexes, in the companion space of their bucket. An index has *parts*: one for its ordered fields
 * together, or one for each if they are separate, and one for each vector. Keys are byte strings here.
 *
 *   head                 u32 big-endian number of the index, u8 number of the part
 *
 *   key                  value
 *   head, values, key    u16: twice the length of the values, plus 1 if the document has no other entry in the part
 *   head, 00, key        the vector as float32s
 *   head, F0, key        u16 2: a *wide* document, which would have too many entries. Every query of the part reads it
 *   head, F1             empty: the part has had a wide document
 *
 * The values (value-format.ts) are one of each field, and a document has an entry for each combination. It has none
 * without the first field. An entry expires with its key. Its stamp is that of the version that added it. Any thread.
 */
import { covers, type IndexDefinition, type IndexField, isOrdered } from "./definition.ts";
import type { Document } from "./json-document.ts";
import { cutValue, MISSING } from "./value-format.ts";

export const HEAD_BYTES = 5;
export const VECTOR = "\x00";
export const WIDE = "\xf0";
export const HAS_WIDE = "\xf1";
/** The lowest key of the space, and one above all its keys. */
export const ENTRY_BOUNDS = [Uint8Array.of(0), new Uint8Array(HEAD_BYTES).fill(0xff)] as const;

/** The entries of one document in one part. */
export const ENTRIES_MAX = 256;
/** Each entry repeats the key of its document. */
const REPEATED_KEY_BYTES_MAX = 64 * 1024;

export interface Part {
  readonly index: IndexDefinition;
  readonly head: string;
  /** Ordered fields, or one vector. */
  readonly fields: readonly IndexField[];
}

export interface Entry {
  readonly key: string;
  readonly value: Uint8Array;
}

/** A key of the bucket with its value; the document is null if the value is not of the kind that the index reads. */
export interface KeyedDocument {
  readonly key: string;
  readonly document: Document | null;
}

const PARTS = new WeakMap<IndexDefinition, readonly Part[]>();
const NO_ENTRIES: readonly Entry[] = [];
/** The values of entries, by their u16. */
const SHAPES: Uint8Array[] = [];

export function partsOf(index: IndexDefinition): readonly Part[] {
  const known = PARTS.get(index);
  if (known !== undefined) return known;
  const ordered = index.fields.filter(isOrdered);
  const vectors = index.fields.filter(({ type }) => type === "vector").map((field) => [field]);
  const groups = index.isSeparate || ordered.length === 0 ? ordered.map((field) => [field]) : [ordered];
  const headAt = (part: number): string => headOf(index.number) + String.fromCharCode(part);
  const parts = [...groups, ...vectors].map((fields, part) => ({ index, fields, head: headAt(part) }));
  PARTS.set(index, parts);
  return parts;
}

/** The keys of all entries of an index begin with this. */
export function headOf(number: number): string {
  return String.fromCharCode(number >>> 24, (number >>> 16) & 0xff, (number >>> 8) & 0xff, number & 0xff);
}

export function entriesOf({ index, head, fields }: Part, { key, document }: KeyedDocument): readonly Entry[] {
  if (document === null || !covers(index.prefixes, key)) return NO_ENTRIES;
  if (fields[0]!.type === "vector") {
    const floats = document.vectorOf(fields[0]!);
    return floats === null ? NO_ENTRIES : [{ key: head + VECTOR + key, value: new Uint8Array(floats.buffer) }];
  }
  let rows = [""];
  for (const field of fields) {
    const found = document.fewValuesOf(field, ENTRIES_MAX);
    if (found === null) return [wideEntry(head, key)];
    if (found.length === 0 && field === fields[0]) return NO_ENTRIES;
    if (found.length <= 1) {
      for (let i = 0; i < rows.length; i++) rows[i] += cutValue(found[0] ?? MISSING);
      continue;
    }
    const values = [...new Set(found)];
    const count = rows.length * values.length;
    if (count > ENTRIES_MAX || (count - 1) * key.length > REPEATED_KEY_BYTES_MAX) return [wideEntry(head, key)];
    rows = rows.flatMap((row) => values.map((value) => row + cutValue(value)));
  }
  return rows.map((row) => ({ key: head + row + key, value: shapeOf(row.length, rows.length === 1) }));
}

/** Where the document's key begins in the key of an entry with this value. */
export function keyStartOf(value: Uint8Array): number {
  return HEAD_BYTES + (value.length === 2 ? (value[0]! | (value[1]! << 8)) >>> 1 : VECTOR.length);
}

export function isOnlyEntry(value: Uint8Array): boolean {
  return (value[0]! & 1) === 1;
}

export function isWide({ key }: Entry): boolean {
  return key[HEAD_BYTES] === WIDE;
}

function wideEntry(head: string, key: string): Entry {
  return { key: head + WIDE + key, value: shapeOf(WIDE.length, false) };
}

function shapeOf(valuesLength: number, isOnly: boolean): Uint8Array {
  const shape = 2 * valuesLength + Number(isOnly);
  SHAPES[shape] ??= Uint8Array.of(shape & 0xff, shape >>> 8);
  return SHAPES[shape];
}
