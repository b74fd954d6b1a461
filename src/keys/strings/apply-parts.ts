/**
 * SETRANGE and SETBIT: overwrite a part of the value. A value that is too short is extended with zeros. The expiry stays. The new
 * version contains the whole value. As in Redis 7. Any thread.
 */
import { bitOffset, bitValue, RANGE_HEADER_BYTES, rangeOffset } from "../../record/strings/part-format.ts";
import { errorResult, integerResult, type Result } from "../../record/result.ts";
import { TOO_LARGE } from "./apply-strings.ts";
import type { KeyContext } from "../key-context.ts";

const NO_RANGE = errorResult("INVALID_ARGUMENT", "a range begins with its offset");
const NO_BIT = errorResult("INVALID_ARGUMENT", "a bit is an offset, and 0 or 1");

const changedByte = new Uint8Array(1);

export function applySetRange(context: KeyContext): Result | null {
  const { bytes, view, valueStart, valueEnd } = context.command;
  const offset = rangeOffset(view, valueStart, valueEnd);
  if (offset < 0) return NO_RANGE;
  const isPresent = context.isPresent();
  const oldBytes = isPresent ? presentBytes(context) : 0;
  const first = valueStart + RANGE_HEADER_BYTES;
  if (first === valueEnd) return integerResult(oldBytes);
  const end = offset + valueEnd - first;
  if (end > context.valueBytesMax) return TOO_LARGE;
  const isWritten = context.overwrite(isPresent, offset, bytes, first, valueEnd);
  return isWritten ? integerResult(Math.max(oldBytes, end)) : null;
}

export function applySetBit(context: KeyContext): Result | null {
  const { view, valueStart, valueEnd } = context.command;
  const offset = bitOffset(view, valueStart, valueEnd);
  if (offset < 0) return NO_BIT;
  const place = Math.floor(offset / 8);
  if (place >= context.valueBytesMax) return TOO_LARGE;
  const isPresent = context.isPresent();
  const oldByte = isPresent && place < presentBytes(context) ? context.store.byteAt(place) : 0;
  const mask = 0x80 >>> (offset % 8);
  changedByte[0] = bitValue(view, valueStart) === 1 ? oldByte | mask : oldByte & ~mask;
  const isWritten = context.overwrite(isPresent, place, changedByte, 0, 1);
  return isWritten ? integerResult((oldByte & mask) === 0 ? 0 : 1) : null;
}

function presentBytes({ store }: KeyContext): number {
  return store.valueEnd - store.valueStart;
}
