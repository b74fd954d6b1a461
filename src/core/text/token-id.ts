/**
 * The id of a token: 16 random hexadecimal digits, and then the complement of each. Issued tokens are not stored, so
 * only this redundancy can reveal a typing error in an id that is to be revoked. Any thread, and the console.
 */

const RANDOM_DIGITS = 16;
/** A wholly random id, as releases up to 0.11.0 issued them, has so few wrong digits once in 10^11 times. */
const MISTYPED_DIGITS_MAX = 4;

export function newTokenId(): string {
  const digits = [...crypto.getRandomValues(new Uint8Array(RANDOM_DIGITS))].map((byte) => byte & 15);
  return [...digits, ...digits.map((digit) => 15 - digit)].map((digit) => digit.toString(16)).join("");
}

/** Whether the text has the form of a token's id. Any other text may be a secret. */
export function isTokenId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

/** `id` must pass `isTokenId`. It is "unchecked" if it has no check digits, and may still belong to an older token. */
export function checkTokenId(id: string): "intact" | "mistyped" | "unchecked" {
  const digits = [...id].map((digit) => Number.parseInt(digit, 16));
  const wrong = digits.slice(RANDOM_DIGITS).filter((digit, at) => digit + digits[at]! !== 15).length;
  return wrong === 0 ? "intact" : wrong <= MISTYPED_DIGITS_MAX ? "mistyped" : "unchecked";
}
