/**
 * The value of a `bitField` command: operations on integers of any width inside the value, 16 bytes each.
 *
 *   offset  bytes
 *        0      1  operation: 1 get, 2 set, 3 add
 *        1      1  width in bits, 1 to 64; the highest bit: signed
 *        2      1  overflow: 0 wrap, 1 saturate, 2 fail
 *        3      1  zero
 *        4      4  place of the first bit, u32; bits are counted from the highest of the first byte
 *        8      8  operand, i64
 *
 * Numbers are persisted: never reuse one.
 */
import { viewOf } from "../../core/bytes/bytes.ts";

const OPERATION_BYTES = 16;
const SIGNED = 0x80;

export const FieldOperation = { get: 1, set: 2, add: 3 } as const;
export type FieldOperation = (typeof FieldOperation)[keyof typeof FieldOperation];

export const Overflow = { wrap: 0, saturate: 1, fail: 2 } as const;
export type Overflow = (typeof Overflow)[keyof typeof Overflow];

export interface BitFieldOperation {
  readonly operation: FieldOperation;
  readonly isSigned: boolean;
  readonly width: number;
  readonly overflow: Overflow;
  readonly offset: number;
  readonly operand: bigint;
}

export function encodeBitFields(operations: readonly BitFieldOperation[]): Uint8Array {
  const value = new Uint8Array(operations.length * OPERATION_BYTES);
  const view = viewOf(value);
  for (const [i, { operation, isSigned, width, overflow, offset, operand }] of operations.entries()) {
    const start = i * OPERATION_BYTES;
    view.setUint8(start, operation);
    view.setUint8(start + 1, isSigned ? width | SIGNED : width);
    view.setUint8(start + 2, overflow);
    view.setUint32(start + 4, offset, true);
    view.setBigInt64(start + 8, operand, true);
  }
  return value;
}

/** Returns null if the bytes are not valid operations. */
export function decodeBitFields(value: Uint8Array): readonly BitFieldOperation[] | null {
  if (value.length === 0 || value.length % OPERATION_BYTES !== 0) return null;
  const view = viewOf(value);
  const operations: BitFieldOperation[] = [];
  for (let start = 0; start < value.length; start += OPERATION_BYTES) {
    const [operation, type, overflow] = [view.getUint8(start), view.getUint8(start + 1), view.getUint8(start + 2)];
    const isSigned = (type & SIGNED) !== 0;
    const width = type & ~SIGNED;
    const isKnown = operation >= FieldOperation.get && operation <= FieldOperation.add && overflow <= Overflow.fail;
    if (!isKnown || width < 1 || width > (isSigned ? 64 : 63)) return null;
    operations.push({
      operation: operation as FieldOperation,
      isSigned,
      width,
      overflow: overflow as Overflow,
      offset: view.getUint32(start + 4, true),
      operand: view.getBigInt64(start + 8, true),
    });
  }
  return operations;
}

/** The least length of a value that contains all bits of this operation. */
export function reachOf({ offset, width }: BitFieldOperation): number {
  return Math.ceil((offset + width) / 8);
}
