/**
 * Bodies of the requests for interactive transactions, as MessagePack arrays; binary-request-format.ts has all others.
 *
 *   begin     [deadlineMs, transaction, timeoutMs]
 *   step      [deadlineMs, transaction, bucket str, [operation…]]
 *   range     [deadlineMs, transaction, bucket str, prefix bin, lower bound, upper bound, isReverse bool, keysOnly bool, limit]
 *   lock      [deadlineMs, transaction, bucket str, isShared bool, [key bin…]]
 *   commit    [deadlineMs, transaction, once]
 *   rollback  [deadlineMs, transaction]
 *   settle    [deadlineMs, once]
 */
import { unreachable } from "../core/assert.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { RequestType } from "./binary-format.ts";
import type { TransactionRequest } from "./binary-messages.ts";
import {
  closeFields,
  decodeBound,
  decodeOnce,
  decodeOperation,
  encodeBound,
  encodeOnce,
  encodeOperation,
  openFields,
} from "./binary-operation-format.ts";
import { type PackReader, packArray, packBoolean, packBytes, packInteger, packText } from "./message-pack.ts";

/** Open transactions of one connection. */
export const TRANSACTIONS_OF_CONNECTION_MAX = 256;
export const STEP_OPERATIONS_MAX = 1024;
/** Keys that one transaction locks or writes. */
export const TRANSACTION_LOCKS_MAX = 10_000;
export const TRANSACTION_MS_MAX = 600_000;

type Type = TransactionRequest["type"];

const NAME_BYTES_MAX = 1024;
const FIELD_COUNTS: Readonly<Record<Type, number>> = {
  begin: 3,
  step: 4,
  range: 9,
  lock: 5,
  commit: 3,
  rollback: 2,
  settle: 2,
};
const TYPES = new Map<number, Type>((Object.keys(FIELD_COUNTS) as Type[]).map((type) => [RequestType[type], type]));

export function encodeTransactionRequest(request: TransactionRequest, into: ByteWriter): void {
  packArray(into, FIELD_COUNTS[request.type]);
  packInteger(into, request.deadlineMs);
  if ("transaction" in request) packInteger(into, request.transaction);
  if ("bucket" in request) packText(into, request.bucket);
  switch (request.type) {
    case "begin":
      return packInteger(into, request.timeoutMs);
    case "step":
      packArray(into, request.operations.length);
      for (const operation of request.operations) encodeOperation(operation, into);
      return;
    case "range":
      packBytes(into, request.prefix);
      encodeBound(request.lower, into);
      encodeBound(request.upper, into);
      packBoolean(into, request.isReverse);
      packBoolean(into, request.keysOnly);
      return packInteger(into, request.limit);
    case "lock":
      packBoolean(into, request.isShared);
      packArray(into, request.keys.length);
      for (const key of request.keys) packBytes(into, key);
      return;
    case "commit":
    case "settle":
      return encodeOnce(request.once, into);
    case "rollback":
      return;
    default:
      unreachable(request);
  }
}

/** Null if the frame has another type. Byte fields are views of the body. Throws PROTOCOL. */
export function decodeTransactionRequest(code: number, from: PackReader, keysMax: number): TransactionRequest | null {
  const type = TYPES.get(code);
  if (type === undefined) return null;
  const extra = openFields(from, FIELD_COUNTS[type]);
  const request = decodeFields(type, from, keysMax);
  closeFields(from, extra);
  from.finish();
  return request;
}

function decodeFields(type: Type, from: PackReader, keysMax: number): TransactionRequest {
  const deadlineMs = from.count();
  if (type === "settle") {
    const once = decodeOnce(from);
    if (once === null) throw from.invalid("no session");
    return { type, deadlineMs, once };
  }
  const transaction = from.count();
  if (type === "begin") return { type, deadlineMs, transaction, timeoutMs: from.count() };
  if (type === "commit") return { type, deadlineMs, transaction, once: decodeOnce(from) };
  if (type === "rollback") return { type, deadlineMs, transaction };
  const bucket = from.text(NAME_BYTES_MAX);
  switch (type) {
    case "step": {
      const operations = Array.from({ length: from.array(STEP_OPERATIONS_MAX) }, () => decodeOperation(from));
      return { type, deadlineMs, transaction, bucket, operations };
    }
    case "range": {
      const range = { prefix: from.bytes(), lower: decodeBound(from), upper: decodeBound(from) };
      const page = { isReverse: from.boolean(), keysOnly: from.boolean(), limit: from.count() };
      return { type, deadlineMs, transaction, bucket, ...range, ...page };
    }
    case "lock": {
      const isShared = from.boolean();
      const keys = Array.from({ length: from.array(keysMax) }, () => from.bytes());
      return { type, deadlineMs, transaction, bucket, isShared, keys };
    }
    default:
      return unreachable(type);
  }
}
