/**
 * The messages of the binary protocol: a closed union of requests and one of replies. `binary-format.ts` has their
 * frames, `binary-request-format.ts` and `binary-reply-format.ts` their bodies, and docs/reference/protocol.md
 * describes them for authors of clients. No part of Bun is used here, because clients on other runtimes share these
 * files.
 *
 * Every request except `credit`, `cancel` and `trace` gets exactly one reply with its id. A scan gets pages up to one marked as the last,
 * or an error; a watch gets changes until an error. Replies arrive in any order.
 * Requests of one connection take effect in the order of sending, per shard.
 *
 * Length: it declares every message of the protocol.
 */
import type { ErrorCode, Retry } from "../core/errors.ts";

/** The consistency of reads; `staleMs` is used only in the mode `stale`. */
export type BinaryReadMode = "linearizable" | "lease" | "follower" | "stale";

export type Credentials =
  | { readonly kind: "password"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string };

export type CompressionName = "zstd" | "deflate";

/** The expiry of a key. Times are in milliseconds; `at` counts from 1970, `ttl` from the arrival of the request. */
export type Expiry =
  | { readonly kind: "none" }
  /** The key's present expiry. */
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
  /** `value` or `absent`. Only with `versioned` does the reply contain the version, for which the shard must be asked. */
  | { readonly type: "get"; readonly key: Uint8Array; readonly versioned: boolean }
  /** `metadata` or `absent`; its version only with `versioned`. */
  | { readonly type: "metadata"; readonly key: Uint8Array; readonly versioned: boolean }
  /**
   * One field of a JSON value, by its path: `value` as JSON text, `absent`, or NOT_JSON. Not allowed in an atomic batch.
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
  /** `integer`: the new number; NOT_AN_INTEGER, OVERFLOW. */
  | { readonly type: "increment"; readonly key: Uint8Array; readonly by: bigint }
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

/** An end of a range of keys. */
export interface ScanBound {
  readonly key: Uint8Array;
  readonly isInclusive: boolean;
}

export interface HelloRequest {
  readonly type: "hello";
  /** The first and last version of the protocol that the client supports. */
  readonly versionMin: number;
  readonly versionMax: number;
  readonly clientName: string;
  readonly clientVersion: string;
  readonly credentials: Credentials | null;
  /** The client's compression algorithms, in the order of its preference. */
  readonly compression: readonly CompressionName[];
  /** Whether the node sends `topology`, with request id 0, after each change. */
  readonly watchesTopology: boolean;
}

/** One operation on a key. `deadlineMs`: timeout after the arrival of the request; 0: the node's default. */
export interface OperationRequest {
  readonly type: "operation";
  readonly deadlineMs: number;
  readonly bucket: string;
  /** For reads. */
  readonly mode: BinaryReadMode;
  readonly staleMs: number;
  /** For writes; null: after a lost connection it is unknown whether the write was executed. */
  readonly once: Once | null;
  readonly operation: KeyOperation;
  /** For writes: `done` and `integer` return the version that the write has made. */
  readonly tellsVersion?: boolean;
}

/**
 * Several operations on keys of one bucket. Atomic: all or none. Otherwise
 * each is independent. `results`: a reply for each, in order. A batch with `once` is atomic.
 */
export interface BatchRequest {
  readonly type: "batch";
  readonly deadlineMs: number;
  readonly bucket: string;
  readonly mode: BinaryReadMode;
  readonly staleMs: number;
  readonly once: Once | null;
  readonly isAtomic: boolean;
  /** Of an atomic batch from HTTP: the bucket of each operation. It is never encoded. */
  readonly buckets?: readonly string[];
  readonly operations: readonly KeyOperation[];
  /** As for an operation. All keys that an atomic batch writes get the same version. */
  readonly tellsVersion?: boolean;
}

/**
 * All keys of a bucket that begin with `prefix` and are within both bounds, in key order or reversed, over all shards. Pages are
 * sent as long as the client has granted credits.
 */
export interface ScanRequest {
  readonly type: "scan";
  readonly deadlineMs: number;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  readonly lower: ScanBound | null;
  readonly upper: ScanBound | null;
  readonly isReverse: boolean;
  readonly keysOnly: boolean;
  /** Limit of entries in total; 0: none. */
  readonly limit: number;
  /** Limit of entries per page; 0: the node decides. A page may have fewer. */
  readonly pageEntries: number;
  /** Number of pages that may be sent before `credit` grants more. */
  readonly credits: number;
}

/** `transaction`: a number that the client has chosen for it on this connection. */
interface InTransaction<Type> {
  readonly type: Type;
  readonly deadlineMs: number;
  readonly transaction: number;
}

/** The requests of interactive transactions. They are answered with `done` unless something else is stated. */
export type TransactionRequest =
  /** With the number of a transaction that has failed, it repeats that one. */
  | (InTransaction<"begin"> & { readonly timeoutMs: number })
  /** `results` of the first operations, as many as fit into a reply. The others were not executed. */
  | (InTransaction<"step"> & { readonly bucket: string; readonly operations: readonly KeyOperation[] })
  /** `entries`. */
  | (InTransaction<"range"> &
      Pick<ScanRequest, "bucket" | "prefix" | "lower" | "upper" | "isReverse" | "keysOnly" | "limit">)
  | (InTransaction<"lock"> & {
      readonly bucket: string;
      readonly isShared: boolean;
      readonly keys: readonly Uint8Array[];
    })
  | (InTransaction<"commit"> & { readonly once: Once | null })
  | InTransaction<"rollback">
  /** `flag`: whether the commit with this session and sequence has happened. If not, it never will. */
  | { readonly type: "settle"; readonly deadlineMs: number; readonly once: Once };

/** The changes of a key or prefix: `changes`, as long as the client has granted credits, until an error or `cancel`. */
export interface WatchRequest {
  readonly type: "watch";
  readonly deadlineMs: number;
  readonly bucket: string;
  readonly key: Uint8Array;
  readonly isPrefix: boolean;
  /** The token after which it begins; null: now. */
  readonly since: string | null;
  readonly withPrevious: boolean;
  readonly credits: number;
}

export interface WatchReplyChange {
  readonly type: "put" | "delete" | "expire";
  readonly key: Uint8Array;
  /** Null unless it is a put. */
  readonly value: Uint8Array | null;
  /** Null if the key had no value, or if it was not requested. */
  readonly previous: Uint8Array | null;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  readonly version: bigint;
  /** Resumes after this change. */
  readonly token: string;
}

/** The first one is empty and tells that the watch has begun; later empty ones bring a newer token. */
export interface ChangesReply {
  readonly type: "changes";
  readonly token: string;
  readonly changes: readonly WatchReplyChange[];
}

/** Whether no further reply to the same request follows. */
export function isLastReply(reply: BinaryReply): boolean {
  return reply.type === "page" ? reply.isLast : reply.type !== "changes";
}

/** A moment: the version of a snapshot that is held; or, in a bucket's history, milliseconds since 1970 or a version. */
export interface PastPoint {
  readonly kind: "snapshot" | "time" | "version";
  readonly value: bigint;
}

interface InBucketAt {
  readonly deadlineMs: number;
  readonly bucket: string;
  readonly at: PastPoint;
}

/** A scan of one moment, whose entries have versions. With `since` only the keys that differ between the two moments. */
export interface ScanAtRequest extends Omit<ScanRequest, "type">, InBucketAt {
  readonly type: "scanAt";
  readonly since: PastPoint | null;
}

interface OnSnapshot {
  readonly deadlineMs: number;
  readonly version: bigint;
  readonly id: number;
}

export type PastRequest =
  /** `snapshot`. */
  | { readonly type: "takeSnapshot"; readonly deadlineMs: number; readonly leaseMs: number }
  /** `done`. */
  | ({ readonly type: "renewSnapshot"; readonly leaseMs: number } & OnSnapshot)
  | ({ readonly type: "releaseSnapshot" } & OnSnapshot)
  /** `results`. The operations are reads. */
  | ({ readonly type: "readAt"; readonly operations: readonly KeyOperation[] } & InBucketAt)
  | ScanAtRequest
  /** `integer`. */
  | ({ readonly type: "countAt" } & InBucketAt & Pick<ScanRequest, "prefix" | "lower" | "upper">)
  /** `versions`: at most `limit` (0: the node decides) that are older than `before` (0: from the newest). */
  | {
      readonly type: "versions";
      readonly deadlineMs: number;
      readonly bucket: string;
      readonly key: Uint8Array;
      readonly before: bigint;
      readonly limit: number;
    };

export type BinaryRequest =
  /** The first request of a connection: `welcome`. */
  | HelloRequest
  /** `pong`. */
  | { readonly type: "ping"; readonly deadlineMs: number }
  | OperationRequest
  | BatchRequest
  | TransactionRequest
  | PastRequest
  | ScanRequest
  | WatchRequest
  /** Allows this many more pages of the scan or watch with this id. No reply. */
  | { readonly type: "credit"; readonly target: number; readonly credits: number }
  /** Cancels the request with this id, which is answered CANCELLED unless its reply has been sent. No reply of its own. */
  | { readonly type: "cancel"; readonly target: number }
  /** The W3C trace context of the next request, which has the id `target`. No reply. */
  | { readonly type: "trace"; readonly target: number; readonly traceparent: string; readonly tracestate: string }
  /** `done`. `durability` is `sync`, `interval:<ms>` or `os`; empty: the node's default. */
  | { readonly type: "createBucket"; readonly deadlineMs: number; readonly bucket: string; readonly durability: string }
  /** `done`. Sets how long a bucket keeps history and changes; null: as before. With a `durability` it creates the bucket. */
  | {
      readonly type: "configureBucket";
      readonly deadlineMs: number;
      readonly bucket: string;
      readonly durability: string | null;
      readonly historyMs: number | null;
      readonly changesMs: number | null;
    }
  /** `done`. Creates or changes a bucket with any settings. Clients use the two requests above where those suffice. */
  | {
      readonly type: "setBucket";
      readonly deadlineMs: number;
      readonly bucket: string;
      readonly creates: boolean;
      readonly settings: SettingTexts;
    }
  /** `ifId`: CONFLICT unless the bucket has this id. It is not part of a frame; only REST sets it. */
  | { readonly type: "dropBucket"; readonly deadlineMs: number; readonly bucket: string; readonly ifId?: number }
  | { readonly type: "emptyBucket"; readonly deadlineMs: number; readonly bucket: string; readonly ifId?: number }
  /** `buckets`. */
  | { readonly type: "listBuckets"; readonly deadlineMs: number }
  /** `buckets` with this one; `countKeys` counts its keys by a scan. NO_BUCKET. */
  | {
      readonly type: "describeBucket";
      readonly deadlineMs: number;
      readonly bucket: string;
      readonly countKeys: boolean;
    }
  /** `session`: a session that ends when it has not been used for `ttlMs`. */
  | { readonly type: "openSession"; readonly deadlineMs: number; readonly ttlMs: number }
  /** `done`. */
  | { readonly type: "closeSession"; readonly deadlineMs: number; readonly session: number }
  /** `topology`. */
  | { readonly type: "topology"; readonly deadlineMs: number }
  /** `status`. */
  | { readonly type: "status"; readonly deadlineMs: number };

export interface BinaryLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** The largest accepted frame, and the largest accepted body after expansion. */
  readonly frameBytesMax: number;
  readonly requestsInflightMax: number;
  readonly operationsMax: number;
}

export interface TopologyMember {
  readonly name: string;
  /** `host:port` for clients; empty if unknown. */
  readonly clientAddress: string;
  readonly rack: string;
  readonly isLeaving: boolean;
  readonly isConnected: boolean;
}

/**
 * The leaders of all shards, as known to the answering node. A client finds the shard of a key by the murmur3-32 of the key, or
 * of its {tag}, with the bucket's seed, on a ring with `pointsPerShard` points for each shard.
 */
export interface Topology {
  /** Grows with each change that the answering node sees. Versions of different nodes cannot be compared. */
  readonly version: number;
  readonly shardCount: number;
  readonly pointsPerShard: number;
  readonly members: readonly TopologyMember[];
  /** For each shard the position of its leader in `members`; −1 if unknown. */
  readonly leaders: readonly number[];
}

/** Settings of a bucket (core/bucket-settings.ts): the name of each, and its value as text. */
export type SettingTexts = readonly (readonly [name: string, text: string])[];

export interface BucketDescription {
  readonly name: string;
  readonly id: number;
  /** For the tokens of its keys. */
  readonly seed: number;
  readonly durability: string;
  /** −1: not counted. */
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
  /** What the client may do now; may be more precise than the code. */
  readonly retry: Retry;
}

/**
 * The result of an operation on one key. `version`: the one that a write has made, if the request asks for it and every member of
 * the cluster supports it.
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

export type BinaryReply =
  | {
      readonly type: "welcome";
      /** The version of the protocol for this connection. */
      readonly version: number;
      readonly serverVersion: string;
      readonly node: string;
      readonly compression: CompressionName | null;
      readonly limits: BinaryLimits;
      readonly topology: Topology;
    }
  | { readonly type: "pong" }
  | ChangesReply
  | OperationReply
  | { readonly type: "results"; readonly results: readonly OperationReply[] }
  | { readonly type: "page"; readonly entries: readonly ScanReplyEntry[]; readonly isLast: boolean }
  | { readonly type: "versions"; readonly entries: readonly ScanReplyEntry[]; readonly isLast: boolean }
  | { readonly type: "snapshot"; readonly version: bigint; readonly id: number; readonly node: string }
  | { readonly type: "buckets"; readonly buckets: readonly BucketDescription[] }
  /** One page of a scan inside a transaction. `isCut`: more may follow after its last key. */
  | { readonly type: "entries"; readonly entries: readonly ScanReplyEntry[]; readonly isCut: boolean }
  | { readonly type: "session"; readonly session: number }
  | { readonly type: "topology"; readonly topology: Topology }
  /** Plain figures of the node: name → number. */
  | { readonly type: "status"; readonly node: string; readonly figures: readonly (readonly [string, number])[] };
