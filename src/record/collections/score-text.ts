/** Scores in replies, written as Redis 7.2 does. Any thread. */
import { doubleText } from "../../core/text/scores.ts";
import { formed, type Reply, withStored } from "./reply-format.ts";

const DIGITS = 17;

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
