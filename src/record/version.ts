/**
 * A version of a key, in memtables and tables, and the order that all of them share:
 *
 *   bucket id ascending · user key ascending (bytes) · stamp descending · origin node descending
 *
 * so the newest version of a key comes first and older ones are its neighbours.
 */
import { compareBytes, copyBytes } from "../core/bytes/bytes.ts";
import { scratchBytes } from "../core/bytes/slab-bytes.ts";
import type { CollectionType } from "../core/key-types.ts";
import { compareStamps, type Stamp } from "../core/stamp.ts";

/**
 * A `pointer` occurs only in tables: its value is the place of the real value
 * (engine/value-log/value-pointer-format.ts). The value of a collection is its head (collections/head-format.ts).
 * Tables use bits 2 to 4 for their own flags.
 */
const COLLECTION_KINDS = { hash: 0x21, list: 0x41, set: 0x61, zset: 0x81, stream: 0xa1 } as const;
export const VersionKind = { value: 1, tombstone: 2, pointer: 3, ...COLLECTION_KINDS } as const;
export type VersionKind = (typeof VersionKind)[keyof typeof VersionKind];
export type CollectionKind = (typeof COLLECTION_KINDS)[keyof typeof COLLECTION_KINDS];
/** The names of Redis's TYPE. */
export type TypeName = "string" | keyof typeof COLLECTION_KINDS;

const TYPE_NAMES = new Map<number, TypeName>(
  Object.entries(COLLECTION_KINDS).map(([name, kind]) => [kind, name as TypeName]),
);

export function isCollection(kind: number): kind is CollectionKind {
  return kind > VersionKind.pointer;
}

/** Undefined for a string. */
export function keyTypeOf(kind: number): CollectionType | undefined {
  return isCollection(kind) ? (TYPE_NAMES.get(kind) as CollectionType | undefined) : undefined;
}

/** The kind of the stored version of a key with this type. */
export function kindOfType(keyType: CollectionType | undefined): VersionKind {
  return keyType === undefined ? VersionKind.value : COLLECTION_KINDS[keyType];
}

export function isTypeName(name: string): name is TypeName {
  return name === "string" || Object.hasOwn(COLLECTION_KINDS, name);
}

export function typeName(kind: number | undefined): TypeName {
  return TYPE_NAMES.get(kind ?? 0) ?? "string";
}

/**
 * A cursor over versions in internal-key order. Fields describe the current version and stay valid until the next
 * move; `key` and `value` are views that the caller copies if it keeps them.
 */
export interface VersionCursor {
  readonly valid: boolean;
  readonly bucket: number;
  readonly key: Uint8Array;
  readonly stampHigh: number;
  readonly stampLow: number;
  readonly origin: number;
  readonly kind: VersionKind;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  readonly value: Uint8Array;
  /** Moves to the first version whose (bucket, key) is at or after the given one. */
  seek(bucket: number, key: Uint8Array): void;
  next(): void;
  /**
   * Skips forward over many versions of the current key. It skips only to a version above the stamp, and never over a
   * cut mark (engine/sstable/retention.ts). The caller takes the last steps with `next`. See `leapAtTimes`.
   */
  leap?(stamp: Stamp): void;
}

/** Steps between two leaps. Most keys have fewer versions. */
const STEPS_PER_LEAP = 16;

/**
 * Call it before each step of a walk down to a stamp, so that its cost does not depend on the number of newer versions.
 */
export function leapAtTimes(cursor: VersionCursor, stamp: Stamp, stepCount: number): void {
  if (stepCount % STEPS_PER_LEAP === STEPS_PER_LEAP - 1) cursor.leap?.(stamp);
}

/** A cursor that can also move backwards. */
export interface TwoWayCursor extends VersionCursor {
  /** Moves to the last version whose (bucket, key) is before the given one: the oldest version of the preceding key. */
  seekBefore(bucket: number, key: Uint8Array): void;
  previous(): void;
  /** The same as `value.slice()`, without creating the view. */
  copyValue?(): Uint8Array;
}

/** A cursor over one memtable or run. */
export interface SourceCursor extends TwoWayCursor {
  /** Moves to the newest version of the key that a move backwards has reached. */
  toNewest(): void;
}

/**
 * The result of a look-up: the newest version of a key at one source. `value` is a view into that source, at
 * [valueStart, valueEnd) of `valueBytes`.
 */
export interface FoundVersion
  extends Pick<VersionCursor, "stampHigh" | "stampLow" | "origin" | "kind" | "expiryMs" | "value"> {
  readonly valueBytes: Uint8Array;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/** A short-lived copy of the value. */
export function copiedValue(found: Pick<FoundVersion, "valueBytes" | "valueStart" | "valueEnd">): Uint8Array {
  const { valueBytes, valueStart, valueEnd } = found;
  const copy = scratchBytes(valueEnd - valueStart);
  copyBytes(valueBytes, valueStart, valueEnd, copy, 0);
  return copy;
}

export function compareUserKeys(aBucket: number, aKey: Uint8Array, bBucket: number, bKey: Uint8Array): number {
  return aBucket === bBucket ? compareBytes(aKey, bKey) : aBucket - bBucket;
}

/** Negative when the version under cursor `a` sorts before the one under `b`. */
export function compareVersions(a: VersionCursor, b: VersionCursor): number {
  const byKey = compareUserKeys(a.bucket, a.key, b.bucket, b.key);
  if (byKey !== 0) return byKey;
  const byStamp = compareStamps(b.stampHigh, b.stampLow, a.stampHigh, a.stampLow);
  return byStamp !== 0 ? byStamp : b.origin - a.origin;
}

/** Whether a read at this wall-clock time returns the version. */
export function isVisible(kind: VersionKind, expiryMs: number, nowMs: number): boolean {
  return kind !== VersionKind.tombstone && (expiryMs === 0 || expiryMs > nowMs);
}

/**
 * The origin of a version whose stamp may come from another shard. An unrelated command of this log may have the same
 * stamp.
 */
export const FOREIGN_ORIGIN = 0xffff;
