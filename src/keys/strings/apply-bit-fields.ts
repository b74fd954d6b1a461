/**
 * BITFIELD: reads and changes integers inside the value, one after another, as one version. A value that is too short grows to
 * the end of the last written integer, even if that overflows and fails, as in Redis 7. Any thread.
 */
import { decodeBitFields, FieldOperation, reachOf } from "../../record/strings/bit-field-format.ts";
import { runBitFields } from "../../record/strings/bit-fields.ts";
import { errorResult, integerResult, NIL, type Result } from "../../record/result.ts";
import { TOO_LARGE } from "./apply-strings.ts";
import type { KeyContext } from "../key-context.ts";

const NO_FIELDS = errorResult("INVALID_ARGUMENT", "these are no operations on integers in a value");
/** A longer part is copied at once, which costs less than reading single bytes. */
const BYTEWISE_MAX = 1024;

export function applyBitFields(context: KeyContext): Result | null {
  const operations = decodeBitFields(context.command.value());
  if (operations === null) return NO_FIELDS;
  const isPresent = context.isPresent();
  const written = operations.filter(({ operation }) => operation !== FieldOperation.get);
  const end = Math.max(0, ...written.map(reachOf));
  if (end > context.valueBytesMax) return TOO_LARGE;
  const start = Math.min(...operations.map(({ offset }) => Math.floor(offset / 8)));
  const part = partOf(context, isPresent, start, Math.max(...operations.map(reachOf)));
  const results = runBitFields(part, start * 8, operations);
  if (written.length > 0) {
    const isWritten = context.overwrite(isPresent, start, part, 0, end - start);
    if (!isWritten) return null;
  }
  return { kind: "results", results: results.map((value) => (value === null ? NIL : integerResult(value))) };
}

/** A copy of the value's bytes from `start` to `end`, with zeros after the value's end. */
function partOf(context: KeyContext, isPresent: boolean, start: number, end: number): Uint8Array {
  const part = new Uint8Array(end - start);
  if (!isPresent) return part;
  const { store } = context;
  const last = Math.min(end, store.valueEnd - store.valueStart);
  if (last - start > BYTEWISE_MAX) part.set(context.presentValue().subarray(start, last));
  else for (let i = start; i < last; i++) part[i - start] = store.byteAt(i);
  return part;
}
