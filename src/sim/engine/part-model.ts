/** The engine model's part for commands that change a part of a value or a decimal number. */
import {
  addExtendedFloats,
  formatExtendedFloat,
  INFINITE,
  parseExtendedFloat,
} from "../../core/text/extended-float.ts";
import { changeFields } from "./bit-model.ts";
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
  const [a, b] = [old, amount].map((text) => parseExtendedFloat(Buffer.from(text, "latin1"), 0, text.length));
  if (a === undefined || b === undefined || a === null || b === null) {
    return { outcome: "error NOT_A_FLOAT", value: null, end: 0 };
  }
  const sum = addExtendedFloats(a, b);
  if (sum === INFINITE) return { outcome: "error OVERFLOW", value: null, end: 0 };
  const text = formatExtendedFloat(sum);
  return { outcome: `bytes ${text}`, value: text, end: text.length };
}
