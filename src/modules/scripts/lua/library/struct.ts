/**
 * C structures in strings, with the interface of Roberto Ierusalimschy's struct library on a 64-bit little-endian
 * machine.
 */
import { ArgumentError, LuaError } from "../errors.ts";
import { spend } from "../meter.ts";
import { toNumber } from "../numbers.ts";
import { StringBuilder, substring, type Value } from "../values.ts";
import { type Args, integerAt, type Library, numberAt, RESULTS_MAX, stringAt } from "./arguments.ts";
import { packFloat, packInteger, unpackFloat, unpackInteger } from "./packed-numbers.ts";

const FORMAT_BYTES_MAX = 2 * RESULTS_MAX;
const INTEGER_BYTES_MAX = 32;
const SIZES = new Map(
  Object.entries({ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1, c: 1, s: 0, "!": 8 }),
);

interface Field {
  readonly letter: string;
  /** 0: it depends on the value. */
  readonly size: number;
  readonly alignment: number;
  readonly isBigEndian: boolean;
}

export const STRUCT: Library = {
  pack(args) {
    const packed = new StringBuilder();
    let index = 1;
    for (const field of fieldsOf(args)) {
      packed.add("\0".repeat(padding(field, packed.length)));
      packed.add(field.letter === "x" ? "\0" : packField(field, args, index++));
    }
    return packed.finish();
  },
  unpack(args) {
    const data = stringAt(args, 1);
    const values: Value[] = [];
    let at = integerAt(args, 2, 1) - 1;
    if (at < 0) throw new ArgumentError(2, "offset must be 1 or greater");
    for (const field of fieldsOf(args)) {
      at += padding(field, at);
      const size = sizeIn(data, at, field, values);
      if (!(size >= 0 && at + size <= data.length)) throw new ArgumentError(1, "data string too short");
      if (field.letter !== "x") values.push(unpackField(field, substring(data, at, at + size)));
      at += field.letter === "s" ? size + 1 : size;
    }
    return [...values, at + 1];
  },
  size(args) {
    let size = 0;
    for (const field of fieldsOf(args)) {
      if (field.size === 0 && isText(field))
        throw new ArgumentError(0, `option '${field.letter === "s" ? "s" : "c0"}' has no fixed size`);
      size += padding(field, size) + field.size;
    }
    return size;
  },
};

function* fieldsOf(args: Args): Generator<Field> {
  const format = stringAt(args, 0);
  if (format.length > FORMAT_BYTES_MAX) throw new ArgumentError(0, `format has more than ${FORMAT_BYTES_MAX} bytes`);
  spend(50 * format.length);
  let isBigEndian = false;
  let alignment = 1;
  for (const [option] of format.matchAll(/[ciI!]\d+|[^ ]/g)) {
    const letter = option[0]!;
    const size = option.length > 1 ? Number(option.slice(1)) : SIZES.get(letter);
    if (letter === "<" || letter === ">") isBigEndian = letter === ">";
    else if (size === undefined) throw new ArgumentError(0, `invalid format option '${letter}'`);
    else if (size >= 2 ** 31) throw new LuaError("integral size overflow");
    else if (letter === "!") {
      if (!Number.isInteger(Math.log2(size))) throw new LuaError(`alignment ${size} is not a power of 2`);
      alignment = size;
    } else if (letter !== "c" && size > INTEGER_BYTES_MAX) {
      throw new LuaError(`integral size ${size} is larger than limit of ${INTEGER_BYTES_MAX}`);
    } else yield { letter, size, isBigEndian, alignment: letter === "c" ? 1 : Math.min(alignment, size || 1) };
  }
}

function padding({ alignment }: Field, offset: number): number {
  return (alignment - (offset % alignment)) % alignment;
}

function isText({ letter }: Field): boolean {
  return letter === "c" || letter === "s";
}

function ordered({ isBigEndian }: Field, bytes: string): string {
  return isBigEndian ? bytes : [...bytes].reverse().join("");
}

function packField(field: Field, args: Args, index: number): string {
  const { letter, size } = field;
  if (!isText(field))
    return ordered(field, ("fd".includes(letter) ? packFloat : packInteger)(numberAt(args, index), size));
  const text = stringAt(args, index);
  if (text.length < size) throw new ArgumentError(index + 1, "string too short");
  return letter === "s" ? `${text}\0` : substring(text, 0, size || text.length);
}

/** `c0` takes its size from the value before it, which it replaces. */
function sizeIn(data: string, at: number, field: Field, values: Value[]): number {
  if (field.size > 0 || !isText(field)) return field.size;
  const size = field.letter === "s" ? data.indexOf("\0", at) - at : toNumber(values.pop());
  if (size === undefined) throw new LuaError("format 'c0' needs a previous size");
  if (size < 0 && field.letter === "s") throw new LuaError("unfinished string in data");
  return Math.trunc(size);
}

function unpackField(field: Field, bytes: string): Value {
  if (isText(field)) return bytes;
  return "fd".includes(field.letter)
    ? unpackFloat(ordered(field, bytes))
    : unpackInteger(ordered(field, bytes), field.letter >= "a");
}
