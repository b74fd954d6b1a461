/**
 * The types of `bucket.asHash(key)` and its relatives. Values go through the bucket's codec and schema. Fields and the
 * members of sets are text. Each call is atomic, and a write is executed once. A key of another type gives WRONGTYPE.
 */
import type { CallOptions, KeyFor } from "../entry-types.ts";

export interface BucketCollections<T, K = string, In = T> {
  /** A handle makes no request. The collection exists from its first write until its last member is removed. */
  asHash(key: KeyFor<K>, options?: CollectionOptions): Hash<T, In>;
  asList(key: KeyFor<K>, options?: CollectionOptions): List<T, In>;
  asSet(key: KeyFor<K>, options?: CollectionOptions): MemberSet;
  asSortedSet(key: KeyFor<K>, options?: CollectionOptions): SortedSet;
  /** A stream remains when it is empty. */
  asStream(key: KeyFor<K>, options?: CollectionOptions): Stream<T, In>;
}

/** They apply to each call of the handle. */
export type CollectionOptions = CallOptions;

/** Each pop also has a form without arguments, so that it can serve as a callback. */
export interface WaitOptions {
  /** How long to wait for an element: 0 (the default) to Infinity. Then the result is that of an empty collection. */
  readonly waitMs?: number;
  /** Ends the wait with CANCELLED. If an element is already being taken, the call returns it instead. */
  readonly signal?: AbortSignal;
}

/** An iteration reads page by page, so it shows no single moment. */
export interface Collection<Item> extends AsyncIterable<Item> {
  size(): Promise<number>;
}

export interface Hash<T, In = T> extends Collection<[field: string, value: T]> {
  get(field: string): Promise<T | undefined>;
  getMany(fields: readonly string[]): Promise<(T | undefined)[]>;
  getAll(): Promise<Map<string, T>>;
  has(field: string): Promise<boolean>;
  /** True if the field is new. */
  set(field: string, value: In): Promise<boolean>;
  /** Returns the number of new fields. */
  setMany(entries: Iterable<readonly [string, In]> | Readonly<Record<string, In>>): Promise<number>;
  /** Returns the number of fields that existed. */
  delete(...fields: string[]): Promise<number>;
  increment(field: string, by?: number): Promise<number>;
}

/** The methods are named like those of an array, and a negative index counts from the end. */
export interface List<T, In = T> extends Collection<T> {
  /** These two return the new length. */
  push(...values: In[]): Promise<number>;
  unshift(...values: In[]): Promise<number>;
  pop(options?: WaitOptions): Promise<T | undefined>;
  pop(): Promise<T | undefined>;
  shift(options?: WaitOptions): Promise<T | undefined>;
  shift(): Promise<T | undefined>;
  at(index: number): Promise<T | undefined>;
  /** Rejects if the index does not exist. */
  set(index: number, value: In): Promise<void>;
  /** `end` is not included. */
  slice(start?: number, end?: number): Promise<T[]>;
  /** Keeps only what `slice` would return. */
  trim(start: number, end?: number): Promise<void>;
}

export interface MemberSet extends Collection<string> {
  /** These two return the number of members that were added or removed. */
  add(...members: string[]): Promise<number>;
  delete(...members: string[]): Promise<number>;
  has(member: string): Promise<boolean>;
  members(): Promise<Set<string>>;
  /** Removes a random member. */
  pop(options?: WaitOptions): Promise<string | undefined>;
  pop(): Promise<string | undefined>;
}

export interface ScoredMember {
  readonly member: string;
  readonly score: number;
}

export interface ScoreRange {
  /** Both bounds are included. */
  readonly min?: number;
  readonly max?: number;
  /** From the highest score to the lowest. */
  readonly reverse?: boolean;
  readonly offset?: number;
  readonly limit?: number;
}

export interface SortedSet extends Collection<ScoredMember> {
  /** True if the member is new. */
  set(member: string, score: number): Promise<boolean>;
  increment(member: string, by?: number): Promise<number>;
  delete(...members: string[]): Promise<number>;
  score(member: string): Promise<number | undefined>;
  /** From 0, at the lowest score, or with `reverse` at the highest. */
  rank(member: string, options?: Pick<ScoreRange, "reverse">): Promise<number | undefined>;
  range(range?: ScoreRange): Promise<ScoredMember[]>;
  count(range?: Pick<ScoreRange, "min" | "max">): Promise<number>;
  popMin(options?: WaitOptions): Promise<ScoredMember | undefined>;
  popMin(): Promise<ScoredMember | undefined>;
  popMax(options?: WaitOptions): Promise<ScoredMember | undefined>;
  popMax(): Promise<ScoredMember | undefined>;
}

export interface StreamEntry<T> {
  /** Milliseconds and a sequence number, such as "1700000000000-0". */
  readonly id: string;
  readonly fields: Record<string, T>;
}

export interface Stream<T, In = T> extends Collection<StreamEntry<T>> {
  /** Returns the id. With `maxLength` the oldest entries beyond it are removed. */
  add(fields: Readonly<Record<string, In>>, options?: { readonly maxLength?: number }): Promise<string>;
  /** The entries after an id, or from the first on. With `reverse`, those before it, or from the last on. */
  range(range?: {
    readonly after?: string;
    readonly limit?: number;
    readonly reverse?: boolean;
  }): Promise<StreamEntry<T>[]>;
  delete(...ids: string[]): Promise<number>;
  /** Keeps the newest entries, and returns the number of the others. */
  trim(maxLength: number): Promise<number>;
  group(name: string): StreamGroup<T>;
}

/** Each entry goes to one consumer of a group, and is pending until it is acknowledged. */
export interface StreamGroup<T> {
  /** False if the group exists. It gets the entries after this id: by default all, and with "$" only future ones. */
  create(after?: string): Promise<boolean>;
  read(consumer: string, limit?: number, options?: WaitOptions): Promise<StreamEntry<T>[]>;
  acknowledge(...ids: string[]): Promise<number>;
  /** Takes over entries that have been pending for at least `idleMs`, such as those of a consumer that has failed. */
  claim(consumer: string, idleMs: number, limit?: number): Promise<StreamEntry<T>[]>;
}
