/**
 * Computes the results and the new versions of a transaction on one bucket.
 * Conditions are checked first; if one fails, nothing is done. Then each operation sees the effects of earlier ones.
 * A failing operation (INCR of text) has an error as its result and changes nothing. The others are executed, unless
 * the transaction has MODIFIER_ALL_OR_NONE.
 *
 * The result depends only on what is visible at its stamp. A removed key and one that never existed are the same,
 * because a compaction may have dropped the tombstone on one replica and not on another. Any thread.
 */
import { unreachable } from "../core/assert.ts";
import { compareBytes, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { replyBytes } from "../record/collections/reply-format.ts";
import { type CommandReader, CommandType, rangeOf } from "../record/command-format.ts";
import { errorResult, NIL, type Result } from "../record/result.ts";
import {
  type Condition,
  type EncodedOperation,
  type EncodedTransaction,
  transactionIn,
} from "../record/transaction-format.ts";
import { INCOMPLETE } from "./collections/collection.ts";
import { type Call, decodeCall, runCall } from "./collections/commands.ts";
import { RESULT_VALUES_MAX, refused, TOO_LARGE, WRONG_TYPE } from "./key-context.ts";
import { applyKeyCommand, writeRow } from "./command-table.ts";
import { APPEND_ONLY, NO_LEDGER } from "./strings/ledger.ts";
import { type KeyState, TransactionContext } from "./transaction-context.ts";

export const CONFLICT = errorResult("CONFLICT", "a condition of the transaction does not hold; nothing was done");
const TOO_DEEP = errorResult("INVALID_ARGUMENT", "a transaction within a transaction has none in it");

export class Evaluation {
  readonly changes: TransactionContext;
  /** Bytes of values in results so far. */
  #resultBytes = 0;
  readonly #resultBytesMax: number;
  readonly #state: KeyState;
  /** The error of a record that could not be added. The other writes must not take effect without it. */
  refusal: Result | null = null;
  /** Whether an operation has met a page that does not match its head. */
  isIncomplete = false;

  /** `command`: the reader of the one command that it is going to execute. */
  constructor(context: KeyState, command?: CommandReader, resultBytesMax = Number.POSITIVE_INFINITY) {
    this.#state = context;
    this.changes = new TransactionContext(context, command);
    this.#resultBytesMax = Math.min(resultBytesMax, RESULT_VALUES_MAX * context.valueBytesMax);
  }

  /** The error that fails the whole transaction, or null. */
  get failure(): Result | null {
    if (this.refusal !== null) return this.refusal;
    return this.changes.isTooLarge || this.#resultBytes > this.#resultBytesMax ? TOO_LARGE : null;
  }

  outer({ conditions, operations }: EncodedTransaction, isAllOrNone: boolean): Result {
    if (!this.hold(conditions)) return CONFLICT;
    const results: Result[] = [];
    for (const operation of operations) {
      results.push(this.execute(operation, false));
      const failure = this.failure ?? (isAllOrNone ? failureOfLast(results) : null);
      if (failure !== null) return failure;
    }
    return { kind: "results", results };
  }

  /** Its bytes count for the outer transaction, which fails as a whole. */
  #inner(bytes: Uint8Array): Result {
    const transaction = transactionIn(bytes);
    if (transaction instanceof EnvelopeError) return errorResult(transaction.code, transaction.message);
    if (!this.hold(transaction.conditions)) return CONFLICT;
    const results: Result[] = [];
    for (const operation of transaction.operations) {
      results.push(this.execute(operation, true));
      if (this.failure !== null) break;
    }
    return { kind: "results", results };
  }

  hold(conditions: readonly Condition[]): boolean {
    for (const condition of conditions) if (!holds(this.changes, condition)) return false;
    return true;
  }

  execute(operation: EncodedOperation, isInner: boolean): Result {
    const { changes } = this;
    if (operation.kind === "read") {
      const { key, metadataOnly, query } = operation;
      if (query !== undefined) return this.call(decodeCall(rangeOf(query)));
      return this.#counted(read(changes, key, metadataOnly));
    }
    changes.command.readWhole(operation.command);
    return this.executeCommand(isInner);
  }

  call(call: Call | null): Result {
    return this.#counted(runCall(this.changes, call));
  }

  /** Executes what `changes.command` has read. Its bytes must not change afterwards. */
  executeCommand(isInner: boolean): Result {
    const { changes } = this;
    const { command } = changes;
    if (command.type === CommandType.transaction) return isInner ? TOO_DEEP : this.#inner(command.value());
    if (command.type === CommandType.addRecord && !this.#state.isLedger()) return this.#counted(NO_LEDGER);
    const row = writeRow(command.type);
    // There is always room for changes that are not written yet.
    if (row === undefined || row.place === "keys") return this.#counted(applyKeyCommand(changes) ?? TOO_LARGE);
    try {
      return this.#counted(row.apply(changes));
    } catch (cause) {
      return this.#counted(refused(cause));
    }
  }

  #counted(result: Result): Result {
    if (result.kind === "version") this.#resultBytes += result.value.length;
    else if (result.kind === "bytes") this.#resultBytes += result.bytes.length;
    else if (result.kind === "reply") this.#resultBytes += replyBytes(result.reply);
    else if (result === INCOMPLETE) this.isIncomplete = true;
    else if (result === APPEND_ONLY || result === NO_LEDGER) this.refusal ??= result;
    return result;
  }
}

/** The result of a transaction with MODIFIER_ALL_OR_NONE if its latest operation has failed; otherwise null. */
export function failureOfLast(results: readonly Result[]): Result | null {
  const last = results.at(-1)!;
  if (last.kind !== "error") return null;
  return errorResult(last.code, `${last.message} (the operation at index ${results.length - 1}); nothing was done`);
}

function holds(changes: TransactionContext, condition: Condition): boolean {
  const isPresent = changes.isPresentAt(condition.key);
  switch (condition.kind) {
    case "absent":
    case "untouched":
      return !isPresent;
    case "present":
      return isPresent;
    case "stamp":
      return isPresent && changes.hasStamp(condition.high, condition.low);
    case "value": {
      if (!isPresent || changes.isCollection) return false;
      const { valueStart, valueEnd } = changes.store;
      if (valueEnd - valueStart !== condition.value.length) return false;
      return compareBytes(changes.store.valueBytes.subarray(valueStart, valueEnd), condition.value) === 0;
    }
    default:
      return unreachable(condition);
  }
}

function read(changes: TransactionContext, key: Uint8Array, metadataOnly: boolean): Result {
  if (!changes.isPresentAt(key)) return NIL;
  const { valueStart, valueEnd, expiryMs } = changes.store;
  const described = changes.describeCollection();
  if (described !== null) return metadataOnly ? described : WRONG_TYPE;
  const value = metadataOnly ? EMPTY_BYTES : changes.presentValue();
  return { kind: "version", valueBytes: valueEnd - valueStart, expiryMs, value };
}
