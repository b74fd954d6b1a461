/** The requests that simulated clients make to a node, and the operations of their transactions. */
import type { ConnectionOrdering } from "../cluster/api/operation.ts";
import {
  type BucketRef,
  type Ordering,
  type ReadMode,
  type ShardPage,
  type Waiter,
  waiterOf,
} from "../cluster/api/request.ts";
import { Write, type WriteOptions } from "../cluster/api/write.ts";
import type { Coordinator, Keys } from "../cluster/coordinator.ts";
import { isQuorum } from "../core/bucket-kinds.ts";
import { EMPTY_BYTES, viewOf } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { Stamp } from "../core/stamp.ts";
import { runCatching, type Waiting } from "../core/waiting.ts";
import { type CommandType, rangeOf } from "../record/command-format.ts";
import { type Done, errorResult, integerResult, isError, OK, type Result } from "../record/result.ts";
import { bucketKey, decodeBucketEntry } from "../record/system/catalog-format.ts";
import type { Condition, Transaction, TransactionOperation } from "../record/transaction-format.ts";

export interface ClientWaiter extends Waiter {
  /** Judges the errors of a result that does not reach `resolve`, such as one step of a transaction. */
  readonly judge?: Judge;
}

/** `ordering` stands for the client's connection. The node answers `waiter` once, with `tag`. */
export type Request = (node: Coordinator, waiter: ClientWaiter, tag: number, ordering: Ordering) => void;

export type WriteOperation = Extract<TransactionOperation, { kind: "write" }>;

const SESSION_MS = 600_000;
/** How often a client sends one command of a session before it gives up. */
export const ONCE_TRIES = 4;
export const OPEN_SESSION: Request = working(({ clients }) => clients.openSession("", SESSION_MS));
/** Asks for nothing, so that a task only waits for its pace. */
export const IDLE: Request = (_, waiter, tag) => waiter.resolve(tag, OK);
export const VERSIONED: WriteOptions = { once: undefined, isVersioned: true };
/** The options of a scan over all keys of a prefix, with their values. */
export const WHOLE_SCAN = { lower: null, upper: null, isReverse: false, keysOnly: false };

/** Sends a request over a connection of its own. */
export function submit(
  request: Request,
  node: Coordinator,
  answered: (result: Result) => void,
  judge?: ClientWaiter["judge"],
): void {
  request(node, { ...waiterOf(answered), ...(judge && { judge }) }, 0, node.clients.newOrdering());
}

/** Runs work of the coordinator, and passes its error on as a result. */
export function outcomeOfWork<Value>(work: Waiting<Value>, done: Done<Value>): void {
  runCatching(work, (outcome) =>
    done(outcome instanceof EnvelopeError ? errorResult(outcome.code, outcome.message) : outcome),
  );
}

/** Runs work of the coordinator, and answers the waiter with its outcome. */
export function resolveWith(work: Waiting<unknown>, waiter: Waiter, tag = 0): void {
  outcomeOfWork(work, (outcome) => {
    if (typeof outcome === "number") waiter.resolve(tag, integerResult(outcome));
    else if (outcome instanceof Uint8Array) waiter.resolve(tag, { kind: "bytes", bytes: outcome });
    else waiter.resolve(tag, isError(outcome) ? outcome : OK);
  });
}

/** A request for work of the coordinator. */
export function working(start: (node: Coordinator) => Waiting<unknown>): Request {
  return (node, waiter, tag) => resolveWith(start(node), waiter, tag);
}

/** A request that is made only when it reaches its node, for example from the node's clock. */
export function atNode(make: (node: Coordinator) => Request): Request {
  return (node, ...reply) => make(node)(node, ...reply);
}

/** The id that a bucket had at a pinned moment. */
export function* idAt({ moments }: Coordinator, name: string, stamp: Stamp): Waiting<number> {
  const entry = yield* moments.catalogEntry(bucketKey(name), stamp);
  return decodeBucketEntry(name, entry?.value ?? null)!.id;
}

export type Judge = (result: Result) => void;

/** checks/failover-promise.ts enters each node here, because requests know a node only by its coordinator. */
export const JUDGES = new WeakMap<Coordinator, (what: string) => Judge>();

/** Call this when a request that a failover must only delay reaches its node. Pass its result to the judge. */
export function promiseOf(node: Coordinator, what: string): Judge {
  return JUDGES.get(node)?.(what) ?? (() => undefined);
}

/** A request that a failover must only delay, unless its connection has ended or it is for a quorum bucket. */
export function promised(what: string, bucket: string, request: Request): Request {
  return (node, waiter, tag, ordering) => {
    const isExempt = (): boolean =>
      (ordering as ConnectionOrdering).hasEnded || isQuorum(node.buckets.ref(bucket).settings);
    if (isExempt()) return request(node, waiter, tag, ordering);
    const judge = promiseOf(node, `${what} in bucket ${bucket}`);
    const resolve = (ownTag: number, result: Result): void => {
      if (!isExempt()) judge(result);
      waiter.resolve(ownTag, result);
    };
    request(node, { resolve }, tag, ordering);
  };
}

/** Looks up the bucket when the request reaches its node. */
function onKeys(what: string, bucket: string, make: (keys: Keys, ref: BucketRef) => Request): Request {
  const request = atNode((node) => {
    const ref = node.buckets.ref(bucket);
    return make(node.keysOf(ref), ref);
  });
  return promised(what, bucket, request);
}

export function write(bucket: string, operation: WriteOperation, options?: WriteOptions): Request {
  return onKeys("a write", bucket, (keys, ref) => (_, waiter, tag, ordering) => {
    const { type, key, value, modifiers, expiryMs } = operation;
    const command = new Write().set(type, rangeOf(key), rangeOf(value), modifiers, expiryMs);
    keys.write(ordering, ref, options === undefined ? command : command.with(options), waiter, tag);
  });
}

/** The read waits for the node's next turn, together with other reads. */
export function read(bucket: string, key: Uint8Array, mode: ReadMode, staleMs: number, metadataOnly: boolean): Request {
  return onKeys("a read", bucket, (keys, ref) => (node, waiter, tag, ordering) => {
    node.clients.setReadMode(ordering, mode, staleMs);
    keys.read(ordering, ref, rangeOf(key), metadataOnly, waiter, tag);
  });
}

export function readAtOnce(bucket: string, key: Uint8Array, mode: ReadMode, metadataOnly: boolean): Request {
  return (node, ...reply) => {
    read(bucket, key, mode, 0, metadataOnly)(node, ...reply);
    node.clients.executeReads();
  };
}

export function readStamped(bucket: string, key: Uint8Array): Request {
  return onKeys("a read of a stamp", bucket, (keys, ref) => (_, waiter, tag, ordering) => {
    keys.readStamped(ordering, ref, rangeOf(key), false, waiter, tag);
  });
}

export function readPage(bucket: string, shard: number, page: ShardPage): Request {
  return onKeys("a page", bucket, (keys, ref) => (_, waiter, tag) => keys.page(ref, shard, page, waiter, tag));
}

export function transact(bucket: string, transaction: Transaction, options?: WriteOptions): Request {
  return onKeys("a transaction", bucket, (keys, ref) => (_, waiter, tag, ordering) => {
    keys.transact(ordering, ref, transaction, waiter, tag, options);
  });
}

/** Like a long MSET or MGET. */
export function transactBulk(bucket: string, operations: readonly TransactionOperation[]): Request {
  const bulk = { count: operations.length, operationAt: (place: number) => operations[place]! };
  return onKeys("a long command", bucket, (keys, ref) => (_, waiter, tag, ordering) => {
    keys.transactBulk(ordering, ref, bulk, waiter, tag);
  });
}

export function writing(
  type: CommandType,
  key: Uint8Array,
  value: Uint8Array = EMPTY_BYTES,
  expiryMs = 0,
): WriteOperation {
  return { kind: "write", type, modifiers: 0, key, value, expiryMs };
}

/** The operand of an increment. */
export function i64Bytes(number: bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  viewOf(bytes).setBigInt64(0, number, true);
  return bytes;
}

export function reading(key: Uint8Array, metadataOnly = false): TransactionOperation {
  return { kind: "read", key, metadataOnly };
}

/** The condition that a key is still as `readStamped` found it. */
export function unchanged(key: Uint8Array, found: Result): Condition {
  if (found.kind !== "stamped") return { kind: "absent", key };
  return { kind: "stamp", key, high: found.stampHigh, low: found.stampLow };
}
