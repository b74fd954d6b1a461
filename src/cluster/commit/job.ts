/**
 * The job of a two-phase commit: the keys that it needs, and the function that computes its writes. Main thread only.
 */
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import type { Wait, Waiting } from "../../core/waiting.ts";
import { answersValue, writeRow } from "../../keys/command-table.ts";
import { transactionKeys } from "../../keys/command-keys.ts";
import { callKeys } from "../../keys/collections/commands.ts";
import { CONFLICT, failureOfLast } from "../../keys/evaluation.ts";
import type { Workspace } from "../../keys/workspace.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { Wanted } from "../../record/system/commit-format.ts";
import { lockedRangesOf, type SpanCondition } from "../../indexing/span-format.ts";
import { type LockedKey, UNCOUNTED } from "../../record/system/commit-lists-format.ts";
import type { Result } from "../../record/result.ts";
import {
  type Condition,
  type RangeCondition,
  type Transaction,
  TRANSACTION_OPERATIONS_MAX,
  type TransactionOperation,
} from "../../record/transaction-format.ts";
import { WriteGrowth } from "../writes/write-growth.ts";
import type { WriteOptions } from "../api/write.ts";

/** One use of a key. The bucket is a name. */
export type KeyUse = Omit<LockedKey, "bucket"> & { readonly bucket: string };

type BucketOperation = readonly [bucket: string, operation: TransactionOperation];

/** The writes so far get an earlier version than the next ones. */
export const VERSION_END = Symbol("the end of a version");

type Evaluated = BucketOperation | typeof VERSION_END | Wait;

export interface CommitJob {
  /** The first key determines the home shard. A key may occur several times. */
  uses(): Iterable<KeyUse>;
  /** The names of the buckets. */
  readonly buckets: ReadonlySet<string>;
  /** An estimate of the number of keys. */
  readonly keyCount: number;
  readonly ranges: readonly (RangeCondition & { readonly bucket: string })[];
  /** `ranges` lock their keys. */
  readonly spans?: readonly SpanCondition[];
  /** True if the job only reads, so that holds in the leaders' memory are enough. */
  readonly isUnlogged: boolean;
  readonly options: WriteOptions | undefined;
  readonly hasteMs?: Transaction["hasteMs"];
  /** Whether it may share a commit with others (merge-queue.ts). */
  readonly isMergeable: boolean;
  /**
   * Yields each operation for the caller to execute, and gets its result. So a long job can be interrupted, and an
   * operation can wait for pages. After an error nothing is written.
   */
  evaluate(workspace: Workspace): Iterator<Evaluated, Result, Result>;
}

/** Work that runs with its keys locked. The bytes of the keys must not change until it is answered. */
export interface LockedWork {
  readonly keys: readonly { readonly bucket: string; readonly key: Uint8Array; readonly isExclusive: boolean }[];
  /**
   * Runs with all keys loaded, and may write the exclusive ones. After an error nothing is written. It may be called
   * again.
   */
  run(workspace: Workspace): Waiting<Result>;
}

/** Work that reads while no other transaction can write to its buckets (job-steps.ts). */
export interface BucketWork {
  /** The names of the buckets. */
  readonly buckets: ReadonlySet<string>;
  /** `done` gets the transaction, whose items all name their bucket, or null to give up. Each attempt calls it. */
  prepare(done: (transaction: Transaction | null) => void): void;
}

/** One command on very many keys: only reads, or only plain puts and deletes. */
export interface Bulk {
  readonly count: number;
  /** Its bytes must not change until the command is answered or its connection has ended. */
  operationAt(place: number): TransactionOperation;
}

const GROWTH = new WriteGrowth();

export function isUnlogged(
  { conditions, operations, ranges = [], series }: Transaction,
  options: WriteOptions | undefined,
): boolean {
  if (ranges.length > 0 || series !== undefined || options?.isVersioned === true) return false;
  return operations.every(({ kind }) => kind === "read") && conditions.every(({ kind }) => kind !== "untouched");
}

/** Returns a copy of the transaction that owns its bytes. */
export function ownedTransaction(transaction: Transaction): Transaction {
  const { conditions, operations, ranges } = transaction;
  return {
    ...transaction,
    conditions: conditions.map(owned),
    operations: operations.map(owned),
    ranges: ranges?.map((range) => ({ ...range, low: slabCopy(range.low), high: range.high && slabCopy(range.high) })),
  };
}

function owned<Item extends Condition | TransactionOperation>(item: Item): Item {
  const key = slabCopy(item.key);
  return "value" in item ? { ...item, key, value: slabCopy(item.value) } : { ...item, key };
}

export function transactionJob(bucket: string, transaction: Transaction, options: WriteOptions | undefined): CommitJob {
  const { conditions, operations, ranges: counted = [], spans = [], versionEnds, hasteMs } = transaction;
  const locked = spans.flatMap(({ bucket, span }) =>
    lockedRangesOf(span).map((range) => ({ ...range, bucket, count: UNCOUNTED })),
  );
  const ranges = [...counted, ...locked];
  const keyCount = conditions.length + operations.length;
  const readsOnly = isUnlogged(transaction, options);
  // A decision records the outcome of one session only.
  const isPlain = ranges.length === 0 && options?.once === undefined && (versionEnds ?? hasteMs) === undefined;
  return {
    uses: () => usesOf(bucket, transaction),
    buckets: bucketsOf(bucket, { ...transaction, ranges }),
    spans,
    keyCount,
    ranges: ranges.map((range) => ({ ...range, bucket: range.bucket ?? bucket })),
    isUnlogged: readsOnly,
    options,
    hasteMs,
    isMergeable: isPlain && !readsOnly && keyCount <= TRANSACTION_OPERATIONS_MAX,
    evaluate: (workspace) => evaluate(workspace, bucket, transaction),
  };
}

export function lockedJob(work: LockedWork): CommitJob {
  return {
    uses: () =>
      work.keys.map(({ bucket, key, isExclusive }) => ({
        ...sharedUse(bucket, key, Wanted.value),
        isExclusive,
        addedBytes: isExclusive ? key.length + 1 : 0,
      })),
    buckets: new Set(work.keys.map(({ bucket }) => bucket)),
    keyCount: work.keys.length,
    ranges: [],
    isUnlogged: !work.keys.some(({ isExclusive }) => isExclusive),
    options: undefined,
    isMergeable: false,
    *evaluate(workspace) {
      const result = yield* work.run(workspace);
      return workspace.excess ?? result;
    },
  };
}

function* evaluate(
  workspace: Workspace,
  bucket: string,
  { conditions, operations, isBulk, isAllOrNone, versionEnds, keepsPagesTogether }: Transaction,
): Generator<Evaluated, Result, Result> {
  if (keepsPagesTogether?.() === false) return CONFLICT;
  if (!conditions.every((condition) => workspace.holds(bucket, condition))) return CONFLICT;
  const results: Result[] = [];
  for (const operation of operations) {
    results.push(yield [bucket, operation]);
    const excess = isBulk === true ? null : workspace.excess;
    const failure = excess ?? (isAllOrNone === true ? failureOfLast(results) : null);
    if (failure !== null) return failure;
    if (versionEnds?.has(results.length) === true) yield VERSION_END;
  }
  return { kind: "results", results };
}

function bucketsOf(own: string, { conditions, operations, ranges = [] }: Transaction): ReadonlySet<string> {
  const names = new Set<string>();
  for (const items of [conditions, operations, ranges]) for (const { bucket = own } of items) names.add(bucket);
  for (const one of operations) if (one.kind === "write" && one.toBucket !== undefined) names.add(one.toBucket);
  return names;
}

function* usesOf(ownBucket: string, { conditions, operations, isInteractive }: Transaction): Generator<KeyUse> {
  // A session locks the first key exclusively (attempt.ts), so that should be one which is written anyway. Any other
  // transaction may be sent again through another member, which has to find the same home.
  const [first] = isInteractive === true ? operations : [];
  if (first !== undefined) yield sharedUse(first.bucket ?? ownBucket, first.key, Wanted.nothing);
  for (const condition of conditions) {
    const use = sharedUse(
      condition.bucket ?? ownBucket,
      condition.key,
      condition.kind === "value" ? Wanted.value : Wanted.stamp,
    );
    yield condition.kind === "untouched" ? { ...use, mark: condition.mark } : use;
  }
  for (const operation of operations) {
    const bucket = operation.bucket ?? ownBucket;
    if (operation.kind === "read") {
      const wanted = operation.metadataOnly ? Wanted.metadata : Wanted.value;
      if (operation.query === undefined) yield sharedUse(bucket, operation.key, wanted);
      else for (const key of callKeys(rangeOf(operation.query))) yield sharedUse(bucket, key, wanted | Wanted.stamp);
      continue;
    }
    const { type, modifiers, key, value, expiryMs, toBucket = bucket } = operation;
    if (type === CommandType.put) {
      const addedBytes = key.length + value.length;
      yield { bucket, key, isExclusive: true, wanted: Wanted.nothing, addedBytes, mark: null };
      continue;
    }
    const { byteCount } = GROWTH.of({ type, modifiers, bucket: 0, key: rangeOf(key), value: rangeOf(value), expiryMs });
    const keys = transactionKeys({ conditions: [], operations: [operation] });
    const addedBytes = Math.ceil(byteCount / keys.length);
    for (let i = 0; i < keys.length; i++)
      yield {
        bucket: i === 0 ? bucket : toBucket,
        key: keys[i]!,
        isExclusive: true,
        wanted: wantedBy(type, modifiers),
        addedBytes: i === 0 && toBucket !== bucket ? 0 : addedBytes,
        mark: null,
      };
  }
}

function sharedUse(bucket: string, key: Uint8Array, wanted: number): KeyUse {
  return { bucket, key, isExclusive: false, wanted, addedBytes: 0, mark: null };
}

function wantedBy(type: CommandType, modifiers: number): number {
  return answersValue(type, modifiers) ? Wanted.value : Wanted[writeRow(type)?.reads ?? "value"];
}
