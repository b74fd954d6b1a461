/**
 * Converts results of the coordinator to replies of the binary protocol. The *form* of an operation contains everything
 * needed for that. It is kept while the operation is under way; the request's bytes are not. Main thread only.
 */
import { unreachable } from "../../core/assert.ts";
import { bytesOfString, utf8 } from "../../core/bytes/bytes.ts";
import { type ErrorCode, type Retry, retryOf } from "../../core/errors.ts";
import { stampNumber } from "../../core/stamp.ts";
import { isReadRow } from "../../keys/command-table.ts";
import { WRONG_TYPE } from "../../keys/key-context.ts";
import { isFormed, type Reply } from "../../record/collections/reply-format.ts";
import { finishQuery, type Query } from "../../keys/query.ts";
import { NIL, type Result, type StampedResult, type VersionResult, type WrittenResult } from "../../record/result.ts";
import type { ErrorReply, KeyOperation, OperationReply } from "../../wire/binary-messages.ts";
import { fieldOf, type PathStep, parsePath } from "../../core/text/json-path.ts";
import { type CallOperation, calledRow, parsedCall } from "./calls.ts";

export interface ReplyForm {
  readonly isWrite: boolean;
  /** Whether the result may be a value of any length. */
  readonly bringsValue: boolean;
  /** The meaning of an integer, and the part of a version that is the answer. */
  readonly shape: "value" | "metadata" | "field" | "flag" | "integer" | "check" | "call";
  /** Nil, or the presence of a value, means that its condition failed. */
  readonly nilIsConflict: boolean;
  readonly valueIsConflict: boolean;
  /** The path, if the operation reads a field. */
  readonly path: readonly PathStep[];
  /** The query, if the operation is a `call` that reads. */
  readonly query: Query | null;
}

const READ: ReplyForm = {
  isWrite: false,
  bringsValue: true,
  shape: "value",
  nilIsConflict: false,
  valueIsConflict: false,
  path: [],
  query: null,
};
const RETURNING: ReplyForm = { ...READ, isWrite: true };
const WRITE: ReplyForm = { ...RETURNING, bringsValue: false };
const METADATA: ReplyForm = { ...READ, shape: "metadata", bringsValue: false };
/** The condition held, or else the whole transaction would have failed. */
const CHECK: ReplyForm = { ...READ, shape: "check", bringsValue: false };
const QUERY_RESULT: ReplyForm = { ...READ, shape: "call" };
const FLAG: ReplyForm = { ...WRITE, shape: "flag" };
const INTEGER: ReplyForm = { ...WRITE, shape: "integer" };
/** `done`, unless its condition failed; the second one returns the old value. */
const PUT: ReplyForm = { ...WRITE, nilIsConflict: true };
const PUT_IF_ABSENT: ReplyForm = { ...PUT, valueIsConflict: true };
const PUT_RETURNING: ReplyForm = RETURNING;
const PUT_IF_ABSENT_RETURNING: ReplyForm = { ...RETURNING, valueIsConflict: true };
const PUT_IF_PRESENT_RETURNING: ReplyForm = { ...RETURNING, nilIsConflict: true };

const ABSENT: OperationReply = { type: "absent" };
const YES: OperationReply = { type: "flag", value: true };
const NO: OperationReply = { type: "flag", value: false };
export const DONE = {
  sync: { type: "done", durability: "sync" },
  interval: { type: "done", durability: "interval" },
  os: { type: "done", durability: "os" },
} as const;
const STAMP = new DataView(new ArrayBuffer(8));
const CONFLICT = failure("CONFLICT", "the condition does not hold; nothing was done");
export const TOO_MANY_REQUESTS = failure("RATE_LIMITED", "too many requests a second; it was not executed");

export function failure(code: ErrorCode, message: string, retry: Retry = retryOf(code)): ErrorReply {
  return { type: "error", code, message, retry };
}

export function formOf(operation: KeyOperation): ReplyForm {
  switch (operation.type) {
    case "get":
      return READ;
    case "metadata":
      return METADATA;
    case "getField":
      return { ...READ, shape: "field", path: parsePath(operation.path) ?? [] };
    case "put":
      return putForm(operation.condition.kind, operation.returnOld);
    case "delete":
      return operation.returnOld ? RETURNING : FLAG;
    case "increment":
    case "append":
      return INTEGER;
    case "incrementFloat":
      return WRITE;
    case "expire":
    case "persist":
      return FLAG;
    case "check":
      return CHECK;
    case "call":
      return callForm(operation);
    default:
      return unreachable(operation);
  }
}

function callForm(operation: CallOperation): ReplyForm {
  const row = calledRow(operation);
  if (row !== undefined && !isReadRow(row)) return { ...WRITE, shape: "call", bringsValue: row.answersValue(0) };
  const parsed = parsedCall(operation);
  return { ...READ, shape: "call", query: "run" in parsed ? parsed : null };
}

function putForm(condition: string, returnOld: boolean): ReplyForm {
  if (condition === "absent") return returnOld ? PUT_IF_ABSENT_RETURNING : PUT_IF_ABSENT;
  if (!returnOld) return PUT;
  return condition === "present" ? PUT_IF_PRESENT_RETURNING : PUT_RETURNING;
}

/** The reply to an operation. Its bytes are valid as long as those of the result. */
export function operationReply(form: ReplyForm, result: Result): OperationReply {
  if (form.query !== null) return operationReply(QUERY_RESULT, finishQuery(form.query, result));
  if (form.shape === "check" && result.kind !== "error") return DONE.sync;
  switch (result.kind) {
    case "error":
      if (result.winningStamp !== undefined)
        return { ...failure(result.code, result.message), version: stampNumber(result.winningStamp) };
      return failure(result.code, result.message, form.isWrite ? retryOf(result.code) : readRetry(result.code));
    case "ok":
      return DONE[result.durability];
    case "nil":
      return form.nilIsConflict ? CONFLICT : ABSENT;
    case "integer":
      if (form.shape !== "flag") return { type: "integer", value: result.value };
      return result.value === 0n ? NO : YES;
    case "bytes":
      return form.valueIsConflict ? CONFLICT : valueReply(result.bytes, 0, 0n);
    case "version":
      return versionReply(form, result, 0n);
    case "stamped":
      return versionReply(form, result, versionOf(result));
    case "written":
      return writtenReply(operationReply(form, result.result), result);
    case "results":
      if (form.shape === "call") return { type: "list", items: result.results.map((one) => operationReply(form, one)) };
      // A transaction with only this operation.
      return operationReply(form, result.results[0] ?? NIL);
    case "reply":
      return callReply(result.reply);
    case "page":
    case "entries":
      return failure("IO", `unexpected result of an operation on a key: ${result.kind}`);
    default:
      return unreachable(result);
  }
}

/** Adds the version to a reply that has a place for it; a flag or an old value does not. */
export function writtenReply(reply: OperationReply, written: WrittenResult): OperationReply {
  if (reply.type === "done") return { type: "done", durability: reply.durability, version: versionOf(written) };
  return reply.type === "integer" ? { type: "integer", value: reply.value, version: versionOf(written) } : reply;
}

/** Converts through memory, because bigint arithmetic would allocate several intermediate numbers. */
function versionOf({ stampHigh, stampLow }: StampedResult | WrittenResult): bigint {
  STAMP.setUint32(0, stampHigh);
  STAMP.setUint32(4, stampLow);
  return STAMP.getBigUint64(0);
}

/** A read has changed nothing, whatever its error. */
export function readRetry(code: ErrorCode): Retry {
  const retry = retryOf(code);
  return retry === "unknown" ? "safe" : retry;
}

export function readFailure({ code, message }: Pick<ErrorReply, "code" | "message">): ErrorReply {
  return failure(code, message, readRetry(code));
}

function versionReply(form: ReplyForm, found: VersionResult | StampedResult, version: bigint): OperationReply {
  if (form.valueIsConflict) return CONFLICT;
  if (found.type !== undefined && form.shape !== "metadata") return failure(WRONG_TYPE.code, WRONG_TYPE.message);
  if (form.shape === "field") return fieldReply(found.value, form.path);
  if (form.shape !== "metadata") return valueReply(found.value, found.expiryMs, version);
  return { type: "metadata", valueBytes: found.valueBytes, expiryMs: found.expiryMs, version };
}

/** The reply of a command on collections, in the shape of RESP2. */
function callReply(reply: Reply): OperationReply {
  if (typeof reply === "string") return valueReply(bytesOfString(reply), 0, 0n);
  if (reply === null) return ABSENT;
  if (typeof reply !== "object") return { type: "integer", value: BigInt(reply) };
  if (!isFormed(reply)) return { type: "list", items: reply.map(callReply) };
  if (reply.form === "status") return DONE.sync;
  if (reply.form === "double") return callReply(reply.items[0]!);
  return reply.form === "nullArray" ? ABSENT : callReply(reply.items);
}

function fieldReply(document: Uint8Array, path: readonly PathStep[]): OperationReply {
  const field = fieldOf(document, path);
  switch (field.kind) {
    case "found":
      return valueReply(utf8(JSON.stringify(field.value)), 0, 0n);
    case "absent":
      return ABSENT;
    case "notJson":
      return failure("NOT_JSON", field.reason);
    default:
      return unreachable(field);
  }
}

function valueReply(value: Uint8Array, expiryMs: number, version: bigint): OperationReply {
  return { type: "value", value, expiryMs, version };
}

/** The same reply with bytes of its own. */
export function detachedResult(reply: OperationReply): OperationReply {
  if (reply.type === "list") return { type: "list", items: reply.items.map(detachedResult) };
  return reply.type === "value" ? { ...reply, value: reply.value.slice() } : reply;
}
