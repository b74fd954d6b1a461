/** JSON, with the interface of Mark Pulford's Lua CJSON. Changed options last until the program ends. */
import { ArgumentError, LuaError } from "../errors.ts";
import type { NativeBody, Task } from "../functions.ts";
import { spend } from "../meter.ts";
import { numberText } from "../numbers.ts";
import { LuaTable } from "../table.ts";
import { StringBuilder, typeOf, type Value } from "../values.ts";
import { type Args, integerAt, type Library, stringAt } from "./arguments.ts";
import { JSON_NULL, JsonDecoder } from "./json-decoder.ts";
import { addConverted } from "./string-format.ts";
import { shapeOf } from "./table.ts";

/** Whatever the options say, because nesting uses the host's stack. */
const DEPTH_MAX = 1000;
const ESCAPED = /[^ -~\x80-\xff]|["\\/]/g;
const UNUSUAL_ESCAPES = new Map(Object.entries({ "/": "\\/", "\x7f": "\\u007f" }));
const SWITCHES = new Map<Value, Value>([
  [true, true],
  [false, false],
  ["on", true],
  ["off", false],
  ["null", "null"],
]);

const newOptions = () => ({
  convertsSparse: false as Value,
  sparseRatio: 2,
  sparseSafe: 10,
  encodeDepth: DEPTH_MAX,
  decodeDepth: DEPTH_MAX,
  precision: 14,
  keepsBuffer: true as Value,
  encodesInvalid: false as Value,
  decodesInvalid: true as Value,
});
type Options = ReturnType<typeof newOptions>;

export const CJSON: Library = {
  _NAME: "cjson",
  _VERSION: "2.1.0",
  null: JSON_NULL,
  *encode(args, program) {
    const json = new StringBuilder();
    yield* encode(json, onlyOne(args)[0], program.stateOf(newOptions), 1);
    return json.finish();
  },
  decode(args, program) {
    const { decodeDepth, decodesInvalid } = program.stateOf(newOptions);
    return new JsonDecoder(
      stringAt(onlyOne(args), 0),
      Math.min(decodeDepth, DEPTH_MAX),
      decodesInvalid === false,
    ).decode();
  },
  encode_sparse_array: setter(["convertsSparse", "sparseRatio", "sparseSafe"], 0),
  encode_max_depth: setter(["encodeDepth"]),
  decode_max_depth: setter(["decodeDepth"]),
  encode_number_precision: setter(["precision"], 1, 14),
  encode_keep_buffer: setter(["keepsBuffer"]),
  encode_invalid_numbers: setter(["encodesInvalid"]),
  decode_invalid_numbers: setter(["decodesInvalid"]),
};

function onlyOne(args: Args): Args {
  if (args.length !== 1) throw new ArgumentError(0, "expected 1 argument");
  return args;
}

/** A function that sets the options for which it gets arguments, and returns them all. */
function setter(names: readonly (keyof Options)[], min = 1, max = 2 ** 31 - 1): NativeBody {
  return (args, program) => {
    const options: Record<keyof Options, Value> = program.stateOf(newOptions);
    return names.map((name, i) => {
      if (args[i] === undefined) return options[name];
      const value = typeof options[name] === "number" ? integerAt(args, i) : SWITCHES.get(args[i]);
      if (value === undefined) throw new ArgumentError(i, `invalid option '${stringAt(args, i)}'`);
      if (typeof value === "number" && (value < min || value > max))
        throw new ArgumentError(i, `expected integer between ${min} and ${max}`);
      options[name] = value;
      return value;
    });
  };
}

function refusal(value: Value, reason: string): LuaError {
  return new LuaError(`Cannot serialise ${typeOf(value)}: ${reason}`);
}

function escaped(text: string): string {
  return text.replace(ESCAPED, (one) => UNUSUAL_ESCAPES.get(one) ?? JSON.stringify(one).slice(1, -1));
}

function scalarText(value: Value, { encodesInvalid, precision }: Options): string {
  if (value === undefined || value === JSON_NULL) return "null";
  if (typeof value === "boolean") return String(value);
  if (typeof value !== "number") throw refusal(value, "type not supported");
  if (Number.isFinite(value) || encodesInvalid === true)
    return Number.isNaN(value) ? "nan" : numberText(value, precision);
  if (encodesInvalid === "null") return "null";
  throw refusal(value, "must not be NaN or Inf");
}

function* encode(json: StringBuilder, value: Value, options: Options, depth: number): Task<void> {
  if (spend(10)) yield;
  if (typeof value === "string") {
    json.add('"');
    yield* addConverted(json, value, escaped);
    return json.add('"');
  }
  if (!(value instanceof LuaTable)) return json.add(scalarText(value, options));
  if (depth > Math.min(options.encodeDepth, DEPTH_MAX))
    throw new LuaError(`Cannot serialise, excessive nesting (${depth})`);
  const length = yield* arrayLength(value, options);
  for (let i = 1; i <= length; i++) {
    json.add(i === 1 ? "[" : ",");
    yield* encode(json, value.get(i), options, depth + 1);
  }
  if (length > 0) return json.add("]");
  let separator = "{";
  for (const [key, member] of value.entries()) {
    if (typeof key !== "string" && typeof key !== "number") throw refusal(key, "table key must be a number or string");
    json.add(separator);
    separator = ",";
    yield* encode(json, typeof key === "string" ? key : scalarText(key, options), options, depth);
    json.add(":");
    yield* encode(json, member, options, depth + 1);
  }
  json.add(separator === "{" ? "{}" : "}");
}

/** 0: the table is an object. */
function* arrayLength(table: LuaTable, { convertsSparse, sparseRatio, sparseSafe }: Options): Task<number> {
  const { count, lastIndex } = yield* shapeOf(table);
  if (lastIndex === null) return 0;
  if (sparseRatio === 0 || lastIndex <= Math.max(sparseSafe, count * sparseRatio)) return lastIndex;
  if (convertsSparse === false) throw refusal(table, "excessively sparse array");
  return 0;
}
