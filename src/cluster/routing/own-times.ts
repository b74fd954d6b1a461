/**
 * Converts times of expiry between a client, whose node has its own wall clock, and the cluster's time
 * (cluster-time.ts). Used only while the two differ. Main thread only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { CommandReader, CommandType } from "../../record/command-format.ts";
import { type Result, ValueInPlace, type VersionResult } from "../../record/result.ts";
import {
  type EncodedOperation,
  encodeTransaction,
  type Transaction,
  type TransactionOperation,
  transactionIn,
} from "../../record/transaction-format.ts";
import type { Waiter } from "../api/request.ts";

/** Converts milliseconds since 1970 to a clock that is `aheadMs` ahead. The value 0 means never, and stays 0. */
export function expiryBy(expiryMs: number, aheadMs: number): number {
  return expiryMs === 0 || aheadMs === 0 ? expiryMs : Math.max(1, expiryMs + aheadMs);
}

/** The same transaction with all expiry times converted, including inner transactions. */
export function transactionBy(transaction: Transaction, aheadMs: number): Transaction {
  if (aheadMs === 0) return transaction;
  const operations = transaction.operations.map((operation) => operationBy(operation, aheadMs));
  return { conditions: transaction.conditions, operations, series: transaction.series };
}

/** Passes the result on with all expiry times converted. */
export function waiterBy(waiter: Waiter, aheadMs: number): Waiter {
  if (aheadMs === 0) return waiter;
  return { resolve: (tag, result) => waiter.resolve(tag, resultBy(result, aheadMs)) };
}

function operationBy(operation: TransactionOperation, aheadMs: number): TransactionOperation {
  if (operation.kind === "read") return operation;
  const expiryMs = expiryBy(operation.expiryMs, aheadMs);
  if (operation.type !== CommandType.transaction) return { ...operation, expiryMs };
  const inner = transactionIn(operation.value);
  // An invalid transaction is refused when it is executed.
  if (inner instanceof EnvelopeError) return operation;
  const { conditions } = inner;
  const moved = transactionBy({ conditions, operations: inner.operations.map(decodedOperation) }, aheadMs);
  return { ...operation, value: encodeTransaction(moved) };
}

export function decodedOperation(operation: EncodedOperation): TransactionOperation {
  if (operation.kind === "read") return operation;
  const reader = new CommandReader();
  reader.readWhole(operation.command);
  const { type, modifiers, expiryMs } = reader;
  return { kind: "write", type, modifiers, key: reader.key(), value: reader.value(), expiryMs };
}

function resultBy(result: Result, aheadMs: number): Result {
  switch (result.kind) {
    case "version":
      return versionBy(result, aheadMs);
    case "stamped":
      return { ...result, expiryMs: expiryBy(result.expiryMs, aheadMs) };
    case "entries":
      return {
        ...result,
        entries: result.entries.map((entry) => ({ ...entry, expiryMs: expiryBy(entry.expiryMs, aheadMs) })),
      };
    case "written":
      return { ...result, result: resultBy(result.result, aheadMs) };
    case "results":
      return { ...result, results: result.results.map((one) => resultBy(one, aheadMs)) };
    default:
      return result;
  }
}

/** Most values never expire and are returned unchanged, without a copy. */
function versionBy(result: VersionResult, aheadMs: number): VersionResult {
  if (result.expiryMs === 0) return result;
  const expiryMs = expiryBy(result.expiryMs, aheadMs);
  if (result instanceof ValueInPlace) return new ValueInPlace(result.source, result.start, result.end, expiryMs);
  return { ...result, expiryMs };
}
