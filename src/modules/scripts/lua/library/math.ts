/**
 * Mathematical functions (reference manual, §5.6). `random` is POSIX's lrand48, so a seed gives the same numbers as in
 * Redis.
 */
import { ArgumentError, LuaError } from "../errors.ts";
import { NO_VALUES, type Program } from "../functions.ts";
import { power } from "../operators.ts";
import { type Args, integerAt, type Library, numberAt } from "./arguments.ts";

const AS_IN_HOST = [
  "abs",
  "acos",
  "asin",
  "atan",
  "ceil",
  "cos",
  "cosh",
  "exp",
  "floor",
  "log",
  "log10",
  "sin",
  "sinh",
  "sqrt",
  "tan",
  "tanh",
] as const;
const DEGREE = Math.PI / 180;
const RANDOM_MAX = 2 ** 31 - 1;

const unary = (compute: (x: number) => number) => (args: Args) => compute(numberAt(args, 0));
const binary = (compute: (x: number, y: number) => number) => (args: Args) =>
  compute(numberAt(args, 0), numberAt(args, 1));
const stateFor = (seed: number): bigint => (BigInt(seed >>> 0) << 16n) | 0x330en;
const newGenerator = ({ seed }: Program) => ({ state: stateFor(seed) });

export const MATH: Library = {
  ...Object.fromEntries(AS_IN_HOST.map((name) => [name, unary(Math[name])])),
  pi: Math.PI,
  huge: Number.POSITIVE_INFINITY,
  deg: unary((x) => x / DEGREE),
  rad: unary((x) => x * DEGREE),
  atan2: binary(Math.atan2),
  pow: binary(power),
  fmod: binary((x, y) => x % y),
  mod: binary((x, y) => x % y),
  ldexp: binary(scale),
  min: (args) => extreme(args, -1),
  max: (args) => extreme(args, 1),
  modf(args) {
    const x = numberAt(args, 0);
    return [Math.trunc(x), Math.abs(x) === Number.POSITIVE_INFINITY ? 0 : x % 1];
  },
  frexp(args) {
    const x = numberAt(args, 0);
    if (x === 0 || !Number.isFinite(x)) return [x, 0];
    let exponent = Math.floor(Math.log2(Math.abs(x)));
    while (Math.abs(scale(x, -exponent)) >= 1) exponent += 1;
    return [scale(x, -exponent), exponent];
  },
  random(args, program) {
    const generator = program.stateOf(newGenerator);
    generator.state = BigInt.asUintN(48, generator.state * 0x5deece66dn + 11n);
    const fraction = (Number(generator.state >> 17n) % RANDOM_MAX) / RANDOM_MAX;
    if (args.length === 0) return fraction;
    if (args.length > 2) throw new LuaError("wrong number of arguments");
    const low = args.length === 1 ? 1 : integerAt(args, 0);
    const high = integerAt(args, args.length - 1);
    if (low > high) throw new ArgumentError(args.length - 1, "interval is empty");
    return low + Math.floor(fraction * (high - low + 1));
  },
  randomseed(args, program) {
    program.stateOf(newGenerator).state = stateFor(integerAt(args, 0));
    return NO_VALUES;
  },
};

/** x × 2^exponent, in two steps because the power alone may overflow. */
function scale(x: number, exponent: number): number {
  const half = exponent >> 1;
  return x * 2 ** half * 2 ** ((exponent | 0) - half);
}

function extreme(args: Args, sign: number): number {
  let best = numberAt(args, 0);
  for (let i = 1; i < args.length; i++) if (sign * numberAt(args, i) > sign * best) best = numberAt(args, i);
  return best;
}
