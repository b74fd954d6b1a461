/** Cursors that pass on the versions of a source, changed or filtered. One job, one thread. */
import { isAbove, type Stamp, stampOf } from "../../../core/stamp.ts";
import type { VersionCursor, VersionKind } from "../../../record/version.ts";
import { BUCKET_BYTES, writeTableKey } from "../../sstable/block-format.ts";
import { isWithinAny, type KeyRange } from "../../sstable/key-ranges.ts";

/** Iterates over a source; subclasses change some fields, mainly kinds and values. */
export abstract class PassingCursor implements VersionCursor {
  protected readonly source: VersionCursor;

  /** The cursor takes over the source and moves it. */
  constructor(source: VersionCursor) {
    this.source = source;
  }

  get valid(): boolean {
    return this.source.valid;
  }
  get bucket(): number {
    return this.source.bucket;
  }
  get key(): Uint8Array {
    return this.source.key;
  }
  get stampHigh(): number {
    return this.source.stampHigh;
  }
  get stampLow(): number {
    return this.source.stampLow;
  }
  get origin(): number {
    return this.source.origin;
  }
  get kind(): VersionKind {
    return this.source.kind;
  }
  get expiryMs(): number {
    return this.source.expiryMs;
  }
  abstract get value(): Uint8Array;

  seek(bucket: number, key: Uint8Array): void {
    this.source.seek(bucket, key);
    this.moved();
  }

  next(): void {
    this.source.next();
    this.moved();
  }

  /** Called after the source has moved to another version, or past the last. */
  protected abstract moved(): void;
}

/** Iterates over a source without the versions that a test picks. One job, one thread. */
export class SkippingCursor extends PassingCursor {
  readonly #isSkipped: (version: VersionCursor) => boolean;

  /** The cursor takes over the source. */
  constructor(source: VersionCursor, isSkipped: (version: VersionCursor) => boolean) {
    super(source);
    this.#isSkipped = isSkipped;
  }

  get value(): Uint8Array {
    return this.source.value;
  }

  protected moved(): void {
    while (this.source.valid && this.#isSkipped(this.source)) this.source.next();
  }
}

/** Iterates over a source without the versions in some ranges, except those that are newer than `keptAfter`. */
export class OutsideCursor extends SkippingCursor {
  constructor(source: VersionCursor, ranges: readonly KeyRange[], keptAfter: Stamp) {
    let tableKey = new Uint8Array(256);
    super(source, (version) => {
      if (isAbove(stampOf(version), keptAfter)) return false;
      const { bucket, key } = version;
      if (tableKey.length < key.length + BUCKET_BYTES) tableKey = new Uint8Array((key.length + BUCKET_BYTES) * 2);
      return isWithinAny(ranges, tableKey.subarray(0, writeTableKey(tableKey, bucket, key)));
    });
  }
}
