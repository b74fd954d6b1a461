/**
 * MessagePack, with the interface of Salvatore Sanfilippo's lua-cmsgpack. The client's codec is of no use here: it
 * cannot pause, and its strings are UTF-8.
 */
import { ArgumentError, LuaError } from "../errors.ts";
import type { Task } from "../functions.ts";
import { spend } from "../meter.ts";
import { LuaTable } from "../table.ts";
import { StringBuilder, substring, type Value } from "../values.ts";
import { integerAt, type Library, RESULTS_MAX, stringAt } from "./arguments.ts";
import { packFloat, packInteger, unpackFloat, unpackInteger } from "./packed-numbers.ts";
import { shapeOf } from "./table.ts";

/** Deeper tables are packed as nil, which also ends cycles. */
const PACKED_DEPTH_MAX = 16;
const UNPACKED_DEPTH_MAX = 1000;
const NIL = 0xc0;
const FALSE = 0xc2;
const TRUE = 0xc3;
const FLOAT = 0xca;
const DOUBLE = 0xcb;
const SIGNED = 0xd0;
const SMALL_NEGATIVE = 0xe0;
const INTEGER_SIZES = [1, 2, 4, 8];

/** A number below `shortCount` is added to the tag `short`. Others follow the tags from `long` on, in these sizes. */
interface Family {
  readonly short: number;
  readonly shortCount: number;
  readonly long: number;
  readonly sizes: readonly number[];
}

const UNSIGNED: Family = { short: 0, shortCount: 128, long: 0xcc, sizes: INTEGER_SIZES };
const STRING: Family = { short: 0xa0, shortCount: 32, long: 0xd9, sizes: [1, 2, 4] };
const ARRAY: Family = { short: 0x90, shortCount: 16, long: 0xdc, sizes: [2, 4] };
const MAP: Family = { short: 0x80, shortCount: 16, long: 0xde, sizes: [2, 4] };
const byte = String.fromCharCode;

export const CMSGPACK: Library = {
  _NAME: "cmsgpack",
  *pack(args) {
    if (args.length === 0) throw new ArgumentError(-1, "MessagePack pack needs input.");
    const packed = new StringBuilder();
    for (const value of args) yield* pack(packed, value, 0);
    return packed.finish();
  },
  unpack: (args) => new Unpacker(stringAt(args, 0), 0).values(0),
  unpack_one: (args) => new Unpacker(stringAt(args, 0), integerAt(args, 1, 0)).values(1),
  unpack_limit: (args) => new Unpacker(stringAt(args, 0), integerAt(args, 2, 0)).values(integerAt(args, 1)),
};

function header({ short, shortCount, long, sizes }: Family, count: number): string {
  if (count < shortCount) return byte(short + count);
  const place = sizes.findIndex((size) => count < 256 ** size);
  return byte(long + place) + packInteger(count, sizes[place]!);
}

function packNumber(value: number): string {
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63)) {
    return Math.fround(value) === value ? byte(FLOAT) + packFloat(value, 4) : byte(DOUBLE) + packFloat(value, 8);
  }
  if (value >= 0) return header(UNSIGNED, value);
  if (256 + value >= SMALL_NEGATIVE) return byte(256 + value);
  const place = INTEGER_SIZES.findIndex((size) => -value <= 256 ** size / 2);
  return byte(SIGNED + place) + packInteger(value, INTEGER_SIZES[place]!);
}

function* pack(packed: StringBuilder, value: Value, depth: number): Task<void> {
  if (spend(20)) yield;
  if (typeof value === "number") return packed.add(packNumber(value));
  if (typeof value === "boolean") return packed.add(byte(value ? TRUE : FALSE));
  if (typeof value === "string") return packed.add(header(STRING, value.length) + value);
  if (!(value instanceof LuaTable) || depth === PACKED_DEPTH_MAX) return packed.add(byte(NIL));
  const { count, lastIndex } = yield* shapeOf(value);
  packed.add(header(count === lastIndex ? ARRAY : MAP, count));
  for (const [key, member] of value.entries()) {
    if (count !== lastIndex) yield* pack(packed, key, depth + 1);
    yield* pack(packed, member, depth + 1);
  }
}

class Unpacker {
  readonly #bytes: string;
  #at: number;

  constructor(bytes: string, offset: number) {
    if (offset > bytes.length) throw new LuaError(`Start offset ${offset} greater than input length ${bytes.length}.`);
    this.#bytes = bytes;
    this.#at = offset;
  }

  /** Without limit and offset: all values. Otherwise the next offset, −1 at the end, comes before them. */
  *values(limit: number): Task {
    if (this.#at < 0 || limit < 0)
      throw new LuaError(`Invalid request to unpack with offset of ${this.#at} and limit of ${limit}.`);
    const takesAll = limit === 0 && this.#at === 0;
    const values: Value[] = [];
    while (this.#at < this.#bytes.length && (takesAll || values.length < limit)) {
      if (values.push(yield* this.#value(0)) === RESULTS_MAX)
        throw new LuaError("stack overflow (too many return values)");
    }
    return takesAll ? values : [this.#at === this.#bytes.length ? -1 : this.#at, ...values];
  }

  *#value(depth: number): Task<Value> {
    if (spend(20)) yield;
    const tag = this.#bytes.charCodeAt(this.#skip(1));
    const itemCount = this.#count(ARRAY, tag);
    const count = itemCount ?? this.#count(MAP, tag);
    if (count === null) return this.#scalar(tag);
    if (depth === UNPACKED_DEPTH_MAX) throw new LuaError("stack overflow (too many nested tables)");
    const table = new LuaTable();
    for (let i = 1; i <= count; i++) {
      const key = itemCount === null ? (this.#plain() ?? (yield* this.#value(depth + 1))) : i;
      table.set(key, this.#plain() ?? (yield* this.#value(depth + 1)));
    }
    return table;
  }

  /** Takes a string or a number without a generator. Undefined: it has taken nothing, or a pause is due. */
  #plain(): Value {
    const tag = this.#bytes.charCodeAt(this.#at);
    const isPlain = tag < MAP.short || (tag >= STRING.short && tag < ARRAY.long && tag !== NIL);
    if (!isPlain || spend(20)) return undefined;
    this.#at += 1;
    return this.#scalar(tag);
  }

  #scalar(tag: number): Value {
    if (tag === NIL) return undefined;
    if (tag === TRUE || tag === FALSE) return tag === TRUE;
    if (tag === FLOAT || tag === DOUBLE) return unpackFloat(this.#take(tag === FLOAT ? 4 : 8));
    if (tag >= SMALL_NEGATIVE) return tag - 256;
    if (tag >= SIGNED && tag < SIGNED + INTEGER_SIZES.length)
      return unpackInteger(this.#take(INTEGER_SIZES[tag - SIGNED]!), true);
    const length = this.#count(STRING, tag);
    const value = length === null ? this.#count(UNSIGNED, tag) : substring(this.#bytes, this.#skip(length), this.#at);
    if (value === null) throw new LuaError("Bad data format in input.");
    return value;
  }

  #count({ short, shortCount, long, sizes }: Family, tag: number): number | null {
    if (tag >= short && tag < short + shortCount) return tag - short;
    return tag >= long && tag < long + sizes.length ? unpackInteger(this.#take(sizes[tag - long]!), false) : null;
  }

  #take(count: number): string {
    return this.#bytes.slice(this.#skip(count), this.#at);
  }

  /** Returns the position before. */
  #skip(count: number): number {
    this.#at += count;
    if (this.#at > this.#bytes.length) throw new LuaError("Missing bytes in input.");
    return this.#at - count;
  }
}
