/** The basic functions that Redis's sandbox has (reference manual, §5.1). */
import { compile } from "../compiler.ts";
import { ArgumentError, LuaError } from "../errors.ts";
import { Closure, calling, Native, NO_VALUES, type Program, type Results, type Task } from "../functions.ts";
import { allocate, meter, OBJECT_BYTES, spend, spendOnBytes } from "../meter.ts";
import { toNumber, toText } from "../numbers.ts";
import { metamethod } from "../operators.ts";
import { LuaTable } from "../table.ts";
import { isTrue, type LuaObject, StringBuilder, substring, typeOf, type Value } from "../values.ts";
import {
  type Args,
  functionAt,
  integerAt,
  type Library,
  RESULTS_MAX,
  stringAt,
  tableAt,
  valueAt,
} from "./arguments.ts";

const CHUNK_NAME_BYTES_MAX = 43;
const NEXT = new Native((args) => tableAt(args, 0).next(args[1]) ?? undefined);
const NEXT_ITEM = new Native((args) => {
  const index = integerAt(args, 1) + 1;
  const value = tableAt(args, 0).get(index);
  return value === undefined ? NO_VALUES : [index, value];
});

export const BASE: Library = {
  _VERSION: "Lua 5.1",
  assert(args) {
    if (isTrue(valueAt(args, 0))) return args;
    throw new LuaError(stringAt(args, 1, "assertion failed!"));
  },
  error(args) {
    throw new LuaError(args[0], integerAt(args, 1, 1));
  },
  *pcall(args) {
    const outcome = yield* attempt(valueAt(args, 0), args.slice(1));
    const [isDone, error] = outcome;
    // Errors of Redis's commands are tables, and scripts expect their text here.
    return !isDone && error instanceof LuaTable ? [false, toText(error.get("err")) ?? error] : outcome;
  },
  *xpcall(args) {
    const handler = valueAt(args, 1);
    const outcome = yield* attempt(args[0], NO_VALUES);
    if (outcome[0]) return outcome;
    const [isHandled, value] = yield* attempt(handler, [outcome[1]]);
    return [false, isHandled ? value : "error in error handling"];
  },
  type: (args) => typeOf(valueAt(args, 0)),
  tostring: (args, program) => toText(valueAt(args, 0)) ?? describe(args[0], program),
  tonumber,
  next: NEXT,
  pairs: (args) => [NEXT, tableAt(args, 0), undefined],
  ipairs: (args) => [NEXT_ITEM, tableAt(args, 0), 0],
  select(args) {
    if (args[0] === "#") return args.length - 1;
    const first = integerAt(args, 0);
    if (first === 0 || first <= -args.length) throw new ArgumentError(0, "index out of range");
    return args.slice(first);
  },
  unpack(args) {
    const table = tableAt(args, 0);
    const first = integerAt(args, 1, 1);
    const length = Math.max(0, integerAt(args, 2, table.length) - first + 1);
    if (length + args.length > RESULTS_MAX) throw new LuaError("too many results to unpack");
    spend(length);
    return Array.from({ length }, (_, i) => table.get(first + i));
  },
  rawequal(args) {
    if (typeof args[0] === "string") spendOnBytes(args[0].length);
    return valueAt(args, 0) === valueAt(args, 1);
  },
  rawget: (args) => tableAt(args, 0).get(valueAt(args, 1)),
  rawset(args) {
    tableAt(args, 0).set(valueAt(args, 1), valueAt(args, 2));
    return args[0];
  },
  getmetatable(args, { environment }) {
    const value = valueAt(args, 0);
    if (value instanceof LuaTable) return metamethod(value, "__metatable") ?? value.metatable;
    return typeof value === "string" ? environment.stringMetatable : undefined;
  },
  setmetatable(args) {
    const table = tableAt(args, 0);
    const metatable = args.length > 1 && args[1];
    if (metatable !== undefined && !(metatable instanceof LuaTable))
      throw new ArgumentError(1, "nil or table expected");
    if (metamethod(table, "__metatable") !== undefined) throw new LuaError("cannot change a protected metatable");
    table.checkWritable();
    table.metatable = metatable;
    return table;
  },
  loadstring: (args) => load(stringAt(args, 0), stringAt(args, 1, stringAt(args, 0))),
  *load(args) {
    const source = new StringBuilder();
    for (;;) {
      const piece = toText((yield calling(functionAt(args, 0)))[0] ?? "");
      if (piece === undefined) return [undefined, "reader function must return a string"];
      if (piece === "") return load(source.finish(), stringAt(args, 1, "=(load)"));
      source.add(piece);
    }
  },
  collectgarbage(args) {
    const option = stringAt(args, 0, "collect");
    return option === "count" ? meter.bytes / 1024 : option === "step" || 0;
  },
  gcinfo: () => Math.floor(meter.bytes / 1024),
};

/** True and the results, or false and the error. */
function* attempt(callee: Value, args: Args): Task<[boolean, ...Value[]]> {
  try {
    return [true, ...(yield { kind: "call", callee, args })];
  } catch (cause) {
    if (cause instanceof LuaError) return [false, cause.value as Value];
    throw cause;
  }
}

/** A program sees no addresses: it numbers its objects in the order in which it prints them. */
const newNumbering = () => ({ count: 0, numbers: new WeakMap<LuaObject, number>() });

function* describe(value: Value, program: Program): Task {
  if (typeof value !== "object") return String(value ?? "nil");
  const handler = metamethod(value, "__tostring");
  if (handler !== undefined) return (yield calling(handler, value))[0];
  const numbering = program.stateOf(newNumbering);
  allocate(OBJECT_BYTES);
  if (!numbering.numbers.has(value)) numbering.numbers.set(value, ++numbering.count);
  return `${value.type}: 0x${numbering.numbers.get(value)!.toString(16).padStart(12, "0")}`;
}

function tonumber(args: Args): Results {
  const base = args.length < 2 ? 10 : integerAt(args, 1, 10);
  if (base === 10) return toNumber(valueAt(args, 0));
  const text = stringAt(args, 0).trim();
  if (base < 2 || base > 36) throw new ArgumentError(1, "base out of range");
  const digits = base === 16 ? text.replace(/^0x/i, "") : text;
  const isValid = /^\w{1,100}$/.test(digits) && [...digits].every((digit) => Number.parseInt(digit, 36) < base);
  return isValid ? Math.min(Number.parseInt(digits, base), 2 ** 64) : undefined;
}

function load(source: string, name: string): Results {
  const [start = ""] = substring(name, 0, CHUNK_NAME_BYTES_MAX).split("\n");
  const chunk = /^[=@]/.test(start) ? start.slice(1) : `[string "${start}${start === name ? "" : "..."}"]`;
  spend(1000 + 10 * source.length);
  try {
    const prototype = compile(source, chunk);
    allocate(prototype.source.ownBytes);
    return new Closure(prototype);
  } catch (cause) {
    if (cause instanceof LuaError) return [undefined, Buffer.from(String(cause.value), "latin1").toString("latin1")];
    throw cause;
  }
}
