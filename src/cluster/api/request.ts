/** The types that every request of a client carries: its bucket, its place in the connection's order and its waiter. */
import type { ReadRequest, ScanRequest } from "../../bridge/shard-protocol.ts";
import type { BucketSettings } from "../../core/bucket-settings.ts";
import type { BucketPlace } from "../../core/token-table.ts";
import type { Done, Result } from "../../record/result.ts";

/** What a bucket may hold; 0: without a limit. */
export interface BucketQuota {
  /** The bytes of keys and values. */
  readonly bytes: number;
  readonly keys: number;
  /** True if one shard has the whole bucket, and therefore the whole quota. */
  readonly isInOneShard: boolean;
}

/** A bucket by name; the id behind the name may change (FLUSHDB), so connections hold this and never the id. */
export interface BucketRef extends BucketPlace {
  readonly name: string;
  /** 0 while the name is not known to exist. */
  readonly id: number;
  readonly settings: BucketSettings;
  /** Counts the changes of the settings. */
  readonly revision: number;
  /** Whether a setting that is copied to the shards was ever set. */
  readonly hasShardSettings: boolean;
  /** In a numbered bucket: the name of the bucket that SELECT of the number chooses. */
  readonly selects: string | undefined;
}

/** Gets the result of the operation it tagged. Views in the result are valid only during the call. */
export interface Waiter {
  resolve(tag: number, result: Result): void;
}

/** A waiter for a single request, which needs no tag. */
export function waiterOf(done: Done): Waiter {
  return { resolve: (_, result) => done(result) };
}

/**
 * The order of one connection: operations submitted with the same one take effect in that order, per shard, and on one
 * bucket also while its id changes.
 */
export interface Ordering {
  readonly __ordering: never;
}

/**
 * The consistency of a read.
 *
 *   linearizable  the leader answers, after a round that confirms it
 *   lease         the same without a round while its lease holds, which takes it for granted that the clocks of two
 *                 nodes run at rates less than a quarter apart
 *   follower      linearizable: the leader only says from which index on a replica is up to date, and the node that was
 *                 asked answers
 *   stale         what was current at some moment since a given time before the read arrived; the node that was asked
 *                 answers, if it knows that it can
 */
export type ReadMode = "linearizable" | "lease" | "follower" | "stale";

/** One page of a walk over keys and values, see ScanRequest. */
export type ShardScan = Omit<ScanRequest, "type" | "bucket" | "asOf">;

/** One page of a walk over keys, see ReadRequest. */
export type ShardPage = Omit<Extract<ReadRequest, { type: "page" }>, "type" | "bucket" | "bytesMax">;

/** How a leader proves that a read is current: by a round of heartbeats, by its lease, or by the index of the read. */
export type Proof = "round" | "lease" | "index";
