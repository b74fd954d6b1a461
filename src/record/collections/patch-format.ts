/**
 * A patch: the new version of one key with the pages that have changed. Scripts and two-phase commits run commands on
 * collections away from the shard, and log the outcome as patches (CommandType.patch).
 *
 *   u8 kind of the version, u8 cause (notice-format.ts), blob events, blob value or head,
 *   u32 page count, for each page: u64 number, optional blob page (none: delete)
 *
 * Little-endian. Any thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import { type ByteRange, CommandType } from "../command-format.ts";
import { isCollection, VersionKind } from "../version.ts";
import { ID_BYTES, type Pages } from "./page-format.ts";
import { collectionBytes, idOf } from "./head-format.ts";

/** Bytes that a page counts towards the limit of a transaction besides its own. A memtable needs less. */
export const PAGE_OVERHEAD_BYTES = 160;
/** The same beyond the bytes that the page has in a patch. */
export const PATCHED_PAGE_BYTES = 140;
const PAGE_BYTES_MIN = 9;
const KEPT_BYTES = 64 * 1024;

const WRITER = new ByteWriter();
const READER = new ByteReader("PROTOCOL", "a patch");

export interface Patch {
  readonly kind: VersionKind;
  readonly cause: number;
  /** Keyspace events: see `eventCode`. */
  readonly events: string;
  readonly value: Uint8Array;
  readonly pages: Pages | null;
}

/** Whether the value of a transaction's write with this cause is a patch. */
export function isPatch(cause: number): boolean {
  return cause === CommandType.patch;
}

export function encodePatch({ kind, cause, events, value, pages }: Patch): Uint8Array {
  WRITER.reset(KEPT_BYTES);
  WRITER.u8(kind);
  WRITER.u8(cause);
  WRITER.latin1(events);
  WRITER.blob(value);
  WRITER.u32(pages?.size ?? 0);
  for (const [number, page] of pages ?? []) {
    WRITER.u64(number);
    WRITER.optionalBlob(page);
  }
  return slabCopy(WRITER.written());
}

/** Throws PROTOCOL. The value and the pages are views. */
export function decodePatch({ bytes, start, end }: ByteRange): Patch {
  const from = READER.over(bytes, start, end);
  const [kind, cause, events, value] = [from.u8() as VersionKind, from.u8(), byteString(from.blob()), from.blob()];
  if (kind === VersionKind.pointer || !Object.values(VersionKind).includes(kind)) throw from.invalid("an unknown kind");
  const count = from.count(PAGE_BYTES_MIN);
  if (count > 0 && !(isCollection(kind) && idOf(value).length === ID_BYTES)) throw from.invalid("pages without an id");
  const pages: Pages | null = count === 0 ? null : new Map();
  for (let i = 0; i < count; i++) pages?.set(from.u64(), from.optionalBlob());
  from.finish();
  return { kind, cause, events, value, pages };
}

/** What a patch writes, without decoding its pages. `valueBytes` is the size of the whole collection afterwards. */
export function measurePatch({ bytes, start, end }: ByteRange) {
  const from = READER.over(bytes, start, end);
  const kind = from.u8() as VersionKind;
  from.u8();
  from.skip(from.u32());
  const valueStart = from.skip(from.u32());
  const valueBytes = isCollection(kind) ? collectionBytes(bytes, valueStart) : from.offset - valueStart;
  return { kind, valueBytes, pageCount: from.u32() };
}
