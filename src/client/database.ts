/**
 * The interface of a database, the same over the network (`connect`) and inside the process. Types only; bucket.ts and
 * channel-database.ts implement it.
 *
 * Every call returns a promise. It rejects with one of the classes of errors.ts, whose `retry` says whether the call may be
 * repeated. A key is text, which is sent as UTF-8, or bytes. A missing value is `undefined`, never `null`, which is a JSON value.
 * Runs on Bun, Node and Deno.
 *
 * Length: it is the whole public interface, whose types refer to each other.
 */
import type { SettingOptions, ShownSettings } from "../core/bucket-settings.ts";
import type { Codec } from "./codec.ts";
import type { StandardSchema } from "./standard-schema.ts";

export type Key = string | Uint8Array;

/** The version of a key. Every write of the key creates a greater one, even with the same value. */
export type Version = bigint;

/** The result of `put`; void if the cluster does not report versions. */
// biome-ignore lint/suspicious/noConfusingVoidType: a promise of undefined is no `Promise<void>`
export type ToldVersion = Version | void;

/**
 * The consistency of a read.
 *
 *   "linearizable"  sees every write that was answered before the read began; a majority confirms the leader
 *   "lease"         the same without asking the other nodes, as long as clocks run at about the same rate
 *   "follower"      linearizable, answered by any replica after it has reached the leader's commit index
 *   { stale: ms }   at most this many milliseconds old, answered by any replica
 */
export type ReadMode = "linearizable" | "lease" | "follower" | { readonly stale: number };

export interface CallOptions {
  /** The longest the call may take, with all its retries: then DEADLINE_EXCEEDED. */
  readonly timeoutMs?: number;
  /** Ends the call early: CANCELLED, with the signal's reason as `cause`. */
  readonly signal?: AbortSignal;
  /** A W3C `traceparent`: the node records its work for this call in that trace. */
  readonly traceparent?: string | undefined;
}

export interface ReadOptions extends CallOptions {
  readonly read?: ReadMode;
}

/** If the condition does not hold, the write is rejected with CONFLICT and changes nothing. At most one of them. */
export interface Condition<T> {
  readonly ifAbsent?: true;
  readonly ifPresent?: true;
  /** Null: the key must be absent. Undefined is no condition, so write `seen?.version ?? null`. */
  readonly ifVersion?: Version | null;
  readonly ifValue?: T;
}

/** When a key expires. At most one of them; without any it never does. */
export interface Expiry {
  readonly ttlMs?: number;
  readonly expiresAt?: Date;
  /** Keeps the expiry of the previous value. */
  readonly keepTtl?: true;
}

/** Gets undefined for an absent key. It may be called several times, so it should have no other effect. */
export type Updater<T> = (value: T | undefined) => T | PromiseLike<T>;

export interface PutOptions<T> extends CallOptions, Condition<T>, Expiry {}

export interface DeleteOptions<T> extends CallOptions, Condition<T> {}

export interface Entry<T> {
  readonly key: string;
  /** The exact key, which matters if it is not UTF-8. */
  readonly keyBytes: Uint8Array;
  readonly value: T;
  /** Null if the key does not expire. */
  readonly expiresAt: Date | null;
}

export type KeyEntry = Omit<Entry<never>, "value">;

export interface VersionedEntry<T> extends Entry<T> {
  readonly version: Version;
}

export interface Versioned<T> {
  readonly value: T;
  readonly version: Version;
  readonly expiresAt: Date | null;
}

export interface Metadata {
  readonly valueBytes: number;
  readonly version: Version;
  readonly expiresAt: Date | null;
}

export interface ScanOptions extends CallOptions {
  /** Only keys that begin with this. */
  readonly prefix?: Key;
  /** From this key on, inclusive. */
  readonly start?: Key;
  /** Up to this key, exclusive. */
  readonly end?: Key;
  /** From the last key to the first. */
  readonly reverse?: boolean;
  readonly limit?: number;
  readonly keysOnly?: boolean;
  /** With the version of each value, for a later `ifVersion`; takes a second request for each page. Not with `keysOnly`. */
  readonly versions?: boolean;
}

/**
 * The promise of `put`: of the version that it has written. It is also a `Promise<void>`, which `put` gave before it told versions:
 * `VersionCallback` is no plain function type, so the compiler accepts callbacks of either promise.
 */
export interface Written<V> {
  then<A = V, B = never>(
    onfulfilled?: VersionCallback<V, A | PromiseLike<A>> | null,
    // biome-ignore lint/suspicious/noExplicitAny: as in Promise
    onrejected?: ((reason: any) => B | PromiseLike<B>) | null,
  ): Promise<A | B>;
  // biome-ignore lint/suspicious/noExplicitAny: as in Promise
  catch<B = never>(onrejected?: ((reason: any) => B | PromiseLike<B>) | null): Written<V | B>;
  finally(onfinally?: (() => void) | null): Written<V>;
  readonly [Symbol.toStringTag]: string;
}

export interface VersionCallback<V, R> {
  (value: V): R;
  readonly __version?: never;
}

/**
 * The result of one step of a batch: what the call of the same name gives, or what it is rejected with. `version` is the one that
 * the step has written, for a later `ifVersion`; all steps of an atomic batch have the same. It is not enumerable, so copies
 * and JSON leave it out. Undefined: as for `put`, or the step is a `check`, which writes nothing.
 */
export type StepResult =
  | { readonly kind: "done"; readonly version?: Version }
  | { readonly kind: "deleted"; readonly existed: boolean }
  /** In the type of what was added; the new length of an `append` is a bigint. */
  | { readonly kind: "number"; readonly value: number | bigint; readonly version?: Version }
  | { readonly kind: "failed"; readonly error: Error };

/** A number is sent as decimal text. */
export type CallArgument = string | number | bigint | Uint8Array;

/** `true` stands for OK, and null for a missing value. */
export type CallResult = true | null | bigint | Uint8Array | readonly CallResult[];

export interface CommitOptions extends CallOptions {
  /** All or none, and no read sees a part of it. */
  readonly atomic?: boolean;
}

/** Writes that are sent together. Without `atomic` each succeeds or fails by itself. */
export interface Batch<T> {
  readonly size: number;
  put(key: Key, value: T, options?: Condition<T> & Expiry): this;
  delete(key: Key, options?: Condition<T>): this;
  increment(key: Key, by?: number | bigint): this;
  append(key: Key, piece: string | Uint8Array): this;
  /** Writes nothing: an atomic batch is carried out only if the condition holds on this key too. */
  check(key: Key, condition: Condition<T>): this;
  /** Sends it once; a result for each step, in order. An atomic batch is rejected as a whole. */
  commit(options?: CommitOptions): Promise<readonly StepResult[]>;
}

export interface BucketOptions<T> {
  /** How values become bytes: `json()` (default), `text`, `bytes`, or one of your own. */
  readonly codec?: Codec<T>;
  /** Checks values before they are written and after they are read: zod, valibot, arktype, or any Standard Schema. */
  readonly schema?: StandardSchema<T>;
  /** The default consistency of its reads. */
  readonly read?: ReadMode;
}

export interface Bucket<T> {
  readonly name: string;

  get(key: Key, options?: ReadOptions): Promise<T | undefined>;
  /** With the version, for a later `ifVersion`. Always linearizable. */
  getVersioned(key: Key, options?: CallOptions): Promise<Versioned<T> | undefined>;
  /** In the order of the keys. Each is read separately, so the result is no snapshot. */
  getMany(keys: readonly Key[], options?: ReadOptions): Promise<(T | undefined)[]>;
  /** The same with versions, for a later `ifVersion`. Always linearizable. */
  getManyVersioned(keys: readonly Key[], options?: CallOptions): Promise<(Versioned<T> | undefined)[]>;
  has(key: Key, options?: ReadOptions): Promise<boolean>;
  metadata(key: Key, options?: CallOptions): Promise<Metadata | undefined>;
  /** One field of a JSON value, found by the server: `address.city`, `tags[0]`, `["any.name"]`. NOT_JSON if it is none. */
  path<F = unknown>(key: Key, path: string, options?: ReadOptions): Promise<F | undefined>;

  /** The version that it has written, for a later `ifVersion`. Undefined as long as a node of the cluster runs an older build. */
  put<V = ToldVersion>(key: Key, value: T, options?: PutOptions<T>): Written<undefined extends V ? V : ToldVersion>;
  put(key: Key, value: T, options?: PutOptions<T>): Promise<void>;
  /**
   * Replaces the value by the result of `change`, and returns that. After a concurrent write `change` is called again
   * with the newer value, until the timeout. The key keeps its expiry unless the options give one.
   */
  update(key: Key, change: Updater<T>, options?: CallOptions & Expiry): Promise<T>;
  /** Puts, and returns the previous value. */
  swap(key: Key, value: T, options?: PutOptions<T>): Promise<T | undefined>;
  /** Not atomic: rejected with the first error, when others may have been written. */
  putMany(entries: Iterable<readonly [Key, T]>, options?: CallOptions & Expiry): Promise<void>;
  /** Returns whether the key existed. */
  delete(key: Key, options?: DeleteOptions<T>): Promise<boolean>;
  /** Deletes, and returns the previous value. */
  take(key: Key, options?: DeleteOptions<T>): Promise<T | undefined>;
  /** Returns the number of keys that existed. Not atomic. */
  deleteMany(keys: readonly Key[], options?: CallOptions): Promise<number>;
  /** Appends to the value, and returns its new length in bytes. */
  append(key: Key, piece: string | Uint8Array, options?: CallOptions): Promise<number>;
  /**
   * Adds to a decimal integer of 64 bits; absent counts as 0. Gives the new value, in the type of `by`. A `bigint` is exact; a
   * `number` is the nearest one where the value is no safe integer any more (`Number.isSafeInteger`).
   */
  increment(key: Key, by?: number, options?: CallOptions): Promise<number>;
  increment(key: Key, by: bigint, options?: CallOptions): Promise<bigint>;
  /**
   * Runs a command on one key by its name, such as `setrange` or `bitcount`, with the arguments that follow the key in
   * RESP. It works on the stored bytes, without the bucket's codec and schema. A write is executed once, and a read is
   * linearizable.
   */
  call(name: string, key: Key, args?: readonly CallArgument[], options?: CallOptions): Promise<CallResult>;
  batch(): Batch<T>;
  /**
   * Every committed change of a key or prefix, once and in the order of each key, over failovers and lost connections. The bucket
   * needs the setting `changes`.
   */
  watch(target: WatchTarget, options?: WatchOptions): Watcher<T>;

  /** The bucket as it was. This and the next two need the setting `history`. No request is sent by this. */
  at(time: PastTime): PastBucket<T>;
  /** The kept versions of a key, newest first. */
  versions(key: Key, options?: VersionsOptions): AsyncIterableIterator<KeyVersion<T>>;
  /** The keys whose value or expiry differs between two moments, in key order. `to` is now by default. */
  changes(from: PastTime, to?: PastTime, options?: DifferenceOptions): AsyncIterableIterator<Difference<T>>;

  /** Sets the expiry, in milliseconds from now or as a date. False if the key does not exist. */
  expire(key: Key, when: number | Date, options?: CallOptions): Promise<boolean>;
  /** Removes the expiry. False if the key does not exist or has none. */
  persist(key: Key, options?: CallOptions): Promise<boolean>;
  /** Milliseconds until the key expires; null if it never does. */
  ttl(key: Key, options?: ReadOptions): Promise<number | null | undefined>;

  /**
   * Entries in the order of their keys as bytes, over all shards. Pages are fetched as they are consumed; leaving the loop
   * ends it at the server. On a single node it shows one moment. In a cluster a key that exists throughout is returned, and
   * concurrent writes may be seen or not; `snapshot` gives one moment there. `timeoutMs` is for each page.
   */
  scan(options: ScanOptions & { readonly keysOnly: true }): AsyncIterableIterator<KeyEntry>;
  scan(options: ScanOptions & { readonly versions: true }): AsyncIterableIterator<VersionedEntry<T>>;
  scan(options?: ScanOptions & { readonly keysOnly?: false }): AsyncIterableIterator<Entry<T>>;
}

export type WatchTarget = Key | { readonly prefix: Key };

/** `timeoutMs` is for the start only. `signal` ends the loop with CancelledError. */
export interface WatchOptions extends CallOptions {
  /** The token after which the watch begins (default: now). */
  readonly since?: string | undefined;
  /** Whether events have the value that the key had before (default: false). */
  readonly previous?: boolean;
}

export type WatchEvent<T> = KeyEntry & {
  readonly previous: T | undefined;
  readonly version: bigint;
  /** As `since`, it resumes after this event. */
  readonly token: string;
} & ({ readonly type: "put"; readonly value: T } | { readonly type: "delete" | "expire"; readonly value: undefined });

export interface Watcher<T> extends AsyncIterableIterator<WatchEvent<T>> {
  /** Resolves to the first token when the watch has begun: it misses no write that is sent afterwards. */
  readonly ready: Promise<string>;
  /** Resumes after the last event that was returned. It also advances while a loop waits. */
  readonly token: string | undefined;
  /** Ends the watch and its loop. Leaving the loop or closing the database does the same. */
  close(): void;
}

/** A bucket inside a transaction. The timeout and the signal of the transaction replace those of single calls. */
export interface TransactionBucket<T>
  extends Pick<Bucket<T>, "name" | "get" | "getMany" | "has" | "path" | "ttl" | "expire" | "persist">,
    Pick<Bucket<T>, "swap" | "putMany" | "delete" | "take" | "deleteMany" | "append" | "increment" | "call"> {
  put(key: Key, value: T, options?: Condition<T> & Expiry): Promise<void>;
  /** A page shows the writes that the transaction had made when it was fetched. */
  scan(options: TransactionScanOptions & { readonly keysOnly: true }): AsyncIterableIterator<KeyEntry>;
  scan(options?: TransactionScanOptions & { readonly keysOnly?: false }): AsyncIterableIterator<Entry<T>>;
}

export type TransactionScanOptions = Pick<ScanOptions, "prefix" | "start" | "end" | "reverse" | "limit">;

export interface LockOptions {
  /** May be left out if the function has opened exactly one bucket. */
  readonly bucket?: string | { readonly name: string };
  /** Other transactions may take shared locks on the keys too. */
  readonly shared?: boolean;
}

export interface Transaction {
  /** 1 in the first run of the function, 2 in its first repetition, and so on. */
  readonly attempt: number;
  /** By its name, or a bucket of the database with its codec and schema. */
  bucket<T = unknown>(bucket: string | Bucket<T>, options?: Omit<BucketOptions<T>, "read">): TransactionBucket<T>;
  /** Waits for locks on the keys, and holds them until the end. Taken before the keys are read, they avoid repetitions. */
  lock(keys: readonly Key[], options?: LockOptions): Promise<void>;
}

/** A moment of a history: a date, milliseconds since 1970, or a version. A time includes all writes of its millisecond. */
export type PastTime = Date | number | Version;

export type CountOptions = CallOptions & Pick<ScanOptions, "prefix" | "start" | "end">;

/** A bucket at one moment. Keys expire as of then. Every call may be rejected with HISTORY_GONE. */
export interface PastBucket<T>
  extends Pick<
    Bucket<T>,
    "name" | "get" | "getVersioned" | "getMany" | "getManyVersioned" | "has" | "metadata" | "path" | "scan"
  > {
  count(options?: CountOptions): Promise<number>;
}

/** All buckets at one moment. It keeps replaced values until it is closed, at most for the setting `snapshotAgeMs`. */
export interface Snapshot extends AsyncDisposable {
  /** It shows exactly the writes whose versions are not greater. */
  readonly version: Version;
  readonly time: Date;
  bucket<T = unknown>(name: string, options?: BucketOptions<T>): PastBucket<T>;
  /** Never rejects: if no node answers, the snapshot ends with its lease. */
  close(): Promise<void>;
}

export interface VersionsOptions extends CallOptions {
  readonly limit?: number;
  /** Only older versions than this one. */
  readonly before?: Version;
}

export interface KeyVersion<T> {
  readonly version: Version;
  /** When it was written. */
  readonly time: Date;
  readonly deleted: boolean;
  /** Undefined for a deletion. */
  readonly value: T | undefined;
  readonly expiresAt: Date | null;
}

/** A key that differs between two moments. */
export interface Difference<T> {
  readonly type: "added" | "changed" | "deleted";
  readonly key: string;
  readonly keyBytes: Uint8Array;
  /** The values at the two moments; undefined where the key did not exist. */
  readonly before: T | undefined;
  readonly after: T | undefined;
}

export type DifferenceOptions = Omit<ScanOptions, "keysOnly" | "versions">;

/** A bucket with its settings. A setting that is not set is absent. */
export interface BucketInfo extends Partial<ShownSettings<"field">> {
  readonly name: string;
  readonly durability: string;
  /** The shard of a bucket with the placement `single`. */
  readonly shard?: number;
}

/** Milliseconds, or a number with a unit: "500ms", "90s", "15m", "12h", "7d", "2w". */
export type Duration = number | string;

/**
 * The settings of a bucket that can be changed. A duration may be `true` (a day), and `false` or 0 turn it off. A size is
 * a number of bytes, or a text such as "100MiB". A limit of 0 is no limit.
 */
export interface AlterOptions extends CallOptions, SettingOptions<true> {}

/** Also has the settings that are fixed when a bucket is created. */
export interface CreateOptions extends AlterOptions, SettingOptions<false> {
  /** An existing bucket is left unchanged, without an error. */
  readonly ifAbsent?: boolean;
}

export interface Buckets {
  /** BUCKET_EXISTS when there is one of that name. */
  create(name: string, options?: CreateOptions): Promise<void>;
  /** Changes the given settings. NO_BUCKET when there is none. */
  alter(name: string, options: AlterOptions): Promise<void>;
  /** NO_BUCKET when there is none. */
  drop(name: string, options?: CallOptions): Promise<void>;
  /** Removes all keys. */
  empty(name: string, options?: CallOptions): Promise<void>;
  /** Sorted by name. */
  list(options?: CallOptions): Promise<readonly BucketInfo[]>;
  /** Walks over all keys of a bucket to count them. NO_BUCKET when there is none. */
  count(name: string, options?: CallOptions): Promise<number>;
}

export interface Database extends AsyncDisposable {
  /** No request is sent by this; a bucket that does not exist is noticed by the first call. */
  bucket<T = unknown>(name: string, options?: BucketOptions<T>): Bucket<T>;
  readonly buckets: Buckets;
  /** Takes a snapshot, which sees every write that was answered before. Close it, or declare it with `await using`. */
  snapshot(options?: CallOptions): Promise<Snapshot>;
  status(options?: CallOptions): Promise<DatabaseStatus>;
  /**
   * Runs a function as one strictly serializable transaction, and returns its value. If it throws, nothing is written. After a
   * conflict or a failover it runs again, so it should have no effects outside of `tx`. `timeoutMs` covers all attempts.
   */
  transaction<R>(work: (tx: Transaction) => R | PromiseLike<R>, options?: CallOptions): Promise<R>;
  /** Waits for open calls, up to their timeout. Later calls are rejected. */
  close(): Promise<void>;
}

/** The cluster as one node sees it. */
export interface DatabaseStatus {
  readonly node: string;
  readonly members: readonly MemberInfo[];
  /** For each shard the name of its leader; null: none is known. */
  readonly leaders: readonly (string | null)[];
  /** Statistics of that node. */
  readonly figures: ReadonlyMap<string, number>;
}

export interface MemberInfo {
  readonly name: string;
  /** `host:port` for clients; null where it is not known. */
  readonly clientAddress: string | null;
  readonly isConnected: boolean;
}
