/** Scores of sorted sets in replies and files. Commands parse theirs as C does, in keys/collections. Any thread. */

/** NaN for a text that is no score. */
export function scoreOfText(text: string): number {
  return text.trim() === "" ? Number.NaN : Number(text.replace(/^([+-]?)inf$/, "$1Infinity"));
}

/**
 * The shortest digits that are read back exactly, in the notation of Redis 7.2. A whole number up to 2^62 has all its
 * digits. Others have an exponent if they would need more than seven added zeros, or have more than six decimals and
 * are not between 0.001 and 10,000.
 */
export function doubleText(value: number): string {
  if (Number.isSafeInteger(value)) return Object.is(value, -0) ? "-0" : String(value);
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "nan" : value < 0 ? "-inf" : "inf";
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return String(BigInt(value));
  const scientific = value.toExponential();
  const [mantissa = "", power = ""] = scientific.split("e");
  const decimals = (mantissa.split(".")[1]?.length ?? 0) - Number(power);
  if (decimals <= 0) return decimals > -8 ? mantissa.replace(".", "") + "0".repeat(-decimals) : scientific;
  return decimals < 7 || Math.abs(Number(power)) < 4 ? String(value) : scientific;
}
