/**
 * The commit of a batch whose jobs cannot all be merged (merge-limits.ts). Each transaction has its own version, events
 * and verdict. Where the commit can be one command of one log, it is a series (record/series-format.ts). Over several
 * shards it is one two-phase commit with a stamp for each transaction. Main thread only.
 */
import type { BucketRef } from "../../../cluster/api/request.ts";
import { fitsOneCommand } from "../../../cluster/commit/commit-way.ts";
import { transactionKeys } from "../../../keys/command-keys.ts";
import { type BucketKey, keysOf, nameOf } from "../../../keys/overlay.ts";
import {
  type Condition,
  type SeriesEnd,
  type Transaction,
  TRANSACTION_OPERATIONS_MAX,
  type TransactionOperation,
} from "../../../record/transaction-format.ts";
import { isJoined, type Job } from "../../../server/command-api/scripting.ts";
import { ScriptRoutes } from "../node.ts";
import type { ScriptHost } from "./scheduler.ts";

/** A series has at most this share of `valueBytesMax`, the limit of one command. The rest is for its encoding. */
const BYTES_SHARE = 1 / 2;
/** The most bytes that the encoding adds to a condition or an operation. */
const ITEM_BYTES = 64;

export class JobSeries {
  readonly conditions: Condition[] = [];
  readonly operations: TransactionOperation[] = [];
  /** The keys that the view has written, by their names. */
  readonly writtenKeys = new Map<string, BucketKey>();
  /** For each job, the place of its transaction. */
  readonly places: number[] = [];
  byteCount = 0;
  readonly #isSuspect: boolean;
  readonly #ends: SeriesEnd[] = [];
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
    this.#isSuspect = isSuspect;
    this.#shard = this.#bucket.shard;
    this.#mayShareLocks = !isSuspect && this.#shard === null;
  }

  /** Undefined if the commit is one transaction. Reads alone need no log, unless one of them is suspect. */
  get ends(): readonly SeriesEnd[] | undefined {
    const isLogged = this.#isSuspect || this.operations.some(({ kind }) => kind === "write");
    return this.#isOneCommand && this.#ends.length > 1 && isLogged ? this.#ends : undefined;
  }

  /** Undefined unless the commit has two phases and several transactions. */
  get versionEnds(): Transaction["versionEnds"] {
    const ends = this.#ends.map(({ operationCount }) => operationCount);
    return this.#isOneCommand || ends.length <= 1 ? undefined : new Set(ends);
  }

  get isFull(): boolean {
    return !this.#isOneCommand && !this.#mayShareLocks;
  }

  /** Adds the transaction of the next jobs. Returns false if the commit cannot take it. An empty series takes any. */
  add(
    conditions: readonly Condition[],
    passed: readonly TransactionOperation[],
    writes: readonly (TransactionOperation & BucketKey)[],
    jobs: readonly Job[],
  ): boolean {
    const operations = passed.concat(writes);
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
    for (const _ of jobs) this.places.push(this.#ends.length);
    for (const condition of conditions) this.conditions.push(condition);
    for (const operation of operations) this.operations.push(operation);
    for (const write of writes) this.writtenKeys.set(nameOf(write), write);
    const isIndependent = jobs.length === 1 && isJoined(jobs[0]!) && jobs[0].isPlain && passed.length === 1;
    this.#ends.push({ conditionCount: this.conditions.length, operationCount: this.operations.length, isIndependent });
    return true;
  }

  #staysOneCommand(conditions: readonly Condition[], operations: readonly TransactionOperation[]): boolean {
    const bucket = this.#bucket;
    const transaction = { conditions, operations };
    const itemCount = Math.max(this.conditions.length + conditions.length, this.operations.length + operations.length);
    if (itemCount > TRANSACTION_OPERATIONS_MAX || !fitsOneCommand(bucket, transaction)) return false;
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
