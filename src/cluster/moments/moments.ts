/**
 * Reads of the past over all shards: at a moment that is taken and held, or in the history of a bucket. Types only;
 * node-moments.ts implements them. Callbacks may run during the call. Keys and bounds must not change until the answer.
 * Main thread only.
 */
import type { ScanRequest } from "../../bridge/shard-protocol.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Stamp } from "../../core/stamp.ts";
import type { BucketPlace } from "../../core/token-table.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { Done, StampedResult } from "../../record/result.ts";
import type { BucketRef, ShardScan, Waiter } from "../api/request.ts";

/** One holder's share of a moment. Any node can read, renew and release it. */
export interface Moment {
  readonly stamp: Stamp;
  readonly id: number;
  readonly owner?: string;
}

export interface TakeOptions {
  /** The moment is released after this time unless it is renewed. */
  readonly leaseMs: number;
  /** The moment survives restarts and moves of replicas. `snapshotsMax` and `snapshotAgeMs` do not apply to it. */
  readonly isDurable?: boolean;
  /** All later versions are kept too. */
  readonly keepsLater?: boolean;
  /**
   * The logged-in user, who may hold a limited number of moments. The id is valid only with this owner. It cannot be
   * combined with `isDurable`.
   */
  readonly owner?: string;
  /** The caller can do without the moment, so it does not get one beyond `snapshotsMax`. */
  readonly isOptional?: boolean;
  /** `snapshotsMax` and `snapshotAgeMs` neither apply to the moment nor count it. It needs the feature `querySteps`. */
  readonly isOfQuery?: boolean;
}

/** The end of a millisecond of this node's wall clock, or a version. */
export type When = number | Stamp;

export type PastRange = Pick<ScanRequest, "prefix" | "lower" | "upper">;

export type PastBucket = BucketPlace & Pick<BucketRef, "id" | "indexes">;

export interface NamedBucket {
  readonly name: string;
}

/** All buckets at one moment. Every read may fail with HISTORY_GONE. */
export interface PastView {
  readonly shardCount: number;
  /** Result: stamped or nil. */
  get(
    bucket: NamedBucket,
    key: Uint8Array,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
    account?: MemoryAccount,
  ): void;
  /** Runs a reading command on a collection. Result: reply; for any other key as `get`. */
  call(bucket: NamedBucket, key: Uint8Array, call: Uint8Array, done: Done, account?: MemoryAccount): void;
  /** One page of one shard. Result: entries, with their stamps. */
  scan(bucket: NamedBucket, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void;
  /** Result: integer, over all shards. */
  count(bucket: NamedBucket, range: PastRange, waiter: Waiter, tag: number): void;
}

export interface VersionsPage {
  /** Only older versions than this one. */
  readonly before: Stamp | null;
  readonly entriesMax: number;
}

/** A user's read of a held moment. */
export interface PinnedRead {
  readonly owner: string;
  readonly stamp: Stamp;
  /** The bucket's name, and the id that the name had at the moment. */
  readonly name: string;
  readonly id: number;
  /** The key, or the prefix of a scan. */
  readonly key: Uint8Array;
}

export interface PastGuard {
  /** Result: ok, or the error that refuses the read. */
  check(read: PinnedRead, done: Done): void;
}

export interface Moments {
  /** Whether this is the only node. Then a moment needs neither a pause nor a sync. */
  readonly isLocal: boolean;
  /** Whether scans of all shards of a bucket that begin in this instant see one moment, without taking it. */
  readsTogether(bucket: number): boolean;
  /** On the only node, no key is written while this stays the same. */
  readonly changeCount: number;
  /** Whether all writes that `changeCount` has counted are committed, so that every read sees them. */
  readonly isCommitted: boolean;
  /** Takes a moment: the state of all shards at one instant between the call and the answer. */
  take(options: TakeOptions): Waiting<Moment>;
  /** Restarts the lease. Throws HISTORY_GONE. */
  renew(moment: Moment, leaseMs: number): Waiting;
  release(moment: Moment): Waiting;
  /** Releases a moment in the background, after a short wait to share a command with others. */
  releaseSoon(moment: Moment): void;
  /** Reads a held moment. A name means the bucket that had it then. The guard checks the reads of an `owner`. */
  at(stamp: Stamp, owner?: string): PastView;
  /** The bucket that had the name at a held moment. Throws NO_BUCKET and HISTORY_GONE. */
  bucketAt(name: string, stamp: Stamp): Waiting<PastBucket>;
  /** Throws unless the guard allows the read. */
  checkRead(read: PinnedRead): Waiting;
  /** Copies an entry of shard 0's system bucket at a held moment, or now if `stamp` is null. Null if it is absent. */
  catalogEntry(key: Uint8Array, stamp: Stamp | null): Waiting<StampedResult | null>;
  /** Reads buckets with the setting `history`. */
  history(when: When): PastView;
  /** Scans the keys that differ between two moments of a history: entries as of `to`, with their `change`. */
  differences(from: When, to: When): Pick<PastView, "shardCount" | "scan">;
  /** The versions of a key in its bucket's history, newest first. Result: entries, with their stamps. */
  versions(bucket: NamedBucket, key: Uint8Array, page: VersionsPage, waiter: Waiter, tag: number): void;
}
