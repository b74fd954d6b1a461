/** Iterates over a source; subclasses change some fields, mainly kinds and values. One job, one thread. */
import type { VersionCursor, VersionKind } from "../../record/version.ts";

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
