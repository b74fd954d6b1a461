/** Operations on 32 bits, with the interface of Mike Pall's Lua BitOp. */
import { type Args, type Library, numberAt } from "./arguments.ts";

/** Adding and subtracting it rounds to the nearest integer, ties to even. */
const ROUNDER = 2 ** 52 + 2 ** 51;

const bitsAt = (args: Args, index: number): number => (numberAt(args, index) + ROUNDER - ROUNDER) | 0;
const binary = (compute: (x: number, y: number) => number) => (args: Args) =>
  compute(bitsAt(args, 0), bitsAt(args, 1)) | 0;
const folding = (compute: (x: number, y: number) => number) => (args: Args) => {
  let bits = bitsAt(args, 0);
  for (let i = 1; i < args.length; i++) bits = compute(bits, bitsAt(args, i));
  return bits;
};

export const BIT: Library = {
  tobit: (args) => bitsAt(args, 0),
  bnot: (args) => ~bitsAt(args, 0),
  band: folding((x, y) => x & y),
  bor: folding((x, y) => x | y),
  bxor: folding((x, y) => x ^ y),
  lshift: binary((x, count) => x << count),
  rshift: binary((x, count) => x >>> count),
  arshift: binary((x, count) => x >> count),
  rol: binary((x, count) => (x << count) | (x >>> -count)),
  ror: binary((x, count) => (x >>> count) | (x << -count)),
  bswap(args) {
    const x = bitsAt(args, 0);
    return (x << 24) | ((x & 0xff00) << 8) | ((x >>> 8) & 0xff00) | (x >>> 24);
  },
  tohex(args) {
    const all = (bitsAt(args, 0) >>> 0).toString(16).padStart(8, "0");
    const count = args.length < 2 ? 8 : bitsAt(args, 1);
    return (count < 0 ? all.toUpperCase() : all).slice(Math.max(0, 8 - Math.abs(count)));
  },
};
