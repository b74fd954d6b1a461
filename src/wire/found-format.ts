/**
 * The body of the reply `found`: one page of a query. A shard that finishes a page writes this body itself, and the
 * node passes it on unread. Any runtime, any thread.
 *
 *   found   [[hit…], cursor str or nil, index str or nil]
 *   hit     [key bin, expiryMs, value bin]
 */
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { EntryInPlace, type PageBuffer, type PageEntry } from "../core/bytes/page-buffer.ts";
import { PackReader, packArray, packBytes, packInteger, packRange } from "./message-pack.ts";
import { closeFields, openFields, orNil, type Packed, text, U32_MAX } from "./pack-fields.ts";

const FIELD_COUNT = 3;
/** The head of a MessagePack array with so many fields. */
const FIRST_BYTE = 0x90 | FIELD_COUNT;

const optionalText = orNil(text(1024 * 1024));

/** One page of a query, as its client gets it. */
export interface Found {
  readonly type: "found";
  readonly entries: readonly PageEntry[];
  /** The option `after` of the next page; null if this is the last. */
  readonly cursor: string | null;
  /** Null if the keys were scanned. */
  readonly index: string | null;
}

/** A page that is still encoded. It is decoded at the first use of a field, which throws PROTOCOL if it is invalid. */
export class PackedFound implements Found {
  readonly type = "found";
  readonly body: Uint8Array;
  #decoded: Found | null = null;

  constructor(body: Uint8Array) {
    this.body = body;
  }

  get entries(): readonly PageEntry[] {
    return this.#fields().entries;
  }

  get cursor(): string | null {
    return this.#fields().cursor;
  }

  get index(): string | null {
    return this.#fields().index;
  }

  #fields(): Found {
    if (this.#decoded !== null) return this.#decoded;
    const from = new PackReader().over(this.body);
    const decoded = FOUND.read(from);
    from.finish();
    this.#decoded = decoded;
    return decoded;
  }
}

/** The same page as plain objects, whose own fields are just its content. */
export function plainFound({ type, entries, cursor, index }: Found): Found {
  return { type, entries: entries.map(({ key, expiryMs, value }) => ({ key, expiryMs, value })), cursor, index };
}

/** Tells the body that `packPage` has written from a MessagePack map. */
export function isPackedPage(bytes: Uint8Array): boolean {
  return bytes[0] === FIRST_BYTE;
}

export const FOUND: Packed<Found> = {
  write(into, reply) {
    if (reply instanceof PackedFound) return into.raw(reply.body);
    packArray(into, FIELD_COUNT);
    packArray(into, reply.entries.length);
    for (const { key, expiryMs, value } of reply.entries) {
      packArray(into, FIELD_COUNT);
      packBytes(into, key);
      packInteger(into, expiryMs);
      packBytes(into, value);
    }
    optionalText.write(into, reply.cursor);
    optionalText.write(into, reply.index);
  },
  read(from) {
    const extra = openFields(from, FIELD_COUNT);
    const entries: PageEntry[] = [];
    for (let left = from.array(U32_MAX); left > 0; left--) entries.push(readHit(from));
    const reply = { type: "found", entries, cursor: optionalText.read(from), index: optionalText.read(from) } as const;
    closeFields(from, extra);
    return reply;
  },
};

/** As `FOUND.write`, without an object for each hit. */
export function packPage(into: ByteWriter, page: PageBuffer, cursor: string | null, index: string | null): void {
  const { count, keys, keyStarts, positionStarts, values, valueStarts, expiries } = page;
  packArray(into, FIELD_COUNT);
  packArray(into, count);
  for (let at = 0; at < count; at++) {
    packArray(into, FIELD_COUNT);
    packRange(into, keys, keyStarts[at]!, positionStarts[at + 1]!);
    packInteger(into, expiries[at]!);
    packRange(into, values, valueStarts[at]!, valueStarts[at + 1]! - 1);
  }
  optionalText.write(into, cursor);
  optionalText.write(into, index);
}

function readHit(from: PackReader): PageEntry {
  const extra = openFields(from, FIELD_COUNT);
  const hit = readInPlace(from);
  closeFields(from, extra);
  return hit;
}

/** Reads the fields of a hit, with which the entries of a scan begin too. */
export function readInPlace(from: PackReader): PageEntry {
  const hit = new EntryInPlace(from.source);
  hit.keyStart = from.skipBytes();
  hit.keyEnd = from.offset;
  hit.expiryMs = from.count();
  hit.valueStart = from.skipBytes();
  hit.valueEnd = from.offset;
  return hit;
}
