/**
 * The generic operation `call` of the binary protocol, REST, gRPC and the embedded database. It names a row of the
 * command table in keys/, so a new command needs no new message. Main thread only.
 */
import { hasArity, invalid } from "../../keys/command.ts";
import { errorResult, type ErrorResult } from "../../record/result.ts";
import { ANY_VALUE_BYTES, parseCall, type Query, WordList } from "../../keys/query.ts";
import { NAMED_ROWS, type NamedRow } from "../../keys/command-table.ts";
import { COLLECTION_CALLS, parseCollectionCall } from "./collection-calls.ts";
import type { KeyOperation } from "../../wire/binary-messages.ts";

export type CallOperation = Extract<KeyOperation, { readonly type: "call" }>;

/** As many as a RESP command on one key may have. */
const ARGUMENTS_MAX = 1022;
const SHOWN_NAME_LENGTH_MAX = 64;

/** Undefined for an unknown name. */
export function calledRow({ name }: CallOperation): NamedRow | undefined {
  const lower = name.length > SHOWN_NAME_LENGTH_MAX ? "" : name.toLowerCase();
  return NAMED_ROWS.get(lower) ?? COLLECTION_CALLS.get(lower)?.named;
}

/** The command's value if it is a write, its query if it is a read, or the reason why it is invalid. */
export function parsedCall(
  operation: CallOperation,
  valueBytesMax = ANY_VALUE_BYTES,
): Uint8Array | Query | ErrorResult {
  const row = calledRow(operation);
  if (row === undefined) {
    const name = JSON.stringify(operation.name.slice(0, SHOWN_NAME_LENGTH_MAX));
    return invalid(
      `unknown command ${name}; this node knows ${[...NAMED_ROWS.keys()].sort().join(", ")}, and the commands on one collection`,
    );
  }
  const ofCollection = COLLECTION_CALLS.get(operation.name.toLowerCase())?.row;
  if (ofCollection !== undefined)
    return parseCollectionCall(ofCollection, operation.key, operation.arguments, valueBytesMax);
  if (operation.arguments.length > ARGUMENTS_MAX)
    return errorResult("TOO_LARGE", `a command has at most ${ARGUMENTS_MAX} arguments`);
  const long = operation.arguments.find(({ length }) => length > valueBytesMax);
  if (long !== undefined)
    return errorResult("TOO_LARGE", `argument of ${long.length} bytes is too large, the limit is ${valueBytesMax}`);
  const words = new WordList(operation.arguments);
  if (!hasArity(words, row.call.arity)) return invalid(`wrong number of arguments; the syntax is ${row.call.syntax}`);
  return parseCall(row, words, valueBytesMax);
}

/** The name in metrics and in the audit log. Unknown names share one, so that clients cannot create metrics. */
export function operationName(operation: KeyOperation): string {
  return operation.type === "call" && calledRow(operation) !== undefined
    ? `call|${operation.name.toLowerCase()}`
    : operation.type;
}
