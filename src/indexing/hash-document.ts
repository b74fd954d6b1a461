/**
 * A hash as a document. The path of a field is its name, and the field's type says how its bytes are read. Only the
 * fields that are asked for are looked up, so the size of the hash hardly matters. Any thread.
 */
import { decode, encode } from "@msgpack/msgpack";
import { noteAllocated } from "../core/bytes/allocation.ts";
import { bytesOfString, byteString, EMPTY_BYTES, text, utf8, viewOf } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { Field, IndexDefinition, IndexField } from "./definition.ts";
import {
  borrowedDocument,
  type Document,
  documentOf,
  LISTED_VALUES_MAX,
  TestedValues,
  type Values,
} from "./json-document.ts";
import { detached, type Budget, type HashFields, type Rows, type Version, storedValue } from "./rows.ts";
import { foldCase, type Interval, isWithin, numberValue, stringValue, wordsOf } from "./value-format.ts";

/** The fields of one hash in a hit. */
const HIT_BYTES_MAX = 4 * 1024 * 1024;
const NUMBER = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(e[+-]?\d{1,5})?$/i;

/** The names of the fields that the hits of a query on hashes carry, as byte strings. */
export type HitFields = readonly string[] | "all";

/**
 * The version as a document of an index on JSON values or on hashes; null if it is of another kind. A JSON document
 * uses the bytes of the version, so it is invalid after the next look-up.
 */
export function documentAt(rows: Rows, on: IndexDefinition["on"], version: Version, budget?: Budget): Document | null {
  return on === "json" ? documentOf(storedValue(version)) : hashDocument(rows.hashOf(version), budget);
}

/** Like `documentAt`, for a query, which does not see the expired fields of a hash. The next call reuses the result. */
export function queriedDocumentAt(rows: Rows, isHash: boolean, version: Version, budget: Budget): Document | null {
  return isHash ? hashDocument(rows.hashOf(version, "living"), budget) : borrowedDocument(version);
}

function hashDocument(hash: HashFields | null, budget: Budget | undefined): Document | null {
  if (hash === null) return null;
  budget?.spend(hash.byteCount);
  return new HashDocument(hash);
}

export class HashDocument implements Document {
  readonly #hash: Pick<HashFields, "get">;
  readonly #values = new Map<string, readonly string[] | null>();
  readonly #tested = new TestedValues();

  constructor(hash: Pick<HashFields, "get">) {
    this.#hash = hash;
  }

  valuesOf(field: Field): Values {
    const values = this.fewValuesOf(field, LISTED_VALUES_MAX);
    this.#tested.add(values?.length ?? 0);
    return values ?? this.#tested.piecesOf(text(bytesOfString(this.#hash.get(hashFieldOf(field))!)), field);
  }

  hasValueIn(field: Field, intervals: readonly Interval[]): boolean {
    return this.valuesOf(field).some((value) => isWithin(intervals, value));
  }

  fewValuesOf(field: Field, countMax: number): readonly string[] | null {
    const name = JSON.stringify([field.path, field.type, field.folds, field.separator, countMax]);
    return this.#values.getOrInsertComputed(name, () => valuesIn(this.#hash.get(hashFieldOf(field)), field, countMax));
  }

  vectorOf(field: IndexField): Float32Array | null {
    const stored = this.#hash.get(hashFieldOf(field));
    const floats = new Float32Array(field.vector!.dimensions);
    if (stored?.length !== floats.byteLength) return null;
    const view = viewOf(bytesOfString(stored));
    for (let i = 0; i < floats.length; i++) {
      floats[i] = view.getFloat32(4 * i, true);
      if (!Number.isFinite(floats[i])) return null;
    }
    return floats;
  }
}

/** The name of the field in a hash, as a byte string. */
export function hashFieldOf({ path }: Pick<Field, "path">): string {
  return byteString(utf8(path.join(".")));
}

function valuesIn(stored: string | null, { type, folds, separator }: Field, countMax: number): string[] | null {
  if (stored === null) return [];
  // The value is copied, decoded, and usually folded or split.
  noteAllocated(4 * stored.length);
  if (type === "number") {
    const [, sign, whole, fraction, exponent = ""] = NUMBER.exec(stored) ?? [];
    const value =
      sign === undefined ? null : numberValue(`${sign.replace("+", "")}0${whole}.${fraction || 0}${exponent}`);
    return value === null ? [] : [value];
  }
  const given = text(bytesOfString(stored));
  if (type === "text") return [wordsOf(given)];
  const whole = folds ? foldCase(given) : given;
  if (separator === undefined) return [stringValue(whole)];
  const pieces = whole.split(separator, countMax + 1);
  if (pieces.length > countMax) return null;
  return pieces.flatMap((piece) => (piece.trim() === "" ? [] : stringValue(piece.trim())));
}

/**
 * The value of a hit: a copy of a JSON value, or MessagePack of the names and values of a hash's fields. It is empty if
 * they cannot be returned. That fails the query only if the hit reaches its page.
 */
export function hitValue(rows: Rows, version: Version, fields: HitFields | undefined): Uint8Array {
  if (fields === undefined) return detached(version).bytes;
  const hash = rows.hashOf(version, "living");
  if (hash === null || (fields === "all" && hash.byteCount > HIT_BYTES_MAX)) return EMPTY_BYTES;
  const items = fields === "all" ? hash.all() : [];
  let byteCount = 0;
  for (const name of fields === "all" ? [] : fields) {
    const value = hash.get(name);
    byteCount += value?.length ?? 0;
    if (byteCount > HIT_BYTES_MAX) return EMPTY_BYTES;
    if (value !== null) items.push(name, value);
  }
  return hash.isIncomplete ? EMPTY_BYTES : encode(items.map(bytesOfString));
}

/** The values by the byte strings of their names. They are views. Throws TOO_LARGE. */
export function fieldsOfHit(value: Uint8Array): ReadonlyMap<string, Uint8Array> {
  if (value.length === 0)
    throw new EnvelopeError(
      "TOO_LARGE",
      `a found hash has more than ${HIT_BYTES_MAX} bytes, or is being restored; ask for less with RETURN or NOCONTENT`,
    );
  const items = decode(value) as readonly Uint8Array[];
  const fields = new Map<string, Uint8Array>();
  for (let at = 0; at < items.length; at += 2) fields.set(byteString(items[at]!), items[at + 1]!);
  return fields;
}
