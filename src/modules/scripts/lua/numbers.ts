/**
 * Numbers as text, in the forms of C's `strtod` and `printf`. Ties round to even, which JavaScript's `toFixed` does not
 * do.
 */
import { spend } from "./meter.ts";
import type { Value } from "./values.ts";

/** A longer text is no number. */
const NUMERAL_BYTES_MAX = 1024;
const DECIMAL = /^[ \t-\r]*[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?[ \t-\r]*$/i;
const UNUSUAL =
  /^[ \t-\r]*([-+]?)(?:(inf(?:inity)?)|nan|0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([-+]?\d+))?)[ \t-\r]*$/i;
const BITS = new DataView(new ArrayBuffer(8));

export function parseNumber(text: string): number | undefined {
  if (text.length > NUMERAL_BYTES_MAX) return undefined;
  spend(text.length);
  if (DECIMAL.test(text)) return Number(text);
  const parts = UNUSUAL.exec(text);
  if (parts === null) return undefined;
  const [, sign, infinity, whole = "", fraction = "", exponent = "0"] = parts;
  const finite = Number.parseInt(whole + fraction, 16) * 2 ** (Number(exponent) - 4 * fraction.length);
  return (sign === "-" ? -1 : 1) * (infinity === undefined ? finite : Number.POSITIVE_INFINITY);
}

export function toNumber(value: Value): number | undefined {
  if (typeof value === "number") return value;
  return typeof value === "string" ? parseNumber(value) : undefined;
}

/** A string or a number as a string. */
export function toText(value: Value): string | undefined {
  if (typeof value === "string") return value;
  return typeof value === "number" ? numberText(value) : undefined;
}

/** C's cast to a 64-bit integer on x86: a number out of range becomes the least one. */
export function toInt64(value: number): bigint {
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
}

/** The same without a sign. Negative numbers wrap around. */
export function toUint64(value: number): bigint {
  return BigInt.asUintN(64, value >= 2 ** 63 && value < 2 ** 64 ? BigInt(value) : toInt64(value));
}

export function hasMinus(value: number): boolean {
  // The NaN that an x86 processor computes has its sign bit set.
  return !(value > 0 || Object.is(value, 0));
}

/** `%.14g`, or another precision. */
export function numberText(value: number, precision = 14): string {
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
    const text = String(value);
    if (text.length <= precision) return text;
  }
  return (hasMinus(value) ? "-" : "") + magnitudeText(Math.abs(value), "g", precision);
}

/** `%e`, `%f` or `%g` of a number that is not negative. */
export function magnitudeText(value: number, style: string, precision: number, keepsZeros = false): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "nan" : "inf";
  if (style === "f") return withPoint(scaled(value, precision), precision);
  const decimals = style === "e" ? precision : Math.max(precision, 1) - 1;
  const exponent = Number(value.toExponential(decimals).split("e")[1]);
  const isFixed = style === "g" && exponent >= -4 && exponent <= decimals;
  let text = withPoint(scaled(value, decimals - exponent), isFixed ? decimals - exponent : decimals);
  if (style === "g" && !keepsZeros && text.includes(".")) text = text.replace(/\.?0*$/, "");
  return isFixed ? text : `${text}e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

function withPoint(integer: bigint, decimals: number): string {
  const digits = String(integer).padStart(decimals + 1, "0");
  return decimals === 0 ? digits : `${digits.slice(0, -decimals)}.${digits.slice(-decimals)}`;
}

/** value × 10^power, rounded exactly. */
function scaled(value: number, power: number): bigint {
  spend(200);
  BITS.setFloat64(0, value);
  const biased = BITS.getUint16(0) >>> 4;
  const mantissa = BigInt.asUintN(52, BITS.getBigUint64(0)) + (biased === 0 ? 0n : 1n << 52n);
  const shift = Math.max(biased, 1) - 1075;
  const numerator = (mantissa << BigInt(Math.max(shift, 0))) * 10n ** BigInt(Math.max(power, 0));
  const denominator = (1n << BigInt(Math.max(-shift, 0))) * 10n ** BigInt(Math.max(-power, 0));
  const quotient = numerator / denominator;
  return 2n * (numerator % denominator) + (quotient & 1n) > denominator ? quotient + 1n : quotient;
}
