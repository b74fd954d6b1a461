/** Forms groups by the values of a field (value-format.ts) or by their bins, in a step or in a query. Any thread. */
import { unreachable } from "../../../core/assert.ts";
import {
  byteString,
  bytesOfString,
  copyBytes,
  copyWithRoom,
  EMPTY_BYTES,
  writeLatin1,
} from "../../../core/bytes/bytes.ts";
import type { Field } from "../../../indexing/definition.ts";
import { isDecoded, type QueriedDocument } from "../../../indexing/json-document.ts";
import type { Bins } from "../../../indexing/query-types.ts";
import { OBJECT, TAGS, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";
import { calendarOf, instantOf } from "./calendar.ts";

const HASH_FACTOR = 131;
const OBJECT_TAG = OBJECT.charCodeAt(0);

/** `readOnlyValue` puts its value here. It is valid until the next call of this file on the thread. */
export const ONLY_VALUE: Uint8Array = new Uint8Array(WHOLE_BYTES_MAX);

/** Reads the usual field, with one short scalar, without making a string. Returns its length, or else −1. */
export function readOnlyValue(document: QueriedDocument, field: Field): number {
  if (document.writeOnlyValue === undefined || isDecoded(field)) return -1;
  const length = document.writeOnlyValue(field, ONLY_VALUE, 0);
  return ONLY_VALUE[0] === OBJECT_TAG ? -1 : length;
}

export interface Binning {
  /** Groups sort as their bins do. Null if the value is of the wrong kind. */
  groupOf(value: string): string | null;
  /** The JSON by which a result shows a group. */
  keyOf(group: string): string;
}

export function binningOf(bins: Bins): Binning {
  switch (bins.kind) {
    case "numbers":
      return rangeBinning(bins, (value) => (value[0] === TAGS.number ? value : null));
    case "dates":
      return rangeBinning(bins, instantOf);
    case "periods":
      return calendarOf(bins);
    default:
      return unreachable(bins);
  }
}

/** The group of a range is the number of bounds up to it, in two bytes. */
function rangeBinning<Bound extends string | number>(
  { bounds, keys }: { readonly bounds: readonly Bound[]; readonly keys: readonly string[] },
  read: (value: string) => Bound | null,
): Binning {
  const shown = ["null", ...keys];
  const groups = shown.map((_, count) => String.fromCharCode(count >>> 8, count & 0xff));
  return {
    groupOf(value) {
      const own = read(value);
      if (own === null) return null;
      let count = 0;
      for (let end = bounds.length; count < end; ) {
        const middle = (count + end) >>> 1;
        if (bounds[middle]! <= own) count = middle + 1;
        else end = middle;
      }
      return groups[count]!;
    },
    keyOf: (group) => shown[groups.indexOf(group)]!,
  };
}

/** The value of the group is at [start, end) of its table's `values`. */
export interface Place<State> {
  readonly start: number;
  readonly end: number;
  readonly state: State;
}

/**
 * Keeps a state for each group. It finds a group by the bytes of its value, so that a step makes no string for a row.
 * All methods that may add a group throw what `newState` throws.
 */
export class GroupTable<State> {
  /** The values of all groups. It is replaced when it grows. */
  values: Uint8Array = EMPTY_BYTES;
  #usedBytes = 0;
  readonly #newState: (valueBytes: number) => State;
  /** The key is the hash of the value. If another value has taken that, it is the value itself. */
  readonly #places = new Map<number | string, Place<State>>();

  constructor(newState: (valueBytes: number) => State) {
    this.#newState = newState;
  }

  places(): MapIterator<Place<State>> {
    return this.#places.values();
  }

  valueOf({ start, end }: Place<State>): string {
    return byteString(this.values, start, end);
  }

  /** Negative if the first group has the lower value. */
  compare(one: Place<State>, other: Place<State>): number {
    const { values } = this;
    const length = Math.min(one.end - one.start, other.end - other.start);
    for (let at = 0; at < length; at++) {
      const difference = values[one.start + at]! - values[other.start + at]!;
      if (difference !== 0) return difference;
    }
    return one.end - one.start - (other.end - other.start);
  }

  at(value: string): State {
    if (value.length > WHOLE_BYTES_MAX) return this.atBytes(bytesOfString(value), 0, value.length);
    writeLatin1(value, ONLY_VALUE, 0);
    return this.atBytes(ONLY_VALUE, 0, value.length);
  }

  atBytes(bytes: Uint8Array, start: number, end: number): State {
    let hash = 0;
    for (let at = start; at < end; at++) hash = (Math.imul(hash, HASH_FACTOR) + bytes[at]!) | 0;
    const first = this.#places.get(hash);
    if (first === undefined) return this.#add(hash, bytes, start, end);
    if (this.#hasValue(first, bytes, start, end)) return first.state;
    const value = byteString(bytes, start, end);
    return this.#places.get(value)?.state ?? this.#add(value, bytes, start, end);
  }

  #hasValue(place: Place<State>, bytes: Uint8Array, start: number, end: number): boolean {
    const { values } = this;
    if (place.end - place.start !== end - start) return false;
    for (let at = start, own = place.start; at < end; at++, own++) if (bytes[at] !== values[own]) return false;
    return true;
  }

  #add(key: number | string, bytes: Uint8Array, start: number, end: number): State {
    const state = this.#newState(end - start);
    const place = { start: this.#usedBytes, end: this.#usedBytes + end - start, state };
    if (place.end > this.values.length) this.values = copyWithRoom(this.values, Math.max(place.end, 2 * place.start));
    this.#usedBytes = place.end;
    copyBytes(bytes, start, end, this.values, place.start);
    this.#places.set(key, place);
    return place.state;
  }
}
