/**
 * The types of those parts of the binary protocol that are encoded by hand: operations on keys with their replies, and
 * a few fields with several forms. All other types follow from the tables in binary-request-format.ts and
 * binary-reply-format.ts. Clients on other runtimes share these files, so they do not use Bun.
 */
import type { ErrorCode, Retry } from "../core/errors.ts";
import type { CollectionType } from "../core/key-types.ts";

/** The consistency of reads; `staleMs` is used only in the mode `stale`. */
export type BinaryReadMode = "linearizable" | "lease" | "follower" | "stale";

export type Credentials =
  | { readonly kind: "password"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string };

export type CompressionName = "zstd" | "deflate";

/** The expiry of a key. Times are in milliseconds; `at` counts from 1970, `ttl` from the arrival of the request. */
export type Expiry =
  | { readonly kind: "none" }
  /** Keeps the key's present expiry. */
  | { readonly kind: "keep" }
  | { readonly kind: "ttl"; readonly ms: number }
  | { readonly kind: "at"; readonly ms: number };

/** The condition of a write; if it does not hold, the result is CONFLICT. */
export type Condition =
  | { readonly kind: "always" }
  | { readonly kind: "absent" }
  | { readonly kind: "present" }
  /** The key's newest version is this one, as returned by a versioned read. */
  | { readonly kind: "version"; readonly version: bigint }
  | { readonly kind: "value"; readonly value: Uint8Array };

/** The keys that an `expire` changes: all, without an expiry, with one, or those whose life it extends or shortens. */
export type ExpireOnly = "all" | "withoutExpiry" | "withExpiry" | "later" | "earlier";

/** An operation on one key, alone or in a batch. */
export type KeyOperation =
  /**
   * `value` or `absent`. Only with `versioned` does the reply contain the version, for which the shard must be asked.
   */
  | { readonly type: "get"; readonly key: Uint8Array; readonly versioned: boolean }
  /** `metadata` or `absent`; its version only with `versioned`. */
  | { readonly type: "metadata"; readonly key: Uint8Array; readonly versioned: boolean }
  /**
   * One field of a JSON value, by its path: `value` as JSON text, `absent`, or NOT_JSON. Not allowed in an atomic
   * batch.
   */
  | { readonly type: "getField"; readonly key: Uint8Array; readonly path: string }
  /** `done`; with `returnOld` the old value: `value` or `absent`. */
  | {
      readonly type: "put";
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly expiry: Expiry;
      readonly condition: Condition;
      readonly returnOld: boolean;
    }
  /** `flag`: whether it was there; with `returnOld` the old value: `value` or `absent`. */
  | {
      readonly type: "delete";
      readonly key: Uint8Array;
      readonly condition: Condition;
      readonly returnOld: boolean;
    }
  /** `integer`: the new number; NOT_AN_INTEGER, OVERFLOW. Only a new counter gets `expiry`. */
  | { readonly type: "increment"; readonly key: Uint8Array; readonly by: bigint; readonly expiry?: Expiry }
  /** `value`: the new number as text; NOT_A_FLOAT, OVERFLOW. */
  | { readonly type: "incrementFloat"; readonly key: Uint8Array; readonly by: number }
  /** `integer`: the new length. */
  | { readonly type: "append"; readonly key: Uint8Array; readonly value: Uint8Array }
  /** `flag`: whether it was set. `expiry` is `ttl` or `at`; a time that has passed removes the key. */
  | { readonly type: "expire"; readonly key: Uint8Array; readonly expiry: Expiry; readonly only: ExpireOnly }
  /** Removes the expiry. `flag`: whether there was one. */
  | { readonly type: "persist"; readonly key: Uint8Array }
  /** `done`. Only in an atomic batch: a condition on a key that the batch does not write. */
  | { readonly type: "check"; readonly key: Uint8Array; readonly condition: Condition }
  /** Any command of the server's table by its name: `done`, `absent`, `integer`, `value` or a `list` of these. */
  | {
      readonly type: "call";
      readonly key: Uint8Array;
      readonly name: string;
      readonly arguments: readonly Uint8Array[];
    };

/** Identifies a write that is executed once, however often it is sent: its session, and its sequence there, from 1. */
export interface Once {
  readonly session: number;
  readonly sequence: number;
}

/** One operation on a key. `deadlineMs`: timeout after the arrival of the request; 0: the node's default. */
export interface OperationRequest {
  readonly type: "operation";
  readonly deadlineMs: number;
  readonly bucket: string;
  /** The consistency of a read. */
  readonly mode: BinaryReadMode;
  readonly staleMs: number;
  /** For writes; null: after a lost connection it is unknown whether the write was executed. */
  readonly once: Once | null;
  readonly operation: KeyOperation;
  /** For writes: `done` and `integer` return the version that the write has made. */
  readonly tellsVersion?: boolean;
  /** For a quorum bucket (core/levels.ts). Default: the bucket's setting. */
  readonly level?: string | undefined;
}

/**
 * Several operations on keys of one bucket. Atomic: all or none. Otherwise
 * each is independent. `results`: a reply for each, in order. A batch with `once` is atomic.
 */
export interface BatchRequest extends Omit<OperationRequest, "type" | "operation"> {
  readonly type: "batch";
  readonly isAtomic: boolean;
  /** The bucket of each operation, in an atomic batch from HTTP. It is never encoded. */
  readonly buckets?: readonly string[];
  readonly operations: readonly KeyOperation[];
  /** As for an operation. All keys that an atomic batch writes get the same version. */
  readonly tellsVersion?: boolean;
  /**
   * In a quorum bucket, the put or delete at position i gets the version `stamp + i` and keeps it. Such a batch may be
   * repeated, because a late copy loses to every later write.
   */
  readonly stamp?: bigint | undefined;
}

/** Settings of a bucket (core/bucket-settings.ts): the name of each, and its value as text. */
export type SettingTexts = readonly (readonly [name: string, text: string])[];

export interface BucketDescription {
  readonly name: string;
  readonly id: number;
  /** The seed for the tokens of the bucket's keys. */
  readonly seed: number;
  readonly durability: string;
  /** The number of keys; −1 if they were not counted. */
  readonly keyCount: number;
  /** Absent if neither was ever set. */
  readonly historyMs?: number;
  readonly changesMs?: number;
  /** The other settings that are set; absent if there are none. */
  readonly more?: SettingTexts;
  /** The only shard of the bucket; absent if it is spread. */
  readonly shard?: number;
}

export interface ScanReplyEntry {
  readonly key: Uint8Array;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  /** Empty if only keys were requested. */
  readonly value: Uint8Array;
  /** Only for a collection, whose value is empty. */
  readonly keyType?: CollectionType | undefined;
  /** The value is a copy that the receiver may keep. Never encoded. */
  readonly isOwned?: boolean;
  /** Only in reads of the past. */
  readonly version?: bigint;
  readonly change?: "added" | "changed" | "deleted" | null;
}

export interface ErrorReply {
  readonly type: "error";
  readonly code: ErrorCode;
  readonly message: string;
  /** Whether the client may retry. This may be more precise than the code. */
  readonly retry: Retry;
  /** The stored version to which a write with a `stamp` has lost. */
  readonly version?: bigint;
}

/**
 * The result of an operation on one key. `version`: the one that a write has made, if the request asks for it and every
 * member of the cluster supports it.
 */
export type OperationReply =
  /** When the write is durable: now, within the bucket's interval, or when the operating system writes it. */
  | { readonly type: "done"; readonly durability: "sync" | "interval" | "os"; readonly version?: bigint }
  | { readonly type: "absent" }
  /** `expiryMs` since 1970, 0: never. `version` is 0 if it was not requested. */
  | { readonly type: "value"; readonly value: Uint8Array; readonly expiryMs: number; readonly version: bigint }
  | { readonly type: "metadata"; readonly valueBytes: number; readonly expiryMs: number; readonly version: bigint }
  | { readonly type: "integer"; readonly value: bigint; readonly version?: bigint }
  | { readonly type: "flag"; readonly value: boolean }
  | { readonly type: "list"; readonly items: readonly OperationReply[] }
  | ErrorReply;
