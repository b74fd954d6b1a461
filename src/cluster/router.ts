/**
 * Routes operations on keys (see `coordinator.ts` for what each means). If this node leads the key's shard and nothing is queued
 * before the operation, it goes straight to the admission and nothing is copied. All others take the long way (dispatcher.ts).
 * Clients give and get times of this node's wall clock; behind the router they are the cluster's. Main thread only.
 */
import type { ReadRequest } from "../bridge/shard-protocol.ts";
import { NO_NODE } from "../core/ids.ts";
import { type ByteRange, CommandType, copyOf, rangeOf } from "../record/command-format.ts";
import { SYNC } from "../record/durability.ts";
import type { Transaction } from "../record/transaction-format.ts";
import type { BucketRef, ReadMode, ShardPage, ShardScan, Waiter } from "./coordinator.ts";
import { Dispatcher, type Origin, PAGE_BYTES_MAX, type RoutingParts } from "./dispatcher.ts";
import { Feature } from "./features.ts";
import { FENCED } from "./fence-set.ts";
import type { Lane } from "./lane.ts";
import { ConnectionOrdering } from "./operation.ts";
import { expiryBy, transactionBy, waiterBy } from "./own-times.ts";
import { PROOF_OF } from "./pending-reads.ts";
import type { KeyRead, ReadTerms } from "./read-batch.ts";
import { transactionCommand } from "./transaction-command.ts";
import { NO_BYTES, Write, type WriteOptions } from "./write.ts";

export class Router {
  readonly dispatcher: Dispatcher;
  readonly #node: RoutingParts;
  /** Reused for every read on the short way. */
  readonly #read: KeyRead = { bucket: 0, key: NO_BYTES, metadataOnly: false };
  readonly #terms: ReadTerms = { minIndex: 0, asker: NO_NODE, proof: "round" };

  constructor(node: RoutingParts) {
    this.#node = node;
    this.dispatcher = new Dispatcher(node);
  }

  write(ordering: ConnectionOrdering, bucket: BucketRef, write: Write, ownWaiter: Waiter, tag: number): void {
    const { aheadMs } = this.#node.time;
    const waiter = aheadMs === 0 ? ownWaiter : waiterBy(ownWaiter, -aheadMs);
    if (aheadMs !== 0) write.expiryMs = expiryBy(write.expiryMs, aheadMs);
    write.bucket = bucket.id;
    // A retry relies on the session's record, so that is always synced.
    write.durability = write.once === undefined ? bucket.durability : SYNC;
    const lane = this.#laneOf(bucket, write.key);
    const { shard } = lane.group;
    const admission = bucket.id === 0 || this.dispatcher.lookUps.any ? null : lane.admissionFor(ordering);
    if (admission !== null && !admission.isTooHeavy(write)) {
      const outcome = admission.write(write, waiter, tag);
      if (typeof outcome === "number") return ordering.wrote(shard, outcome, admission.term);
      if (outcome !== FENCED) return waiter.resolve(tag, outcome);
    }
    this.dispatcher.submit(write.copy(), shard, { bucket, ordering, waiter, tag });
  }

  read(
    ordering: ConnectionOrdering,
    bucket: BucketRef,
    key: ByteRange,
    metadataOnly: boolean,
    ownWaiter: Waiter,
    tag: number,
  ): void {
    const { aheadMs } = this.#node.time;
    const waiter = aheadMs === 0 ? ownWaiter : waiterBy(ownWaiter, -aheadMs);
    const lane = this.#laneOf(bucket, key);
    const { shard, self } = lane.group;
    if (bucket.id !== 0 && !this.dispatcher.lookUps.any) {
      const read = this.#read;
      read.bucket = bucket.id;
      read.key = key;
      read.metadataOnly = metadataOnly;
      const admission = lane.admissionFor(ordering);
      if (admission !== null) {
        const terms = this.#terms;
        terms.minIndex = ordering.ownWriteIndex(shard, admission.term);
        terms.asker = self;
        terms.proof = ordering.proof;
        if (admission.get(read, terms, waiter, tag) === null) return;
      } else if (ordering.readMode === "stale" && lane.followerReads.readStale(read, ordering.staleMs, waiter, tag))
        return;
    }
    const read = { type: "get", bucket: bucket.id, key: copyOf(key), metadataOnly } as const;
    this.dispatcher.submit({ kind: "read", read }, shard, { bucket, ordering, waiter, tag });
  }

  transact(
    ordering: ConnectionOrdering,
    bucket: BucketRef,
    transaction: Transaction,
    waiter: Waiter,
    tag: number,
    options?: WriteOptions,
  ): void {
    const { tokens, time, settings } = this.#node;
    const command = transactionCommand(
      tokens,
      bucket,
      transactionBy(transaction, time.aheadMs),
      settings.valueBytesMax,
    );
    if ("kind" in command) return waiter.resolve(tag, command);
    const write = new Write().set(CommandType.transaction, command.key, command.value);
    this.write(ordering, bucket, options === undefined ? write : write.with(options), waiter, tag);
  }

  readStamped(
    ordering: ConnectionOrdering,
    bucket: BucketRef,
    range: ByteRange,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
  ): void {
    const key = copyOf(range);
    const read = { type: "stamped", bucket: bucket.id, key, metadataOnly, isWatched: false } as const;
    this.#ask(read, this.#laneOf(bucket, range).group.shard, { bucket, ordering, waiter, tag });
  }

  watch(ordering: ConnectionOrdering, bucket: BucketRef, key: Uint8Array, waiter: Waiter, tag: number): void {
    const isWatched = this.#node.features.isAgreed(Feature.watchedKeys);
    const read = { type: "stamped", bucket: bucket.id, key, metadataOnly: true, isWatched } as const;
    this.#ask(read, this.#laneOf(bucket, rangeOf(key)).group.shard, { bucket, ordering, waiter, tag });
  }

  page(bucket: BucketRef, shard: number, page: ShardPage, waiter: Waiter, tag: number): void {
    const read = { type: "page", bucket: bucket.id, bytesMax: PAGE_BYTES_MAX, ...page } as const;
    this.#ask(read, shard, { bucket, ordering: null, waiter, tag });
  }

  scan(bucket: BucketRef, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void {
    this.#ask({ type: "scan", bucket: bucket.id, asOf: null, ...scan }, shard, { bucket, ordering: null, waiter, tag });
  }

  sample(bucket: BucketRef, shard: number, waiter: Waiter, tag: number): void {
    const read = { type: "sample", bucket: bucket.id, random: this.#node.random.u32() } as const;
    this.#ask(read, shard, { bucket, ordering: null, waiter, tag });
  }

  newOrdering(): ConnectionOrdering {
    return new ConnectionOrdering(this.#node.lanes.length);
  }

  setReadMode(ordering: ConnectionOrdering, mode: ReadMode, staleMs: number): void {
    ordering.readMode = mode;
    ordering.proof = PROOF_OF[mode];
    ordering.staleMs = staleMs;
  }

  endOrdering(ordering: ConnectionOrdering): void {
    ordering.hasEnded = true;
  }

  bucket(name: string): BucketRef {
    return this.#node.catalog.ref(name);
  }

  timeOf(bucket: BucketRef, key: ByteRange): number {
    const { time } = this.#node;
    return Math.max(time.wallMs(), this.#laneOf(bucket, key).group.newestStampMs) - time.aheadMs;
  }

  #laneOf({ seed }: BucketRef, { bytes, start, end }: ByteRange): Lane {
    return this.#node.lanes[this.#node.tokens.shardOf(seed, bytes, start, end)]!;
  }

  #ask(read: ReadRequest, shard: number, origin: Origin): void {
    const waiter = waiterBy(origin.waiter, -this.#node.time.aheadMs);
    this.dispatcher.submit({ kind: "read", read }, shard, { ...origin, waiter });
  }
}
