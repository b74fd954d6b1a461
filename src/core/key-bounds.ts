/** Converts a prefix and bounds of any kind to one range of keys: from `low` on, below `high`. Any thread. */
import { compareBytes } from "./bytes/bytes.ts";

/** An end of a range of keys. */
export interface KeyBound {
  readonly key: Uint8Array;
  readonly isInclusive: boolean;
}

/** The keys from `low` on, and below `high` unless that is null. */
export interface KeyRange {
  readonly low: Uint8Array;
  readonly high: Uint8Array | null;
}

/** Null: no bound. */
export function keyBounds(prefix: Uint8Array, lower: KeyBound | null, upper: KeyBound | null): KeyRange {
  let low = prefix;
  if (lower !== null) {
    const from = lower.isInclusive ? lower.key : successorOf(lower.key);
    if (compareBytes(from, low) > 0) low = from;
  }
  let high = prefixEnd(prefix);
  if (upper !== null) {
    const to = upper.isInclusive ? successorOf(upper.key) : upper.key;
    if (high === null || compareBytes(to, high) < 0) high = to;
  }
  return { low, high };
}

export function isInRange(key: Uint8Array, { low, high }: KeyRange): boolean {
  return compareBytes(key, low) >= 0 && (high === null || compareBytes(key, high) < 0);
}

/** The longest prefix that all keys of a range have. The range is not empty. */
export function prefixOfRange({ low, high }: KeyRange): Uint8Array {
  let length = 0;
  if (high !== null) {
    while (length < low.length && low[length] === high[length]) length++;
    const isEndOfPrefix = high.length === length + 1 && high[length]! - 1 === low[length];
    if (!isEndOfPrefix) return low.subarray(0, length);
    length++;
  }
  while (low[length] === 0xff) length++;
  return low.subarray(0, length);
}

/** The smallest key after this one. */
export function successorOf(key: Uint8Array): Uint8Array {
  const successor = new Uint8Array(key.length + 1);
  successor.set(key);
  return successor;
}

/** The first key after all with this prefix; null if there is none. */
function prefixEnd(prefix: Uint8Array): Uint8Array | null {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return null;
  const end = new Uint8Array(prefix.subarray(0, length));
  end[length - 1]! += 1;
  return end;
}
