/**
 * Iterates over a memtable whose large values stay in the log, for a flush. It returns the same versions, but a put
 * with a value of at least the threshold becomes a pointer. The locator finds the command in the log. A value unknown
 * to it was computed (by APPEND, say) and is not in the log, so it is written to the table. Values of the system bucket
 * are always in tables. One job, one thread.
 */
import { crc32 } from "../../../core/bytes/crc32.ts";
import { companionKindOf } from "../../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../../core/ids.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { FOREIGN_ORIGIN, type VersionCursor, VersionKind } from "../../../record/version.ts";
import type { KeyHashes } from "../../value-log/hot-reads.ts";
import { PassingCursor } from "../cursors/passing-cursor.ts";
import { POINTER_BYTES, ValuePointer, valueFileOfSegment } from "../../value-log/value-pointer-format.ts";

/** Finds commands in the log by their stamps. */
export interface ValueLocator {
  /** Place of the last command found. */
  readonly segmentId: number;
  readonly commandOffset: number;
  readonly commandBytes: number;
  /** Whether the put with this stamp has its value in the log. If so, the fields contain the place. */
  find(stampHigh: number, stampLow: number): boolean;
}

/** The locator of a memtable whose values have no known places in the log. */
export const NO_PLACES: ValueLocator = { segmentId: 0, commandOffset: 0, commandBytes: 0, find: () => false };

export class SeparatingCursor extends PassingCursor {
  readonly #locator: ValueLocator;
  readonly #thresholdBytes: number;
  readonly #written: KeyHashes | null;
  readonly #pointer = new ValuePointer();
  readonly #encoded = new Uint8Array(POINTER_BYTES);
  readonly #view = new DataView(this.#encoded.buffer);
  #isSeparate = false;

  /** `written` collects the hash of every key; null disables this. */
  constructor(source: VersionCursor, locator: ValueLocator, thresholdBytes: number, written: KeyHashes | null) {
    super(source);
    this.#locator = locator;
    this.#thresholdBytes = thresholdBytes;
    this.#written = written;
  }

  override get kind(): VersionKind {
    return this.#isSeparate ? VersionKind.pointer : this.source.kind;
  }
  override get value(): Uint8Array {
    return this.#isSeparate ? this.#encode() : this.source.value;
  }

  protected override moved(): void {
    const source = this.source;
    this.#isSeparate = false;
    if (!source.valid) return;
    if (this.#written !== null) this.#written.add(murmur3(source.key, 0, source.key.length, source.bucket));
    this.#isSeparate =
      source.kind === VersionKind.value &&
      source.bucket !== SYSTEM_BUCKET &&
      companionKindOf(source.bucket) === undefined &&
      source.value.length >= this.#thresholdBytes &&
      source.origin !== FOREIGN_ORIGIN &&
      this.#locator.find(source.stampHigh, source.stampLow);
  }

  /** Only kept versions are asked for their values, so only these are checksummed. */
  #encode(): Uint8Array {
    const value = this.source.value;
    const { segmentId, commandOffset, commandBytes } = this.#locator;
    const pointer = this.#pointer;
    pointer.file = valueFileOfSegment(segmentId);
    pointer.commandOffset = commandOffset;
    pointer.commandBytes = commandBytes;
    pointer.valueBytes = value.length;
    pointer.checksum = crc32(value);
    pointer.write(this.#view);
    return this.#encoded;
  }
}
