/**
 * Commands on one value that read it before they write: SET with conditions, APPEND, DEL, GETDEL. A function returns the result,
 * or null if the arena has no room and nothing was written. As in Redis 7. Any thread.
 */
import { MODIFIER_GET, MODIFIER_KEEPTTL, MODIFIER_NX, MODIFIER_XX } from "../../record/command-format.ts";
import { errorResult, integerResult, NIL, OK, type Result } from "../../record/result.ts";
import type { KeyContext } from "../key-context.ts";

/** Redis's own words; clients know `valueBytesMax` by that name. */
export const TOO_LARGE = errorResult("TOO_LARGE", "string exceeds maximum allowed size (proto-max-bulk-len)");

export function applyConditionalPut(context: KeyContext): Result | null {
  const { modifiers, bytes, valueStart, valueEnd } = context.command;
  const isPresent = context.isPresent();
  const wantsOld = (modifiers & MODIFIER_GET) !== 0;
  const old = wantsOld && isPresent ? ({ kind: "bytes", bytes: context.presentValue() } as const) : NIL;
  const forbidden = isPresent ? MODIFIER_NX : MODIFIER_XX;
  if ((modifiers & forbidden) !== 0) return old;
  let expiryMs = context.command.expiryMs;
  if ((modifiers & MODIFIER_KEEPTTL) !== 0) expiryMs = isPresent ? context.store.expiryMs : 0;
  if (!context.put(bytes, valueStart, valueEnd, expiryMs)) return null;
  return wantsOld ? old : OK;
}

export function applyAppend(context: KeyContext): Result | null {
  const { command, store } = context;
  const { bytes, valueStart, valueEnd } = command;
  const isPresent = context.isPresent();
  const oldBytes = isPresent ? store.valueEnd - store.valueStart : 0;
  const byteCount = oldBytes + valueEnd - valueStart;
  if (isPresent && byteCount > context.valueBytesMax) return TOO_LARGE;
  const isWritten = context.overwrite(isPresent, oldBytes, bytes, valueStart, valueEnd);
  return isWritten ? integerResult(byteCount) : null;
}

export function applyDelete(context: KeyContext): Result | null {
  if (!context.isPresent()) return integerResult(0);
  return context.remove() ? integerResult(1) : null;
}

export function applyGetDelete(context: KeyContext): Result | null {
  if (!context.isPresent()) return NIL;
  const bytes = context.presentValue();
  return context.remove() ? { kind: "bytes", bytes } : null;
}
