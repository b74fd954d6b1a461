/**
 * The commit of a batch in which each job has its own version, events and verdict. Where it can be one command of one
 * log, it is a series (record/series-format.ts). Over several shards it is one two-phase commit with a stamp for each
 * job. Main thread only.
 */
import { Feature } from "../../../cluster/api/features.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";
import { hasLateChecks, isEncodable } from "../../../cluster/routing/transaction-command.ts";
import { hasSizeQuota } from "../../../core/bucket-settings.ts";
import { transactionKeys } from "../../../keys/command-keys.ts";
import { type BucketKey, keysOf } from "../../../keys/overlay.ts";
import {
  type Condition,
  type SeriesEnd,
  type Transaction,
  TRANSACTION_OPERATIONS_MAX,
  type TransactionOperation,
} from "../../../record/transaction-format.ts";
import { notifiesOfWrites } from "../../../server/messages/keyspace-notifications.ts";
import { ScriptRoutes } from "../node.ts";
import type { ScriptHost } from "./scheduler.ts";

/** A series has at most this share of `valueBytesMax`, the limit of one command. The rest is for its encoding. */
const BYTES_SHARE = 1 / 2;
/** The most bytes that the encoding adds to a condition or an operation. */
const ITEM_BYTES = 64;

/** Whether anything records or judges the single writes of the bucket, so that merging them would be noticed. */
export function seesEachWrite(host: ScriptHost, bucket: string): boolean {
  const { settings, schema, indexes } = host.coordinator.buckets.ref(bucket);
  const isRecorded = settings.historyMs > 0 || settings.changesMs > 0;
  const isJudged = hasSizeQuota(settings) || (schema?.text ?? null) !== null || indexes.some((one) => one.isUnique);
  return isRecorded || isJudged || notifiesOfWrites(host.settings.notifyKeyspaceEvents);
}

/** The shards of an unknown bucket are unknown too, so its commit could not be one command. */
export function hasSeries({ coordinator }: ScriptHost, { id }: BucketRef): boolean {
  return id !== 0 && coordinator.status.features.isAgreed(Feature.series);
}

export class JobSeries {
  readonly conditions: Condition[] = [];
  readonly operations: TransactionOperation[] = [];
  /** The keys that the view has written. A key may come more than once. */
  readonly writtenKeys: BucketKey[] = [];
  /** The number of operations that have passed the view. */
  passedCount = 0;
  byteCount = 0;
  readonly isSuspect: boolean;
  readonly #ends: SeriesEnd[] = [];
  /** The number of operations at the end of each job that writes. */
  readonly #writerEnds: number[] = [];
  readonly #host: ScriptHost;
  readonly #bucket: BucketRef;
  #isOneCommand = true;
  /** The shard of all keys; null before the first key. */
  #shard: number | null;
  /** Whether the jobs so far can share a two-phase commit. */
  #mayShareLocks: boolean;

  /** `isSuspect`: the commit has to show which job fails. */
  constructor(host: ScriptHost, bucket: BucketRef, isSuspect: boolean) {
    this.#host = host;
    this.#bucket = bucket;
    this.isSuspect = isSuspect;
    this.#shard = this.#bucket.shard;
    this.#mayShareLocks = !isSuspect && this.#shard === null;
  }

  /** Undefined if the commit is one transaction. Reads alone need no log, unless one of them is suspect. */
  get ends(): readonly SeriesEnd[] | undefined {
    const isLogged = this.isSuspect || this.operations.some(({ kind }) => kind === "write");
    return this.#isOneCommand && this.#ends.length > 1 && isLogged ? this.#ends : undefined;
  }

  /** Undefined unless the commit has two phases and several jobs that write. */
  get versionEnds(): Transaction["versionEnds"] {
    const ends = this.#writerEnds;
    return this.#isOneCommand || ends.length <= 1 ? undefined : new Set(ends.slice(0, -1));
  }

  get isFull(): boolean {
    return !this.#isOneCommand && !this.#mayShareLocks;
  }

  /** Adds the transaction of the next job. Returns false if the commit cannot take it. The first one always fits. */
  add(
    conditions: readonly Condition[],
    passed: readonly TransactionOperation[],
    writes: readonly (TransactionOperation & BucketKey)[],
    isPlain: boolean,
  ): boolean {
    const operations = passed.length > 0 ? passed : writes;
    let byteCount = this.byteCount;
    for (const { key } of conditions) byteCount += ITEM_BYTES + key.length;
    for (const one of operations)
      byteCount += ITEM_BYTES + one.key.length + ((one.kind === "write" ? one.value : one.query)?.length ?? 0);
    const isFirst = this.#ends.length === 0;
    if (!isFirst && byteCount > BYTES_SHARE * this.#host.settings.valueBytesMax) return false;
    const isOneCommand = this.#isOneCommand && this.#staysOneCommand(conditions, operations);
    const mayShareLocks = this.#mayShareLocks && this.#writesOwnBucket(operations);
    if (!isFirst && !isOneCommand && !mayShareLocks) return false;
    this.#mayShareLocks = mayShareLocks;
    this.#isOneCommand = isOneCommand;
    this.byteCount = byteCount;
    this.passedCount += passed.length;
    for (const condition of conditions) this.conditions.push(condition);
    for (const operation of operations) this.operations.push(operation);
    for (const write of writes) this.writtenKeys.push(write);
    if (operations.some(({ kind }) => kind === "write")) this.#writerEnds.push(this.operations.length);
    const isIndependent = isPlain && passed.length === 1;
    this.#ends.push({ conditionCount: this.conditions.length, operationCount: this.operations.length, isIndependent });
    return true;
  }

  #staysOneCommand(conditions: readonly Condition[], operations: readonly TransactionOperation[]): boolean {
    const bucket = this.#bucket;
    const transaction = { conditions, operations };
    const itemCount = Math.max(this.conditions.length + conditions.length, this.operations.length + operations.length);
    if (itemCount > TRANSACTION_OPERATIONS_MAX || !isEncodable(bucket.name, transaction)) return false;
    if (hasLateChecks(bucket, transaction)) return false;
    if (bucket.shard !== null) return true;
    const routes = this.#host.coordinator.partOf(ScriptRoutes);
    return transactionKeys(transaction).every((key) => {
      const shard = routes.shardOf(bucket, key);
      this.#shard ??= shard;
      return shard === this.#shard;
    });
  }

  #writesOwnBucket(operations: readonly TransactionOperation[]): boolean {
    const { name } = this.#bucket;
    return operations.every((one) => one.kind === "read" || keysOf(name, one).every(({ bucket }) => bucket === name));
  }
}
