/**
 * A version whose value is in a value file, as a look-up or cursor returns it: of kind value like any other, and read
 * on demand. So code outside of the storage never sees a pointer. Reused by the next look-up. Shard thread.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { type FoundVersion, VersionKind } from "../../record/version.ts";
import type { HotReads } from "./hot-reads.ts";
import type { ValueFiles } from "./value-files.ts";
import { ValuePointer } from "./value-pointer-format.ts";

export class SeparateValue implements FoundVersion {
  stampHigh = 0;
  stampLow = 0;
  origin = 0;
  readonly kind = VersionKind.value;
  expiryMs = 0;
  readonly #files: ValueFiles;
  readonly #hot: HotReads | null;
  readonly #pointer = new ValuePointer();
  #keyHash: number | null = null;
  #value: Uint8Array = EMPTY_BYTES;
  #isRead = false;

  /** `hot` remembers the places of values that have been read; null disables it. */
  constructor(files: ValueFiles, hot: HotReads | null) {
    this.#files = files;
    this.#hot = hot;
  }

  /**
   * Sets this object to a version of kind pointer. `keyHash` is the hash of its key if this is the newest version. Null
   * if it may be an older one, whose place is not remembered. Throws the damage of a quarantined file.
   */
  over(found: FoundVersion, keyHash: number | null): this {
    this.stampHigh = found.stampHigh;
    this.stampLow = found.stampLow;
    this.origin = found.origin;
    this.expiryMs = found.expiryMs;
    this.#pointer.read(found.value, 0);
    this.#files.requireSound(this.#pointer.file);
    this.#keyHash = keyHash;
    this.#isRead = false;
    return this;
  }

  readonly valueStart = 0;

  /** Known without reading the value. */
  get valueEnd(): number {
    return this.#pointer.valueBytes;
  }

  get valueBytes(): Uint8Array {
    return this.value;
  }

  /** A view, valid until the next step of a job. Throws CORRUPTION. */
  get value(): Uint8Array {
    if (!this.#isRead) {
      const pointer = this.#pointer;
      const hot = this.#keyHash === null ? null : this.#hot;
      this.#value = hot === null ? this.#files.read(pointer) : hot.read(pointer, this.#keyHash ?? 0);
      this.#isRead = true;
    }
    return this.#value;
  }
}
