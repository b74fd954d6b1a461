/**
 * Keys as tuples, in bytes that sort as the parts do. The encoding is FoundationDB's tuple layer with the types that
 * Deno KV takes from it. A tuple is its parts one after the other, so its bytes begin those of every longer tuple.
 *
 *   bytes    01 bytes 00        a zero byte inside is written 00 ff
 *   string   02 UTF-8 00        likewise
 *   bigint   14+n magnitude     n bytes, big-endian, n ≤ 8; for longer ones 1d n magnitude
 *            14−n ~magnitude    if negative; for longer ones 0b ~n ~magnitude
 *   number   21 double          big-endian, with the sign bit flipped, or all bits if it is negative
 *   boolean  26 | 27            false | true
 *
 * Runs on Bun, Node and Deno, and in the console.
 */
import { parseIfJson } from "./exact-json.ts";
import { visibleJson } from "./visible-text.ts";

export type TuplePart = string | number | bigint | boolean | Uint8Array;

/** Parts of different types sort in the order bytes, string, bigint, number, boolean. So 1 and 1n are two keys. */
export type Tuple = readonly TuplePart[];

const Code = { bytes: 0x01, string: 0x02, zero: 0x14, number: 0x21, false: 0x26, true: 0x27 } as const;
/** No part begins with this byte. After a zero it means that a string or bytes continue. */
export const TUPLE_ESCAPE = 0xff;
const SHORT_INTEGER_BYTES_MAX = 8;
const INTEGER_BYTES_MAX = 255;

const DOUBLE = new DataView(new ArrayBuffer(8));
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** Returns the bytes, or the reason why a part cannot be in a key. */
export function packTuple(tuple: Tuple): Uint8Array | string {
  const out: number[] = [];
  for (let i = 0; i < tuple.length; i++) {
    const problem = packPart(out, tuple[i]);
    if (problem !== null) return `part ${i} of the key ${problem}`;
  }
  return new Uint8Array(out);
}

function packPart(out: number[], part: unknown): string | null {
  if (typeof part === "string") {
    if (!part.isWellFormed()) return "has half a surrogate pair, which UTF-8 cannot hold";
    packEscaped(out, Code.string, ENCODER.encode(part));
  } else if (typeof part === "number") {
    if (Number.isNaN(part)) return "is NaN, which has no place in an order";
    // Adding 0 turns -0 into 0, to which it is equal.
    DOUBLE.setFloat64(0, part + 0);
    out.push(Code.number);
    for (let i = 0; i < 8; i++) out.push(DOUBLE.getUint8(i) ^ flippedBits(part < 0, i));
  } else if (typeof part === "bigint") return packInteger(out, part);
  else if (typeof part === "boolean") out.push(part ? Code.true : Code.false);
  else if (part instanceof Uint8Array) packEscaped(out, Code.bytes, part);
  else return `is a string, a number, a bigint, a boolean or bytes, not ${part === null ? "null" : typeof part}`;
  return null;
}

function flippedBits(isNegative: boolean, place: number): number {
  return isNegative ? 0xff : place === 0 ? 0x80 : 0;
}

function packEscaped(out: number[], code: number, bytes: Uint8Array): void {
  out.push(code);
  for (const byte of bytes) {
    out.push(byte);
    if (byte === 0) out.push(TUPLE_ESCAPE);
  }
  out.push(0);
}

function packInteger(out: number[], value: bigint): string | null {
  const [sign, mask] = value < 0n ? [-1, 0xff] : [1, 0];
  const digits: number[] = [];
  for (let rest = value * BigInt(sign); rest > 0n; rest >>= 8n) {
    if (digits.push(Number(rest & 0xffn) ^ mask) > INTEGER_BYTES_MAX) return `has more than ${INTEGER_BYTES_MAX} bytes`;
  }
  out.push(Code.zero + sign * Math.min(digits.length, SHORT_INTEGER_BYTES_MAX + 1));
  if (digits.length > SHORT_INTEGER_BYTES_MAX) out.push(digits.length ^ mask);
  out.push(...digits.reverse());
  return null;
}

/** Returns null unless `packTuple` writes exactly these bytes for some tuple. */
export function unpackTuple(bytes: Uint8Array): Tuple | null {
  const parts: TuplePart[] = [];
  for (let at = 0; at < bytes.length; ) {
    const code = bytes[at++]!;
    if (code === Code.bytes || code === Code.string) {
      const plain: number[] = [];
      for (; at < bytes.length && (bytes[at] !== 0 || bytes[at + 1] === TUPLE_ESCAPE); at += bytes[at] === 0 ? 2 : 1)
        plain.push(bytes[at]!);
      at += 1;
      parts.push(code === Code.bytes ? new Uint8Array(plain) : DECODER.decode(new Uint8Array(plain)));
    } else if (code === Code.number) {
      const isNegative = (bytes[at] ?? 0) < 0x80;
      for (let i = 0; i < 8; i++) DOUBLE.setUint8(i, (bytes[at++] ?? 0) ^ flippedBits(isNegative, i));
      parts.push(DOUBLE.getFloat64(0));
    } else if (Math.abs(code - Code.zero) <= SHORT_INTEGER_BYTES_MAX + 1) {
      const mask = code < Code.zero ? 0xff : 0;
      let length = Math.abs(code - Code.zero);
      if (length > SHORT_INTEGER_BYTES_MAX) length = (bytes[at++] ?? 0) ^ mask;
      let magnitude = 0n;
      for (; length > 0; length--) magnitude = (magnitude << 8n) | BigInt((bytes[at++] ?? 0) ^ mask);
      parts.push(mask === 0 ? magnitude : -magnitude);
    } else if (code === Code.false || code === Code.true) parts.push(code === Code.true);
    else return null;
  }
  // This one comparison refuses parts that are cut short, invalid UTF-8, leading zeros, NaN and -0.
  const again = packTuple(parts);
  if (typeof again === "string" || again.length !== bytes.length) return null;
  return again.every((byte, at) => byte === bytes[at]) ? parts : null;
}

/** A key as a tuple for people, or null. Some plain texts, such as "&", are valid tuples too, and count as text. */
export function shownTuple(key: Uint8Array): string | null {
  const tuple = /[\p{Cc}\ufffd]/u.test(DECODER.decode(key)) ? unpackTuple(key) : null;
  return tuple === null ? null : visibleJson(`[${tuple.map(shownPart).join(", ")}]`);
}

function shownPart(part: TuplePart): string {
  if (part instanceof Uint8Array) return `bytes(${part.join(" ")})`;
  return typeof part === "string" ? JSON.stringify(part) : `${part}${typeof part === "bigint" ? "n" : ""}`;
}

/** The inverse of `shownTuple`, in which blanks between the parts do not matter. Null for any other text. */
export function typedTuple(typed: string): Uint8Array | null {
  const parts = /^\[(.*)\]$/s
    .exec(typed)?.[1]
    ?.match(/"(?:[^"\\]|\\.)*"|[^\s,][^,]*/gs)
    ?.map(typedPart);
  const key = parts === undefined ? "" : packTuple(parts as Tuple);
  return typeof key === "string" ? null : key;
}

function typedPart(typed: string): unknown {
  const text = typed.trim();
  if (/^-?\d+n$/.test(text)) return BigInt(text.slice(0, -1));
  if (/^bytes\([\d ]*\)$/.test(text)) return Uint8Array.from(text.match(/\d+/g) ?? [], Number);
  return /^-?Infinity$/.test(text) ? Number(text) : parseIfJson(text);
}
