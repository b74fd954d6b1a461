/**
 * Encodes a transaction as one command of the log, whose key is the first of the transaction's keys. Invalid transactions are
 * refused here, before anything is proposed. Main thread only.
 */
import { EnvelopeError } from "../core/errors.ts";
import { type ByteRange, type Command, CommandType, rangeOf } from "../record/command-format.ts";
import { errorResult, type Result } from "../record/result.ts";
import {
  encodedKeys,
  encodeTransaction,
  type Transaction,
  TRANSACTION_OPERATIONS_MAX,
  transactionKeys,
} from "../record/transaction-format.ts";
import type { TokenTable } from "../core/token-table.ts";
import type { BucketRef } from "./coordinator.ts";

const NOTHING_DONE: Result = { kind: "results", results: [] };
const CROSS_SHARD = errorResult(
  "CROSS_SHARD",
  "the keys of a transaction have to be in one shard: keys with the same {tag} are, and these are not",
);

interface TransactionCommand {
  readonly key: ByteRange;
  readonly value: ByteRange;
}

/**
 * The command, or the result if there is none: nothing for a transaction without keys, CROSS_SHARD, TOO_LARGE, INVALID_ARGUMENT.
 * If the bucket is not known here yet, `splitRefusal` checks later whether the keys are in one shard.
 */
export function transactionCommand(
  tokens: TokenTable,
  bucket: BucketRef,
  transaction: Transaction,
  bytesMax: number,
): TransactionCommand | Result {
  if (Math.max(transaction.conditions.length, transaction.operations.length) > TRANSACTION_OPERATIONS_MAX)
    return errorResult("TOO_LARGE", `a transaction has at most ${TRANSACTION_OPERATIONS_MAX} operations`);
  const keys = keysOf(transaction);
  if (keys instanceof EnvelopeError) return errorResult(keys.code, keys.message);
  const [first] = keys;
  if (first === undefined) return NOTHING_DONE;
  if (bucket.id !== 0 && !areTogether(tokens, bucket.seed, keys)) return CROSS_SHARD;
  const value = encodeTransaction(transaction);
  if (value.length > bytesMax)
    return errorResult("TOO_LARGE", `a transaction of ${value.length} bytes is too large, the limit is ${bytesMax}`);
  return { key: rangeOf(first), value: rangeOf(value) };
}

/**
 * The reason why a command must not be sent to a bucket with this seed: it is a transaction that was encoded for another seed, and
 * now its keys are in several shards. Null if it may be sent.
 */
export function splitRefusal(tokens: TokenTable, seed: number, { type, value }: Command): Result | null {
  if (type !== CommandType.transaction) return null;
  return areTogether(tokens, seed, encodedKeys(value.bytes.subarray(value.start, value.end))) ? null : CROSS_SHARD;
}

function areTogether(tokens: TokenTable, seed: number, keys: readonly Uint8Array[]): boolean {
  return new Set(keys.map((key) => tokens.shardOf(seed, key, 0, key.length))).size <= 1;
}

function keysOf(transaction: Transaction): readonly Uint8Array[] | EnvelopeError {
  try {
    return transactionKeys(transaction);
  } catch (cause) {
    if (cause instanceof EnvelopeError) return cause;
    throw cause;
  }
}
