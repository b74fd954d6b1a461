/** The types that database.ts shares with the interfaces in the subfolders. */
import type { Tuple } from "../core/text/tuple-format.ts";
import type { CollectionType } from "../core/key-types.ts";

/** A tuple such as `["orders", 2026, id]` sorts as its parts do. */
export type Key = string | Uint8Array | Tuple;

/** The keys that a bucket takes. If it names the parts of its tuples, it takes only those, or their `keyBytes`. */
export type KeyFor<K> = Uint8Array | (K extends Tuple ? (Tuple extends Readonly<K> ? Key : Readonly<K>) : Key);

/** Like `KeyFor`, for a prefix or a bound, which may end after any part. */
export type PrefixFor<K> =
  | Uint8Array
  | (K extends Tuple ? (Tuple extends Readonly<K> ? Key : Readonly<Partial<K>> & Tuple) : Key);

/**
 * A value as JSON gives it back: a Date is a string, as is whatever else has such a `toJSON`. With `OrGiven`, each of
 * these parts may have either form.
 */
export type AsJson<T, OrGiven = false> = unknown extends T
  ? T
  : T extends string | number | bigint | boolean | null | undefined | ((...parameters: never) => unknown)
    ? T
    : T extends { toJSON(): infer Json }
      ? Json | (OrGiven extends true ? T : never)
      : // A mapped array would never end for a recursive type.
        T extends readonly (infer Item)[]
        ? Item[] extends T
          ? T extends unknown[]
            ? AsJson<Item, OrGiven>[]
            : readonly AsJson<Item, OrGiven>[]
          : { [Place in keyof T]: AsJson<T[Place], OrGiven> }
        : { [Name in keyof T]: AsJson<T[Name], OrGiven> };

/** What a write takes for a read of `AsJson<T>`. */
export type JsonInput<T> = T | AsJson<T, true>;

/** What a write takes with a schema. The input is unknown if the program names the type of the values itself. */
export type SchemaInput<T, Input> = unknown extends Input ? T : T | Input;

/** The name in an overload that applies only if JSON changes a part of `T`. Generic code gets the next overload. */
export type NameIfJsonChanges<T> = [T] extends [AsJson<T>] ? never : string;

/** Options with the codec `json` and without a schema, so nothing restores a Date. */
export type PlainJson<Options> = Options & { readonly codec?: { readonly name: "json" }; readonly schema?: never };

export interface CallOptions {
  /** The longest time that the call may take, including retries. Then it rejects with DEADLINE_EXCEEDED. */
  readonly timeoutMs?: number;
  /** Cancels the call, which rejects with CANCELLED and has the signal's reason as `cause`. */
  readonly signal?: AbortSignal;
  /** A W3C `traceparent`: the node records its work for this call in that trace. */
  readonly traceparent?: string | undefined;
}

export interface Entry<T, K = string> {
  readonly key: K;
  /** The exact key, which matters if it is not UTF-8. */
  readonly keyBytes: Uint8Array;
  /** Undefined for a collection. */
  readonly value: T;
  /** Only for a collection. */
  readonly keyType?: CollectionType;
  /** Null if the key does not expire. */
  readonly expiresAt: Date | null;
}

export type KeyEntry<K = string> = Omit<Entry<never, K>, "value">;

export interface Page<Item> {
  readonly entries: Item[];
  /** Pass this as `after` for the next page; null on the last one. It is safe in a URL, and does not expire. */
  readonly cursor: string | null;
}
