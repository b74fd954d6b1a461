/** The types that every request of a client carries: its bucket, its place in the connection's order and its waiter. */

import type { ReadRequest, ScanRequest } from "../../bridge/shard-protocol.ts";
import { isLedger } from "../../core/bucket-kinds.ts";
import type { BucketSettings } from "../../core/bucket-settings.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Level } from "../../core/levels.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Stamp } from "../../core/stamp.ts";
import type { BucketPlace } from "../../core/token-table.ts";
import { awaited, catching, type Waiting } from "../../core/waiting.ts";
import type { IndexDefinition } from "../../indexing/definition.ts";
import { type Done, type ErrorResult, orThrow, type Result } from "../../record/result.ts";
import type { BucketSchema } from "../../record/system/schema-format.ts";

/** More than any number of shards. */
const LAYOUT_SHARDS = 2048;

/** The limits of a bucket; 0 means no limit. */
export interface BucketQuota {
  /** The bytes of keys and values. */
  readonly bytes: number;
  readonly keys: number;
  /** The number of shards that share the quota. */
  readonly width: number;
}

/** A bucket by name. Its id may change (FLUSHDB), so connections keep this reference and never the id. */
export interface BucketRef extends BucketPlace {
  readonly name: string;
  /** 0 while the name is not known to exist. */
  readonly id: number;
  readonly settings: BucketSettings;
  /** Counts the changes of the settings. */
  readonly revision: number;
  /** Counts the moves. A new id with the same count is an empty bucket. One with a higher count may have keys. */
  readonly moveCount: number;
  /** As in the profile. */
  readonly movedAt: Stamp | undefined;
  /** Whether a setting that is copied to the shards was ever set. */
  readonly hasShardSettings: boolean;
  /** As far as this node knows. A shard may not have built them yet. */
  readonly indexes: readonly IndexDefinition[];
  /** Null if the bucket has never had one. */
  readonly schema: BucketSchema | null;
  /** The origins that a restored ledger had before, the latest first. */
  readonly earlierOrigins: readonly string[];
  /** In a numbered bucket: the name of the bucket that SELECT of the number chooses. */
  readonly selects: string | undefined;
}

/** Receives the results of operations, each with its tag. Views in a result are valid only during the call. */
export interface Waiter {
  resolve(tag: number, result: Result): void;
}

export function hasUniqueIndex({ indexes }: BucketRef): boolean {
  return indexes.some(({ isUnique }) => isUnique);
}

export function isLiveLedger({ id, settings }: BucketRef): boolean {
  return id !== 0 && isLedger(settings);
}

/**
 * A number that changes when the keys of a bucket may lie in other shards: after a move, when the name means a bucket
 * in another place, or when this node replaces its guess about an unknown name. Answers of single shards fit together
 * only while it stays the same.
 */
export function layoutOf({ shard, width, moveCount }: BucketRef): number {
  return (moveCount * LAYOUT_SHARDS + (shard ?? 0)) * LAYOUT_SHARDS + width;
}

/** Repeats reads over the shards of a bucket until its layout is the same at their start and at their end. */
export function* inOneLayout<Value>(bucket: BucketRef, read: () => Waiting<Value>): Waiting<Value> {
  for (;;) {
    const layout = layoutOf(bucket);
    const outcome = yield* catching(read());
    if (layoutOf(bucket) !== layout) continue;
    if (outcome instanceof EnvelopeError) throw outcome;
    return outcome;
  }
}

/** A waiter for a single request, which needs no tag. */
export function waiterOf(done: Done): Waiter {
  return { resolve: (_, result) => done(result) };
}

/**
 * Waits for one operation on keys. An error is returned like any other result. Views in the result are valid only
 * during `take`, whose value is returned in place of the result.
 */
export function resultOf<Value = Result>(
  ask: (waiter: Waiter, tag: number) => void,
  take: (result: Result) => Value = (result) => result as Value,
): Waiting<Value> {
  return awaited((done) => ask({ resolve: (_, result) => done(take(result)) }, 0));
}

/** Waits for the value of a callback, and throws an error result. */
export function* awaitedValue<Value = Result>(start: (done: Done<Value>) => void): Waiting<Value> {
  return orThrow(yield* awaited<Value | ErrorResult>(start));
}

/** As `awaitedValue`, for a request that has no value. */
export function* awaitedOk(start: (done: Done) => void): Waiting {
  yield* awaitedValue(start);
}

/**
 * The order of one connection. Operations with the same ordering take effect in the order of submission within each
 * shard, even while the id of their bucket changes.
 */
export interface Ordering {
  readonly __ordering: never;
  /** A u32 that is unique among this node's connections; 0 stands for none. */
  readonly id: number;
  /** The account for the results of its reads. */
  readonly account: MemoryAccount;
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

/** How a connection's next operations on quorum buckets are executed. */
export interface QuorumOptions {
  /** Null stands for the bucket's setting. */
  readonly readLevel: Level | null;
  readonly writeLevel: Level | null;
  /**
   * Puts and deletes get this stamp, and are never stamped again. So a copy that arrives late cannot undo a later
   * write. Imports and restores use it.
   */
  readonly fixedStamp: Stamp | null;
}

/** The options of a scan that only quorum buckets use. */
export interface RingScan {
  /** Default: the bucket's level for reads. */
  readonly level?: Level | undefined;
  /** Only the keys of this partition of the ring, from 0 to 63. */
  readonly partition?: number | undefined;
}

/**
 * A reader that keeps pages while it asks for more must read them all under one account. Default: one for this page.
 */
interface Charged {
  readonly account?: MemoryAccount | undefined;
}

/** How a read that belongs to no ordering is placed among the writes. */
export interface ReadPlace {
  /**
   * By default the read sees every write that this node has given to the leader, and so waits for their syncs. With
   * false it waits only for what is committed. Its caller must then await the writes that it has to see.
   */
  readonly awaitsWrites?: boolean | undefined;
}

/** One page of a scan of keys and values; see ScanRequest. */
export type ShardScan = Omit<ScanRequest, "type" | "bucket" | "asOf"> & RingScan & Charged & ReadPlace;

/** One page of a scan of keys; see ReadRequest. */
export type ShardPage = Omit<Extract<ReadRequest, { type: "page" }>, "type" | "bucket" | "bytesMax"> &
  RingScan &
  Charged &
  ReadPlace;

/** How a leader proves that a read is current: by a round of heartbeats, by its lease, or by the index of the read. */
export type Proof = "round" | "lease" | "index";
