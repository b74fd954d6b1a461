/** Operators beyond their usual operands: conversions, metamethods and errors (reference manual, §2.8). */
import { LuaError } from "./errors.ts";
import { calling, type Environment, type Task } from "./functions.ts";
import { type Instruction, Op } from "./instructions.ts";
import { allocate, STRING_BYTES, spendOnBytes } from "./meter.ts";
import { toNumber, toText } from "./numbers.ts";
import { LuaTable } from "./table.ts";
import { isTrue, typeOf, type Value } from "./values.ts";

const CHAIN_MAX = 100;

const ARITHMETIC = new Map<Op, readonly [event: string, compute: (x: number, y: number) => number]>([
  [Op.add, ["__add", (x, y) => x + y]],
  [Op.subtract, ["__sub", (x, y) => x - y]],
  [Op.multiply, ["__mul", (x, y) => x * y]],
  [Op.divide, ["__div", (x, y) => x / y]],
  [Op.modulo, ["__mod", modulo]],
  [Op.power, ["__pow", power]],
  [Op.negate, ["__unm", (x) => -x]],
]);

export function modulo(x: number, y: number): number {
  return x - Math.floor(x / y) * y;
}

export function power(x: number, y: number): number {
  // The host multiplies repeatedly, which misses some powers of ten by a bit.
  if (x === 10 && (y | 0) === y) return Number(`1e${y}`);
  return x === 1 ? 1 : x ** y;
}

/** Undefined unless both are strings or numbers. */
export function concatenated(x: Value, y: Value): string | undefined {
  const left = toText(x);
  const right = toText(y);
  if (left === undefined || right === undefined) return undefined;
  allocate(STRING_BYTES + left.length + right.length);
  return left + right;
}

export function metamethod(value: Value, event: string): Value {
  return value instanceof LuaTable ? value.metatable?.get(event) : undefined;
}

export function typeError(action: string, value: Value, name: string | null = null): LuaError {
  const what = `a ${typeOf(value)} value`;
  return new LuaError(`attempt to ${action} ${name === null ? what : `${name} (${what})`}`);
}

/** Carries out an instruction for which the interpreter has no short way. */
export function operate(
  { op, a, b, c, names }: Instruction,
  registers: readonly Value[],
  environment: Environment,
): Task {
  const x = registers[b];
  const y = registers[c];
  if (op === Op.get) return index(x, y, environment, names[0]);
  if (op === Op.set) return assign(x, y, registers[a], names[0]);
  if (op === Op.equal) return equal(x, y);
  if (op === Op.less || op === Op.lessOrEqual) return compare(x, y, op === Op.lessOrEqual);
  if (op === Op.length) throw typeError("get length of", x, names[0]);
  return combine(op, x, y, names);
}

export function* index(first: Value, key: Value, environment: Environment, name?: string | null): Task<Value> {
  for (let object = first, step = 0; step < CHAIN_MAX; step++) {
    const handler =
      typeof object === "string" ? environment.stringMetatable.get("__index") : metamethod(object, "__index");
    if (object instanceof LuaTable) {
      const value = object.get(key);
      if (value !== undefined || handler === undefined) return value;
    } else if (handler === undefined) throw typeError("index", object, step === 0 ? name : null);
    if (typeOf(handler) === "function") return (yield calling(handler, object, key))[0];
    object = handler;
  }
  throw new LuaError("loop in gettable");
}

function* assign(first: Value, key: Value, value: Value, name?: string | null): Task {
  for (let object = first, step = 0; step < CHAIN_MAX; step++) {
    if (!(object instanceof LuaTable)) throw typeError("index", object, step === 0 ? name : null);
    const handler = metamethod(object, "__newindex");
    if (handler === undefined || object.get(key) !== undefined) {
      object.checkWritable(1);
      object.set(key, value);
      return undefined;
    }
    if (typeOf(handler) === "function") return yield calling(handler, object, key, value);
    object = handler;
  }
  throw new LuaError("loop in settable");
}

function* combine(op: Op, x: Value, y: Value, names: Instruction["names"]): Task {
  const [event, compute] = ARITHMETIC.get(op) ?? ["__concat", null];
  const left = toNumber(x);
  const right = toNumber(y);
  if (compute !== null && left !== undefined && right !== undefined) return compute(left, right);
  const handler = metamethod(x, event) ?? metamethod(y, event);
  if (handler !== undefined) return yield calling(handler, x, y);
  const wrong = (compute === null ? toText(x) : left) === undefined ? 0 : 1;
  throw typeError(compute === null ? "concatenate" : "perform arithmetic on", wrong === 0 ? x : y, names[wrong]);
}

function commonMetamethod(x: Value, y: Value, event: string): Value {
  const handler = metamethod(x, event);
  return handler === metamethod(y, event) ? handler : undefined;
}

function* equal(x: Value, y: Value): Task<boolean> {
  const handler = commonMetamethod(x, y, "__eq");
  return x === y || (handler !== undefined && isTrue((yield calling(handler, x, y))[0]));
}

/** `x < y`, or `x <= y`. */
export function* compare(x: Value, y: Value, orEqual: boolean): Task<boolean> {
  if (typeof x === "string" && typeof y === "string") {
    spendOnBytes(x.length + y.length);
    return orEqual ? x <= y : x < y;
  }
  const handler = commonMetamethod(x, y, orEqual ? "__le" : "__lt");
  if (handler !== undefined) return isTrue((yield calling(handler, x, y))[0]);
  const less = commonMetamethod(x, y, "__lt");
  if (less !== undefined) return !isTrue((yield calling(less, y, x))[0]);
  const [left, right] = [typeOf(x), typeOf(y)];
  throw new LuaError(`attempt to compare ${left === right ? `two ${left} values` : `${left} with ${right}`}`);
}
