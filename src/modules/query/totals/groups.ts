/** Forms groups by the values of a field (value-format.ts), in a step or in a query. Any thread. */
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { byteString, bytesOfString, copyBytes, writeLatin1 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { willCopy } from "../../../core/read-meter.ts";
import type { Field } from "../../../indexing/definition.ts";
import { isDecoded, type QueriedDocument } from "../../../indexing/json-document.ts";
import { OBJECT, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";

const GROUPS_MAX = 10_000;
/** The values of all groups together. */
export const GROUP_BYTES_MAX = 1024 * 1024;
/** A group in an answer, besides its value. */
const OVERHEAD_BYTES = 16;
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

/** The value of the group is at [start, end) of its table's `values`. */
interface Place<State> {
  readonly start: number;
  readonly end: number;
  readonly state: State;
}

/**
 * Keeps a state for each group. It finds a group by the bytes of its value, so that a step makes no string for a row.
 * All methods that may add a group throw TOO_LARGE.
 */
export class GroupTable<State> {
  readonly #newState: () => State;
  readonly #values = new ByteWriter();
  /** The key is the hash of the value. If another value has taken that, it is the value itself. */
  readonly #places = new Map<number | string, Place<State>>();

  constructor(newState: () => State) {
    this.#newState = newState;
  }

  get values(): Uint8Array {
    return this.#values.bytes;
  }

  places(): MapIterator<Place<State>> {
    return this.#places.values();
  }

  /** The values as byte strings, with their states. */
  list(): (readonly [value: string, state: State])[] {
    return Array.from(this.places(), ({ start, end, state }) => [byteString(this.values, start, end), state]);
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

  /** The group of a usual document. Null if `groupsOf` has to be asked. */
  onlyGroupOf(document: QueriedDocument, field: Field): State | null {
    const length = readOnlyValue(document, field);
    return length < 0 ? null : this.atBytes(ONLY_VALUE, 0, length);
  }

  /** A document belongs to one group for each of its distinct scalars. */
  groupsOf(document: QueriedDocument, field: Field): ReadonlySet<State> {
    const groups = new Set<State>();
    for (const value of document.valuesOf(field)) if (value !== OBJECT) groups.add(this.at(value));
    return groups;
  }

  #hasValue(place: Place<State>, bytes: Uint8Array, start: number, end: number): boolean {
    const { values } = this;
    if (place.end - place.start !== end - start) return false;
    for (let at = start, own = place.start; at < end; at++, own++) if (bytes[at] !== values[own]) return false;
    return true;
  }

  #add(key: number | string, bytes: Uint8Array, start: number, end: number): State {
    const byteCount = this.#values.length + end - start;
    if (this.#places.size === GROUPS_MAX || byteCount > GROUP_BYTES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `a query has at most ${GROUPS_MAX} groups, whose values have at most ${GROUP_BYTES_MAX} bytes; narrow the query`,
      );
    willCopy(end - start + OVERHEAD_BYTES, byteCount);
    const place = { start: this.#values.reserve(end - start), end: byteCount, state: this.#newState() };
    copyBytes(bytes, start, end, this.values, place.start);
    this.#places.set(key, place);
    return place.state;
  }
}
