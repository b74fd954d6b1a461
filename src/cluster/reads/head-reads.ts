/**
 * Answers reads of collections from the memtables and the row cache. A page that a later command has written has a
 * greater revision than the head, so such a read goes to the shard, like one that needs a table or many pages. Main
 * thread only.
 */
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { INCOMPLETE } from "../../keys/collections/collection.ts";
import { type Found, type PageReader, readCollection } from "../../keys/collections/reading.ts";
import { PAGE_KEY_BYTES, writePageKey } from "../../record/collections/page-format.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result, ValueInPlace } from "../../record/result.ts";
import { copiedValue, VersionKind } from "../../record/version.ts";
import type { ShardPort } from "../link/shard-port.ts";
import type { KeyRead } from "./read-batch.ts";
import type { RowCache } from "./row-cache.ts";

const KEY = new Uint8Array(PAGE_KEY_BYTES);

/** The newest page in a memtable, with its revision; null if only a table can have it. */
export function peekPage({ memtables }: Pick<ShardPort, "memtables">, bucket: number, id: string, number: number) {
  const space = pageSpaceOf(bucket);
  writePageKey(id, number, KEY);
  const found = memtables.find(space, KEY, 0, KEY.length, murmur3(KEY, 0, KEY.length, space));
  if (found === null || found.kind === VersionKind.tombstone) return null;
  return copiedValue(found);
}

export class HeadReads implements PageReader {
  clockMs = 0;
  /** A command reads four times as much. */
  readonly valueBytesMax = 16 * 1024;
  readonly #port: ShardPort;
  readonly #rows: RowCache;
  readonly #missed: (read: KeyRead, hash: number) => void;
  readonly #page: KeyRead = { bucket: 0, key: rangeOf(new Uint8Array(PAGE_KEY_BYTES)), metadataOnly: false };

  /** `missed` is told of a page that only a table can have. */
  constructor(port: ShardPort, rows: RowCache, missed: (read: KeyRead, hash: number) => void) {
    this.#port = port;
    this.#rows = rows;
    this.#missed = missed;
  }

  /** Null if the shard has to answer. `head` is invalid afterwards. */
  read(head: Found, read: KeyRead, nowMs: number): Result | null {
    this.clockMs = nowMs;
    this.#page.bucket = pageSpaceOf(read.bucket);
    const result = readCollection(head, read, this);
    return result === INCOMPLETE || (result.kind === "error" && result.code === "TOO_LARGE") ? null : result;
  }

  page(_key: string, id: string, number: number): Uint8Array | null {
    const { bucket: space, key } = this.#page;
    writePageKey(id, number, key.bytes);
    const hash = murmur3(key.bytes, 0, PAGE_KEY_BYTES, space);
    const found = this.#port.memtables.find(space, key.bytes, 0, PAGE_KEY_BYTES, hash);
    if (found !== null) return found.kind === VersionKind.tombstone ? null : copiedValue(found);
    const row = this.#rows.find(this.#page, hash);
    if (row !== null) return copiedValue(versionOfRow(row, VersionKind.value));
    this.#missed(this.#page, hash);
    return null;
  }
}

/** Rows have no stamps, so they answer no stamped read. */
export function versionOfRow({ source, start, end, expiryMs }: ValueInPlace, kind: VersionKind): Found {
  return { kind, stampHigh: 0, stampLow: 0, expiryMs, valueBytes: source, valueStart: start, valueEnd: end };
}
