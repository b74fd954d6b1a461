/** The parts that all libraries share: their table, and the checks of arguments. Indexes count from 0. */
import { ArgumentError } from "../errors.ts";
import { Native, type NativeBody } from "../functions.ts";
import { spendOnBytes } from "../meter.ts";
import { toNumber, toText } from "../numbers.ts";
import { LuaTable } from "../table.ts";
import { typeOf, type Value } from "../values.ts";

export type Args = readonly Value[];
export type Library = Readonly<Record<string, NativeBody | Value>>;

/** The most results of one library function, as in Lua. */
export const RESULTS_MAX = 8000;
/** Long strings are processed in pieces of this size, with pauses between them. */
export const PIECE_BYTES = 16 * 1024;

export function libraryTable(library: Library): LuaTable {
  const table = new LuaTable();
  for (const [name, member] of Object.entries(library))
    table.set(name, typeof member === "function" ? new Native(member) : member);
  table.isReadOnly = true;
  return table;
}

function wrongType(args: Args, index: number, expected: string): never {
  throw new ArgumentError(index, `${expected} expected, got ${index < args.length ? typeOf(args[index]) : "no value"}`);
}

export function valueAt(args: Args, index: number): Value {
  if (index >= args.length) throw new ArgumentError(index, "value expected");
  return args[index];
}

export function numberAt(args: Args, index: number, otherwise?: number): number {
  return toNumber(args[index] ?? otherwise) ?? wrongType(args, index, "number");
}

/** Limited to the range in which adding 1 still changes a number. */
export function integerAt(args: Args, index: number, otherwise?: number): number {
  return Math.max(-(2 ** 52), Math.min(2 ** 52, Math.trunc(numberAt(args, index, otherwise)))) || 0;
}

export function stringAt(args: Args, index: number, otherwise?: string): string {
  const text = toText(args[index] ?? otherwise) ?? wrongType(args, index, "string");
  spendOnBytes(text.length);
  return text;
}

export function tableAt(args: Args, index: number): LuaTable {
  const value = args[index];
  return value instanceof LuaTable ? value : wrongType(args, index, "table");
}

export function functionAt(args: Args, index: number): Value {
  return typeOf(args[index]) === "function" ? args[index] : wrongType(args, index, "function");
}
