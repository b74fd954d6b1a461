/**
 * JSON whose numbers keep their digits. A double would lose those of 64-bit ids, 1e400 and 1.50. Such a number becomes
 * an object that JSON.stringify writes unchanged (JSON.rawJSON).
 */

interface NumberSource {
  readonly source: string;
}

interface ExactJson {
  parse(text: string, reviver: (key: string, value: unknown, context: NumberSource) => unknown): unknown;
  rawJSON(text: string): RawNumber;
  isRawJSON(value: unknown): value is RawNumber;
}

export interface RawNumber {
  readonly rawJSON: string;
}

/** The standard's newer parts, which the compiler's library does not declare yet. */
const EXACT = JSON as unknown as ExactJson;

/**
 * Matches every text with a number that a double could change: 16 digits, 17 with a point among them, an exponent, a
 * trailing zero of a fraction, a negative zero, a fraction below 10⁻⁶. Other texts need no reviver, which is many times
 * slower.
 */
const MAY_CHANGE = /\d{16}|[\d.]{17}|\d[eE]|\.\d*0(?!\d)|-0(?![.\d])|0\.0{6}/;

/** Throws SyntaxError as JSON.parse does. */
export function parseExact(text: string): unknown {
  return MAY_CHANGE.test(text) ? EXACT.parse(text, keepDigits) : JSON.parse(text);
}

/** As JSON.parse, but undefined if the text is no JSON. */
export function parseIfJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (cause instanceof SyntaxError) return undefined;
    throw cause;
  }
}

export function isJson(text: string): boolean {
  return parseIfJson(text) !== undefined;
}

export function isRawNumber(value: unknown): value is RawNumber {
  return EXACT.isRawJSON(value);
}

function keepDigits(_: string, value: unknown, { source }: NumberSource): unknown {
  return typeof value !== "number" || String(value) === source ? value : EXACT.rawJSON(source);
}
