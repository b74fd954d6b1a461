/**
 * Visits the newest version of each key with a prefix, over many sources. It serves walks over millions of keys, such
 * as counts, and is several times as fast as a MergeCursor:
 *
 *   - Each source skips its own older versions, so the merge handles a key once for each source that has it.
 *   - The sources are compared by a number: their six key bytes after the prefix that all of them share.
 *   - The sources are kept in a sorted list. The large ones provide most keys, and return to a place near its front.
 *
 * One thread.
 */
import { collectionBytes } from "../../../record/collections/head-format.ts";
import { compareVersions, isCollection, type TwoWayCursor, VersionKind } from "../../../record/version.ts";
import { BUCKET_BYTES, sharedBytes, tableKeyBucket, writeTableKey } from "../../sstable/block-format.ts";
import { headOf } from "../../sstable/key-head.ts";
import { RunCursor } from "./run-cursor.ts";

/** Versions of one key that are passed one by one before the source seeks past them. */
const NEIGHBOURS_MAX = 8;
/** What `KeySource.advance` returns at the end. */
const ENDED = -1;

class KeySource {
  readonly cursor: TwoWayCursor;
  /** The same cursor if it reads a run. Its block has the table key already, and its fields need no getters. */
  readonly run: RunCursor | null;
  /** Begins with the current table key. */
  key = new Uint8Array(0);
  keyBytes = 0;
  head = 0;

  constructor(cursor: TwoWayCursor) {
    this.cursor = cursor;
    this.run = cursor instanceof RunCursor ? cursor : null;
    this.#copyKey();
  }

  /** Moves to the next key, and returns the bytes that it shares with the previous one. */
  advance(): number {
    const { run } = this;
    if (run === null) return this.#advanceOther();
    const { block } = run;
    // All versions of a key are in one block, so they are passed quickly.
    do run.next();
    while (block.valid && block.sharedBytes === block.keyBytes);
    this.key = block.tableKey;
    this.keyBytes = block.keyBytes;
    return block.valid ? block.sharedBytes : ENDED;
  }

  #advanceOther(): number {
    const { cursor } = this;
    for (let count = 1; ; count++) {
      if (count < NEIGHBOURS_MAX) cursor.next();
      else cursor.seek(cursor.bucket, Uint8Array.from([...cursor.key, 0]));
      if (!cursor.valid || cursor.bucket !== tableKeyBucket(this.key, 0)) return ENDED;
      const { key } = cursor;
      let shared = BUCKET_BYTES;
      while (shared < this.keyBytes && this.key[shared] === key[shared - BUCKET_BYTES]) shared++;
      if (shared === BUCKET_BYTES + key.length) continue;
      this.#copyKey();
      return shared;
    }
  }

  #copyKey(): void {
    const { bucket, key } = this.cursor;
    if (this.key.length < BUCKET_BYTES + key.length) this.key = new Uint8Array(2 * (BUCKET_BYTES + key.length));
    this.keyBytes = writeTableKey(this.key, bucket, key);
  }
}

export class NewestKeys {
  valid = false;
  /** Never that of a pointer. */
  kind: VersionKind = VersionKind.tombstone;
  expiryMs = 0;
  keyBytes = 0;
  /** Of a collection, the size of the whole. */
  valueBytes = 0;
  /** The sources that have keys left. The last is at the current version. */
  readonly #sources: KeySource[];
  readonly #prefixBytes: number;
  readonly #separateBytes: (pointer: Uint8Array) => number;
  /** The current keys of all sources share so many bytes. */
  #commonBytes = 0;

  /**
   * The cursors are at the first versions to visit, which are not before the prefix. `separateBytes` gives the length
   * of a value that lies in another file.
   */
  constructor(
    cursors: readonly TwoWayCursor[],
    bucket: number,
    prefix: Uint8Array,
    separateBytes: (pointer: Uint8Array) => number,
  ) {
    this.#prefixBytes = BUCKET_BYTES + prefix.length;
    this.#separateBytes = separateBytes;
    const sharedWith = (a: Uint8Array, b: Uint8Array): number => sharedBytes(a, a.length, b, b.length);
    const inside = cursors.filter(
      (cursor) => cursor.valid && cursor.bucket === bucket && sharedWith(cursor.key, prefix) === prefix.length,
    );
    this.#sources = inside.map((cursor) => new KeySource(cursor));
    this.#useCommon(BUCKET_BYTES + Math.min(...inside.map(({ key }) => sharedWith(key, inside[0]!.key))));
    this.#sources.sort((a, b) => compareSources(b, a));
    this.#take();
  }

  /** A view, valid until `next`. */
  get key(): Uint8Array {
    return this.#sources.at(-1)!.cursor.key;
  }

  get stampHigh(): number {
    return this.#sources.at(-1)!.cursor.stampHigh;
  }

  get stampLow(): number {
    return this.#sources.at(-1)!.cursor.stampLow;
  }

  next(): void {
    const sources = this.#sources;
    const top = sources[sources.length - 1]!;
    for (let place = sources.length - 2; place >= 0; place = sources.length - 2) {
      const older = sources[place]!;
      if (older.head !== top.head || compareKeys(older, top) !== 0) break;
      this.#advance(place);
    }
    this.#advance(sources.length - 1);
    this.#take();
  }

  /** Moves a source to its next key, and to its new place in the list. */
  #advance(from: number): void {
    const sources = this.#sources;
    const source = sources[from]!;
    const shared = source.advance();
    if (shared < this.#prefixBytes) return void sources.splice(from, 1);
    if (shared < this.#commonBytes) this.#useCommon(shared);
    const head = headOf(source.key, this.#commonBytes, source.keyBytes);
    source.head = head;
    let place = from;
    for (; place > 0; place--) {
      const other = sources[place - 1]!;
      if (other.head > head || (other.head === head && compareSources(other, source) > 0)) break;
      sources[place] = other;
    }
    sources[place] = source;
  }

  #useCommon(byteCount: number): void {
    this.#commonBytes = byteCount;
    for (const source of this.#sources) source.head = headOf(source.key, byteCount, source.keyBytes);
  }

  #take(): void {
    this.valid = this.#sources.length > 0;
    if (!this.valid) return;
    const { run, cursor, keyBytes } = this.#sources[this.#sources.length - 1]!;
    const entry = run === null ? null : run.block.entry;
    this.keyBytes = keyBytes - BUCKET_BYTES;
    this.kind = entry === null ? cursor.kind : entry.kind;
    this.expiryMs = entry === null ? cursor.expiryMs : entry.expiryMs;
    if (entry !== null) this.valueBytes = entry.valueEnd - entry.suffixEnd;
    else this.valueBytes = this.kind === VersionKind.tombstone ? 0 : cursor.value.length;
    if (isCollection(this.kind)) this.valueBytes = collectionBytes(cursor.value);
    if (this.kind !== VersionKind.pointer) return;
    this.kind = VersionKind.value;
    this.valueBytes = this.#separateBytes(cursor.value);
  }
}

function compareKeys(a: KeySource, b: KeySource): number {
  const shared = sharedBytes(a.key, a.keyBytes, b.key, b.keyBytes);
  return shared < a.keyBytes && shared < b.keyBytes ? a.key[shared]! - b.key[shared]! : a.keyBytes - b.keyBytes;
}

function compareSources(a: KeySource, b: KeySource): number {
  return compareKeys(a, b) || compareVersions(a.cursor, b.cursor);
}
