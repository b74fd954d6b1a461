/** The stored rows that indexes read in one shard and bucket, and walks over them in bounded steps. Any thread. */
import { noteAllocated } from "../core/bytes/allocation.ts";
import { byteString } from "../core/bytes/bytes.ts";
import { endOf } from "./value-format.ts";

/** The keys of the bucket, or the entries of its indexes. */
export type Space = "values" | "entries";

/** Byte strings from `low` on, below `high`. An empty `high` is no bound. */
export interface Range {
  readonly low: string;
  readonly high: string;
}

/** A version that is neither removed nor expired. In a walk it is valid until the next move or look-up. */
export interface Version {
  /** Only `Rows.hashOf` interprets it. */
  readonly kind: number;
  readonly value: Uint8Array;
  readonly expiryMs: number;
  readonly stampHigh: number;
  readonly stampLow: number;
}

/** A copy that stays valid. */
export function detached({ kind, value, expiryMs, stampHigh, stampLow }: Version): Version {
  noteAllocated(value.length);
  return { kind, value: value.slice(), expiryMs, stampHigh, stampLow };
}

/** The names and values of a hash, as byte strings. Both methods throw CORRUPTION. */
export interface HashFields {
  readonly byteCount: number;
  /** A read has missed a page, as during a restore. The fields of that page count as absent. */
  readonly isIncomplete: boolean;
  get(name: string): string | null;
  /** Each name is followed by its value. */
  all(): string[];
}

/** All methods throw CORRUPTION. */
export interface Rows {
  /** Whether the step has waited so long for the disk that it must end. It is asked after each visit. */
  isStepOver?(): boolean;
  /** Null unless the version is a hash. Entries follow its stored fields, and queries see only the living ones. */
  hashOf(version: Version, fields?: "stored" | "living"): HashFields | null;
  /** Whether the version is a hash that still stores an expired field, so that its entries prove nothing. */
  hasExpiredFields(version: Version): boolean;
  /** The key is the bytes from `start` on. */
  get(space: Space, key: Uint8Array, start: number): Version | null;
  /**
   * Visits the keys of a range until `visit` returns false, and returns whether it never did. A visit without a version
   * stands for PASSED_PER_VISIT removed keys, up to this one.
   */
  walk(
    space: Space,
    range: Range,
    isReverse: boolean,
    visit: (key: Uint8Array, version: Version | null) => boolean,
  ): boolean;
}

export interface QueriedRows extends Rows {
  /** Looks up keys of the bucket together, which is faster. Each version owns its value. Throws CORRUPTION. */
  values(keys: readonly Uint8Array[]): Iterator<Version | null, void>;
}

export const PASSED_PER_VISIT = 16;
/** Reading so many bytes of a value costs as much as one visit. */
const BYTES_PER_VISIT = 512;
const VISITS_PER_SEEK = 4;
const SKIPS_PER_VISIT = 8;

export interface Walk {
  readonly space: Space;
  /** Sorted, and without overlaps. */
  readonly ranges: readonly Range[];
  readonly isReverse: boolean;
  /** The key at which the step before has ended; null in the first step. */
  readonly from: string | null;
  /** Tells by its stored value that a key need not be visited. */
  readonly skips?: ((value: Uint8Array) => boolean) | undefined;
}

/** The work that is left to a step, counted in visits of keys. */
export class Budget {
  left: number;

  constructor(visits: number) {
    this.left = visits;
  }

  /** `weight` is the cost of the work on the value, as a multiple of parsing it. */
  read({ value }: Version, weight = 1): void {
    this.left -= weight * (1 + value.length / BYTES_PER_VISIT);
  }

  /** Counts the pages that may be read besides the value. */
  spend(byteCount: number): void {
    this.left -= byteCount / BYTES_PER_VISIT;
  }
}

/** Visits keys until the budget is used up. Returns the `from` of the next step, or null at the end. */
export function walkStep(
  rows: Rows,
  { space, ranges, isReverse, from, skips }: Walk,
  budget: Budget,
  visit: (key: string, version: Version, keyBytes: Uint8Array) => void,
): string | null {
  let reached: string | null = null;
  const visitKey = (keyBytes: Uint8Array, version: Version | null): boolean => {
    if (version !== null && budget.left > 1 && skips?.(version.value)) {
      budget.left -= 1 / SKIPS_PER_VISIT;
      return true;
    }
    reached = byteString(keyBytes);
    if (version !== null) visit(reached, version, keyBytes);
    if (rows.isStepOver?.() === true) budget.left = 0;
    return --budget.left > 0;
  };
  for (const whole of isReverse ? ranges.toReversed() : ranges) {
    const range = from === null ? whole : restOf(whole, from, isReverse);
    if (range === null) continue;
    budget.left -= VISITS_PER_SEEK;
    if (!rows.walk(space, range, isReverse, visitKey)) return reached;
  }
  return null;
}

export function rangeOfPrefix(prefix: string): Range {
  return { low: prefix, high: endOf(prefix) };
}

/** The part of a range that comes after a key; null if there is none. */
export function restOf({ low, high }: Range, key: string, isReverse: boolean): Range | null {
  if (isReverse) return key <= low ? null : { low, high: high !== "" && high < key ? high : key };
  const next = `${key}\x00`;
  return high !== "" && high <= next ? null : { low: low > next ? low : next, high };
}
