/** Scores as text: read as C's `strtod` reads them, and written as Redis 7.2 does. */
import { doubleText } from "../../../core/text/scores.ts";
import { formed, type Reply, withStored } from "../../../record/collections/reply-format.ts";
import { refusal } from "../command.ts";

const DECIMAL = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i;
const UNUSUAL = /^([-+]?)(?:(inf(?:inity)?)|0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([-+]?\d+))?)$/i;
/** Matches a number whose digits are not all zero. Infinity by name has no digits. */
const NOT_ZERO = /^[-+]?(?:0x[0.]*[1-9a-f]|[0.]*[1-9])/i;
const DIGITS = 17;

/** NaN unless the whole text is a number. One out of range becomes infinite or zero. */
export function doubleIn(text: string): number {
  if (DECIMAL.test(text)) return Number(text);
  const parts = UNUSUAL.exec(text);
  if (parts === null) return Number.NaN;
  const [, sign, infinity, whole = "", fraction = "", exponent = "0"] = parts;
  const digits = infinity === undefined ? Number.parseInt(whole + fraction, 16) : Number.POSITIVE_INFINITY;
  // The power is applied in two halves, because it may be out of range although the product is not.
  const power = digits === 0 ? 0 : Number(exponent) - 4 * fraction.length;
  return (sign === "-" ? -digits : digits) * 2 ** Math.floor(power / 2) * 2 ** Math.ceil(power / 2);
}

/** Refuses a number that is out of range too. */
export function doubleOf(text: string, message = "value is not a valid float"): number {
  const value = doubleIn(text);
  if (Number.isNaN(value) || ((value === 0 || !Number.isFinite(value)) && NOT_ZERO.test(text))) throw refusal(message);
  return value;
}

/** `%.17g`, which was the text of a score up to release 0.5.0. See `withStored`. */
export function storedScoreText(score: number): string {
  if (Number.isSafeInteger(score)) return Object.is(score, -0) ? "-0" : String(score);
  if (score < 0) return `-${storedScoreText(-score)}`;
  if (score === Number.POSITIVE_INFINITY) return "inf";
  const [mantissa = "", power = ""] = roundedToEven(score, (more) => score.toExponential(DIGITS - 1 + more)).split("e");
  const exponent = Number(power);
  if (exponent < -4 || exponent >= DIGITS) return `${trimmed(mantissa)}e${power[0]}${power.slice(1).padStart(2, "0")}`;
  const digits = mantissa.replace(".", "");
  if (exponent < 0) return trimmed(`0.${"0".repeat(-exponent - 1)}${digits}`);
  return trimmed(`${digits.slice(0, exponent + 1)}.${digits.slice(exponent + 1)}`);
}

export function scoreReply(score: number | null): Reply {
  if (score === null) return null;
  const reply = formed("double", [doubleText(score)]);
  return Number.isSafeInteger(score) ? reply : withStored(reply, formed("double", [storedScoreText(score)]));
}

/** `%f` with so many decimals. */
export function fixedText(value: number, decimals: number): string {
  if (value < 0 || Object.is(value, -0)) return `-${fixedText(-value, decimals)}`;
  if (value >= 1e21) return Number.isFinite(value) ? `${BigInt(value)}.${"0".repeat(decimals)}` : "inf";
  return roundedToEven(value, (more) => value.toFixed(decimals + more));
}

/** Removes the zeros at the end of a text with a point, and then a point at the end. */
export function trimmed(text: string): string {
  let end = text.length;
  while (text[end - 1] === "0") end--;
  return text.slice(0, text[end - 1] === "." ? end - 1 : end);
}

/** JavaScript rounds a tie up, and C to the even digit. `write` gives the text with so many more digits. */
function roundedToEven(value: number, write: (more: number) => string): string {
  // A tie has at most 25 binary places, because each of them adds a decimal one.
  const tie = Number.isInteger(value * 2 ** 25) ? /^(.*[02468])50{39}(e.*)?$/.exec(write(40)) : null;
  return tie === null ? write(0) : tie[1]! + (tie[2] ?? "");
}
