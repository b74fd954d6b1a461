/**
 * Integers of any width inside bytes, for BITFIELD. Pure functions: the leader's node evaluates reads with them, and each replica
 * applies the changes. Any thread.
 */
import { type BitFieldOperation, FieldOperation, Overflow } from "./bit-field-format.ts";

/** Executes operations on `bytes`, which begin at bit `firstBit` of the value and are long enough. Null: an overflow. */
export function runBitFields(
  bytes: Uint8Array,
  firstBit: number,
  operations: readonly BitFieldOperation[],
): (bigint | null)[] {
  return operations.map((operation) => {
    const at = operation.offset - firstBit;
    const old = readField(bytes, at, operation);
    if (operation.operation === FieldOperation.get) return old;
    const wanted = operation.operation === FieldOperation.set ? operation.operand : old + operation.operand;
    const fitted = fit(wanted, operation);
    if (fitted === null) return null;
    writeField(bytes, at, operation.width, fitted);
    return operation.operation === FieldOperation.set ? old : fitted;
  });
}

/** Bytes after the end read as zero. */
function readField(bytes: Uint8Array, at: number, { width, isSigned }: BitFieldOperation): bigint {
  const firstByte = Math.floor(at / 8);
  const lastByte = Math.floor((at + width - 1) / 8);
  let bits = 0n;
  for (let i = firstByte; i <= lastByte; i++) bits = (bits << 8n) | BigInt(bytes[i] ?? 0);
  bits >>= BigInt((lastByte + 1) * 8 - at - width);
  return isSigned ? BigInt.asIntN(width, bits) : BigInt.asUintN(width, bits);
}

function writeField(bytes: Uint8Array, at: number, width: number, value: bigint): void {
  for (let i = 0; i < width; i++) {
    const place = at + i;
    const mask = 0x80 >>> (place % 8);
    const isOne = ((value >> BigInt(width - 1 - i)) & 1n) === 1n;
    const byte = bytes[Math.floor(place / 8)] ?? 0;
    bytes[Math.floor(place / 8)] = isOne ? byte | mask : byte & ~mask;
  }
}

/** Fits a number into the field; null if it overflows and the operation must fail then. */
function fit(value: bigint, { isSigned, width, overflow }: BitFieldOperation): bigint | null {
  const least = isSigned ? -(1n << BigInt(width - 1)) : 0n;
  const most = isSigned ? (1n << BigInt(width - 1)) - 1n : (1n << BigInt(width)) - 1n;
  if (value >= least && value <= most) return value;
  if (overflow === Overflow.fail) return null;
  if (overflow === Overflow.saturate) return value < least ? least : most;
  return isSigned ? BigInt.asIntN(width, value) : BigInt.asUintN(width, value);
}
