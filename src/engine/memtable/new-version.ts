/**
 * A version on its way into a memtable. A writer fills one object again for each write, so a write allocates nothing.
 * Key and value are ranges of the caller's bytes, which the memtable copies. The writer's thread only.
 */
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { slabBytes, slabCopy } from "../../core/bytes/slab-bytes.ts";
import { VersionKind } from "../../record/version.ts";

/** A value that is not in one piece. */
export interface ValuePages {
  readonly byteCount: number;
  /** `target` has room for all bytes from `offset` on. */
  copyTo(target: Uint8Array, offset: number): void;
}

export class NewVersion<Pages extends ValuePages = ValuePages> {
  bucket = 0;
  keyBytes: Uint8Array = EMPTY_BYTES;
  keyStart = 0;
  keyEnd = 0;
  /** The murmur3 of the key with the bucket as seed. */
  keyHash = 0;
  stampHigh = 0;
  stampLow = 0;
  origin = 0;
  /** The CommandType of the operation that has made it, for observers. It is not stored. */
  cause = 0;
  /** The keyspace events of commands on collections (`eventCode`), for observers too. */
  events = "";
  kind: VersionKind = VersionKind.value;
  expiryMs = 0;
  valueBytes: Uint8Array = EMPTY_BYTES;
  valueStart = 0;
  valueEnd = 0;
  /** If not null, these hold the value instead of `valueBytes`. */
  pages: Pages | null = null;

  /** Bytes of key and value. */
  get byteCount(): number {
    return this.keyEnd - this.keyStart + this.valueEnd - this.valueStart;
  }

  /** A view of the key. */
  key(): Uint8Array {
    return this.keyBytes.subarray(this.keyStart, this.keyEnd);
  }

  /** A copy whose `keyBytes` and `valueBytes` are exactly its key and value. */
  detached(): NewVersion<Pages> {
    const key = slabCopy(this.key());
    const value = slabBytes(this.valueEnd - this.valueStart);
    this.copyValueTo(value, 0);
    const copy = new NewVersion<Pages>().setKey(this.bucket, key, 0, key.length, this.keyHash);
    copy.setStamp(this.stampHigh, this.stampLow, this.origin).setValue(value, 0, value.length, this.expiryMs);
    copy.kind = this.kind;
    copy.cause = this.cause;
    copy.events = this.events;
    return copy;
  }

  /** A copy of the value; null for a tombstone. */
  copyValue(): Uint8Array | null {
    if (this.kind === VersionKind.tombstone) return null;
    const value = new Uint8Array(this.valueEnd - this.valueStart);
    this.copyValueTo(value, 0);
    return value;
  }

  copyValueTo(target: Uint8Array, offset: number): void {
    if (this.pages === null) copyBytes(this.valueBytes, this.valueStart, this.valueEnd, target, offset);
    else this.pages.copyTo(target, offset);
  }

  setKey(bucket: number, bytes: Uint8Array, start: number, end: number, hash: number): this {
    this.bucket = bucket;
    this.keyBytes = bytes;
    this.keyStart = start;
    this.keyEnd = end;
    this.keyHash = hash;
    return this;
  }

  setStamp(high: number, low: number, origin: number): this {
    this.stampHigh = high;
    this.stampLow = low;
    this.origin = origin;
    return this;
  }

  setValue(bytes: Uint8Array, start: number, end: number, expiryMs: number): this {
    this.kind = VersionKind.value;
    this.events = "";
    this.expiryMs = expiryMs;
    this.valueBytes = bytes;
    this.valueStart = start;
    this.valueEnd = end;
    this.pages = null;
    return this;
  }

  setPages(pages: Pages, expiryMs: number): this {
    this.setValue(EMPTY_BYTES, 0, pages.byteCount, expiryMs).pages = pages;
    return this;
  }

  setTombstone(): this {
    this.setValue(EMPTY_BYTES, 0, 0, 0).kind = VersionKind.tombstone;
    return this;
  }
}
