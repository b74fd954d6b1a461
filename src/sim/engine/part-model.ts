/** The engine model's commands that change a part of a value, its bits, or a decimal number. */
import { plainBytes } from "../../core/bytes/bytes.ts";
import {
  addExtendedFloats,
  formatExtendedFloat,
  INFINITE,
  parseExtendedFloat,
} from "../../core/text/extended-float.ts";
import { CommandType } from "../../record/command-format.ts";
import { u32Of } from "./engine-command.ts";

/** The result, and the new value of the key; null if it does not change. */
interface PartChange {
  readonly outcome: string;
  readonly value: string | null;
}

/** `end`: the end of the change in the value. A value may be longer than a lowered limit. */
interface BoundedChange extends PartChange {
  readonly end: number;
}

/** `old` is null if the key did not exist. Null for other commands. */
export function changePart(type: CommandType, old: string | null, value: string, bytesMax: number): PartChange | null {
  const change = changeOf(type, old, value);
  if (change === null || change.value === null) return change;
  const isTooLong = change.end > bytesMax && (old !== null || type !== CommandType.append);
  return isTooLong ? { outcome: "error TOO_LARGE", value: null } : change;
}

function changeOf(type: CommandType, old: string | null, value: string): BoundedChange | null {
  switch (type) {
    case CommandType.append: {
      const whole = (old ?? "") + value;
      return { outcome: `integer ${whole.length}`, value: whole, end: whole.length };
    }
    case CommandType.setRange:
      return writeOver(old ?? "", u32Of(value), value.slice(4));
    case CommandType.setBit:
      return setBit(old ?? "", u32Of(value), value.charCodeAt(4));
    case CommandType.bitField:
      return changeFields(old ?? "", value);
    case CommandType.incrementFloat:
      return addFloat(old ?? "0", value);
    default:
      return null;
  }
}

function writeOver(old: string, offset: number, more: string): BoundedChange {
  if (more === "") return { outcome: `integer ${old.length}`, value: null, end: 0 };
  const whole = old.slice(0, offset).padEnd(offset, "\0") + more + old.slice(offset + more.length);
  return { outcome: `integer ${whole.length}`, value: whole, end: offset + more.length };
}

function setBit(old: string, offset: number, bit: number): BoundedChange {
  const place = Math.floor(offset / 8);
  const padded = old.padEnd(place + 1, "\0");
  const bits = [...padded.charCodeAt(place).toString(2).padStart(8, "0")];
  const before = bits[offset % 8] ?? "";
  bits[offset % 8] = String(bit);
  const byte = String.fromCharCode(Number.parseInt(bits.join(""), 2));
  const whole = padded.slice(0, place) + byte + padded.slice(place + 1);
  return { outcome: `integer ${before}`, value: whole, end: place + 1 };
}

/** Uses production code for the sum, which other tests check. */
function addFloat(old: string, amount: string): BoundedChange {
  const [a, b] = [old, amount].map((text) =>
    parseExtendedFloat(plainBytes(Buffer.from(text, "latin1")), 0, text.length),
  );
  if (a === undefined || b === undefined || a === null || b === null) {
    return { outcome: "error NOT_A_FLOAT", value: null, end: 0 };
  }
  const sum = addExtendedFloats(a, b);
  if (sum === INFINITE) return { outcome: "error OVERFLOW", value: null, end: 0 };
  const text = formatExtendedFloat(sum);
  return { outcome: `bytes ${text}`, value: text, end: text.length };
}

// Commands on bits work on a text of zeros and ones. They share no code with the shard's own apply.

const OPERATION_BYTES = 16;

/** BITFIELD; `operations` are encoded as in the command (bit-field-format.ts). */
function changeFields(old: string, operations: string): BoundedChange {
  const view = Buffer.from(operations, "latin1");
  const ends: number[] = [];
  const starts = Array.from({ length: view.length / OPERATION_BYTES }, (_, i) => i * OPERATION_BYTES);
  for (const at of starts) {
    const end = Math.ceil((view.readUInt32LE(at + 4) + (view.readUInt8(at + 1) & 0x7f)) / 8);
    if (view.readUInt8(at) !== 1) ends.push(end);
  }
  const end = Math.max(0, ...ends);
  let bits = bitsOf(old).padEnd(end * 8, "0");
  const outcomes = starts.map((at) => {
    const [operation, type, overflow] = [view.readUInt8(at), view.readUInt8(at + 1), view.readUInt8(at + 2)];
    const [first, width, isSigned] = [view.readUInt32LE(at + 4), type & 0x7f, type > 0x7f];
    const range = 2n ** BigInt(width);
    const least = isSigned ? -range / 2n : 0n;
    const wrapped = (number: bigint): bigint => ((((number - least) % range) + range) % range) + least;
    const found = wrapped(BigInt(`0b${bits.slice(first, first + width).padEnd(width, "0")}`));
    if (operation === 1) return `integer ${found}`;
    const wanted = view.readBigInt64LE(at + 8) + (operation === 3 ? found : 0n);
    const fits = wanted >= least && wanted < least + range;
    if (!fits && overflow === 2) return "nil";
    const limit = wanted < least ? least : least + range - 1n;
    const kept = fits ? wanted : overflow === 1 ? limit : wrapped(wanted);
    const written = (((kept % range) + range) % range).toString(2).padStart(width, "0");
    bits = bits.slice(0, first) + written + bits.slice(first + width);
    return `integer ${operation === 2 ? found : kept}`;
  });
  return { outcome: `[${outcomes.join(", ")}]`, value: ends.length === 0 ? null : textOfBits(bits), end };
}

/** BITOP over the values of its keys; a missing key is an empty value. */
export function combineValues(combination: number, values: readonly string[]): string {
  const length = Math.max(0, ...values.map((value) => value.length));
  const all = values.map((value) => bitsOf(value).padEnd(length * 8, "0"));
  const bits = Array.from({ length: length * 8 }, (_, i) => {
    const ones = all.filter((one) => one[i] === "1").length;
    if (combination === 1) return ones === all.length;
    if (combination === 2) return ones > 0;
    return combination === 3 ? ones % 2 === 1 : ones === 0;
  });
  return textOfBits(bits.map((isOne) => (isOne ? "1" : "0")).join(""));
}

function bitsOf(value: string): string {
  return Array.from(Buffer.from(value, "latin1"), (byte) => byte.toString(2).padStart(8, "0")).join("");
}

function textOfBits(bits: string): string {
  const bytes = bits.match(/.{8}/g) ?? [];
  return String.fromCharCode(...bytes.map((byte) => Number.parseInt(byte, 2)));
}
