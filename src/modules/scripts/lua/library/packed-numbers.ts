/** Numbers as big-endian bytes in Lua strings. */
import { toUint64 } from "../numbers.ts";

const SCRATCH = Buffer.alloc(8);

export function packInteger(value: number, size: number): string {
  SCRATCH.writeBigUInt64BE(toUint64(value));
  return SCRATCH.toString("latin1", Math.max(0, 8 - size)).padStart(size, "\0");
}

export function unpackInteger(bytes: string, isSigned: boolean): number {
  if (!isSigned && bytes.length <= 4) {
    let integer = 0;
    for (let i = 0; i < bytes.length; i++) integer = 256 * integer + bytes.charCodeAt(i);
    return integer;
  }
  SCRATCH.write(bytes.slice(-8).padStart(8, "\0"), "latin1");
  const integer = SCRATCH.readBigUInt64BE();
  return Number(isSigned ? BigInt.asIntN(Math.min(64, 8 * bytes.length), integer) : integer);
}

export function packFloat(value: number, size: number): string {
  return SCRATCH.toString("latin1", 0, size === 4 ? SCRATCH.writeFloatBE(value) : SCRATCH.writeDoubleBE(value));
}

export function unpackFloat(bytes: string): number {
  return SCRATCH.write(bytes, "latin1") === 4 ? SCRATCH.readFloatBE() : SCRATCH.readDoubleBE();
}
