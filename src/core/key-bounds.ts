/** Converts a prefix and bounds of any kind to one range of keys: from `low` on, below `high`. Any thread. */
import { compareBytes } from "./bytes/bytes.ts";

/** An end of a range of keys. */
export interface KeyBound {
  readonly key: Uint8Array;
  readonly isInclusive: boolean;
}

/** Null: no bound. */
export function keyBounds(
  prefix: Uint8Array,
  lower: KeyBound | null,
  upper: KeyBound | null,
): { readonly low: Uint8Array; readonly high: Uint8Array | null } {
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
  // The bytes of a peer are a Buffer, whose `slice` does not copy.
  const end = new Uint8Array(prefix.subarray(0, length));
  end[length - 1]! += 1;
  return end;
}
