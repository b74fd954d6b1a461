/**
 * The exact sum of JSON numbers, as a count of units of 10^−places. The order of the additions does not change it.
 * Numbers of few digits are added in a safe integer, which allocates nothing, and all others in a bigint. Any thread.
 */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { valueEnd } from "../../../core/bytes/json-text.ts";
import { EnvelopeError } from "../../../core/errors.ts";

/** No digit of a number may be farther from the point. That covers every double in its shortest form. */
const PLACES_MAX = 400;
/** Every power of ten up to this one is a safe integer. */
const SHORT_PLACES_MAX = 15;
/** These further places nearly always decide how a quotient is rounded. */
const GUARD_PLACES = 40;
/** No number halfway between two doubles has more places. */
const HALFWAY_PLACES_MAX = 1075;
/** The strings and bigints that a long number needs besides its text. */
const LONG_NUMBER_BYTES = 256;
const [MINUS, POINT, ZERO, NINE, LETTER_E, LOWER_CASE] = [0x2d, 0x2e, 0x30, 0x39, 0x65, 0x20];
const NUMBER = /^(-?)(\d+)\.?(\d*)e?(.*)$/i;
/** The carries of all additions have fewer than 20 digits. */
const LONG_UNITS = new RegExp(`^-?\\d{1,${2 * PLACES_MAX + 20}}$`);
const SHORT_POWERS = Float64Array.from({ length: SHORT_PLACES_MAX + 1 }, (_, places) => Number(`1e${places}`));
const LONG_POWERS = new Map<number, bigint>();

/** JSON.stringify writes a double with an exponent from here on, and with at most so many digits. */
const [EXPONENT_FROM, DOUBLE_DIGITS_MAX] = [1e21, 17];

/**
 * The integers of a sum: all are safe, or some are large doubles, or some are bigints. JSON writes the double 1e20
 * like the bigint, so it may be either. That depends on their values and not on their notation, which an entry lacks.
 * The numbers travel in the answer of a step. 0.11.0 always sends 0.
 */
export const Integers = { doubles: 0, safe: 1, either: 2, bigints: 3 } as const;
export type Integers = (typeof Integers)[keyof typeof Integers];

export class DecimalSum {
  integers: Integers = Integers.safe;
  /** The sum consists of a short and a long part. The short one is always a safe integer. */
  #short = 0;
  #shortPlaces = 0;
  #long = 0n;
  #longPlaces = 0;

  /** It is 0 exactly if all added numbers are integers. */
  get places(): number {
    return Math.max(this.#shortPlaces, this.#longPlaces);
  }

  /** The sum times 10^places. */
  get units(): number | bigint {
    const { places } = this;
    if (this.#long === 0n && places === this.#shortPlaces) return this.#short;
    return shifted(this.#long, places - this.#longPlaces) + shifted(BigInt(this.#short), places - this.#shortPlaces);
  }

  /** Adds the valid JSON number that begins at `start`. Throws TOO_LARGE. */
  addJson(json: Uint8Array, start: number): void {
    const isNegative = json[start] === MINUS;
    let at = isNegative ? start + 1 : start;
    let units = 0;
    let pointAt = -1;
    for (; at < json.length; at++) {
      const byte = json[at]!;
      if (byte >= ZERO && byte <= NINE) units = 10 * units + (byte - ZERO);
      else if (byte === POINT) pointAt = at;
      else break;
    }
    let places = pointAt < 0 ? 0 : at - pointAt - 1;
    const hasExponent = at < json.length && (json[at]! | LOWER_CASE) === LETTER_E;
    if (hasExponent || units > Number.MAX_SAFE_INTEGER || places > SHORT_PLACES_MAX)
      return this.addText(byteString(json, start, hasExponent ? valueEnd(json, start) : at));
    for (; places > 0 && json[--at] === ZERO; places--) units /= 10;
    this.#addShort(isNegative ? 0 - units : units, places);
  }

  /** Adds a valid JSON number. Throws TOO_LARGE. */
  addText(json: string): void {
    noteAllocated(2 * json.length + LONG_NUMBER_BYTES);
    const [, sign, whole, fraction, exponent] = NUMBER.exec(json)!;
    const digits = whole! + fraction!;
    const first = digits.search(/[1-9]/);
    if (first < 0) return;
    const end = endOfDigits(digits);
    const pointAt = whole!.length + Number(exponent);
    if (pointAt - first > PLACES_MAX || end - pointAt > PLACES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `a sum takes no number with digits beyond ${PLACES_MAX} places from the point`,
      );
    this.#addLong(BigInt(sign + digits.slice(first, end)), end - pointAt);
    const size = end > pointAt ? 0 : Math.abs(Number(json));
    if (size <= Number.MAX_SAFE_INTEGER) return;
    const own = digits.slice(first, end);
    if (size >= EXPONENT_FROM) this.addIntegers(own.length > DOUBLE_DIGITS_MAX ? Integers.bigints : Integers.doubles);
    else this.addIntegers(String(size) === own.padEnd(pointAt - first, "0") ? Integers.either : Integers.bigints);
  }

  addIntegers(integers: Integers): void {
    if (this.integers === Integers.safe || integers > Math.max(this.integers, Integers.safe)) this.integers = integers;
  }

  /** Adds the `units` and `places` of another sum. */
  addUnits(units: number | bigint, places: number): void {
    if (typeof units === "number") this.#addShort(units, places);
    else this.#addLong(units, places);
  }

  /** All digits of the sum, without an exponent. */
  text(): string {
    const { units, places } = this;
    const digits = String(units < 0 ? -units : units).padStart(places + 1, "0");
    const pointAt = digits.length - places;
    const fraction = digits.slice(pointAt, endOfDigits(digits));
    return `${units < 0 ? "-" : ""}${digits.slice(0, pointAt)}${fraction && "."}${fraction}`;
  }

  /** Positive if this sum is the higher one. */
  protected compareSum(other: DecimalSum): number {
    const { units, places } = this;
    const { units: otherUnits, places: otherPlaces } = other;
    if (places === otherPlaces) return units > otherUnits ? 1 : units < otherUnits ? -1 : 0;
    // Rounding keeps the order, so only a tie needs all digits.
    const rounded = this.dividedBy(1) - other.dividedBy(1);
    return rounded || Number(shifted(BigInt(units), otherPlaces) - shifted(BigInt(otherUnits), places));
  }

  /** The double that is nearest to the exact quotient. */
  dividedBy(count: number): number {
    const { units, places } = this;
    // The division of two exact doubles is rounded correctly.
    if (typeof units === "number" && Number.isSafeInteger(count * SHORT_POWERS[places]!))
      return units / (count * SHORT_POWERS[places]!);
    const size = BigInt(units < 0 ? -units : units);
    const quotient = roundedQuotient(size, BigInt(count), places);
    return units < 0 ? -quotient : quotient;
  }

  /** A product or sum of safe integers is exact unless it leaves their range. */
  #addShort(units: number, places: number): void {
    const common = Math.max(places, this.#shortPlaces);
    const own = this.#short * SHORT_POWERS[common - this.#shortPlaces]!;
    const added = units * SHORT_POWERS[common - places]!;
    if (Math.abs(own) + Math.abs(added) <= Number.MAX_SAFE_INTEGER) {
      this.#short = own + added;
      this.#shortPlaces = common;
      return;
    }
    noteAllocated(LONG_NUMBER_BYTES);
    this.#addLong(BigInt(this.#short), this.#shortPlaces);
    this.#short = units;
    this.#shortPlaces = places;
  }

  /** `places` may be negative. */
  #addLong(units: bigint, places: number): void {
    const common = Math.max(places, this.#longPlaces);
    this.#long = shifted(this.#long, common - this.#longPlaces) + shifted(units, common - places);
    this.#longPlaces = common;
  }
}

/** Whether a sum may have these units and places. Long units are digits. It checks those from another member. */
export function isPossibleSum(units: number | string, places: number): boolean {
  return typeof units === "number"
    ? Number.isSafeInteger(units) && places <= SHORT_PLACES_MAX
    : LONG_UNITS.test(units) && places <= PLACES_MAX;
}

function shifted(units: bigint, places: number): bigint {
  return places === 0 ? units : units * LONG_POWERS.getOrInsertComputed(places, powerOfTen);
}

function powerOfTen(exponent: number): bigint {
  return 10n ** BigInt(exponent);
}

/** The offset after the last digit that is not zero. */
function endOfDigits(digits: string): number {
  let end = digits.length;
  while (end > 0 && digits.charCodeAt(end - 1) === ZERO) end--;
  return end;
}

/** Rounds `size` × 10^−places / `count`. Parsing a decimal text rounds correctly, however long it is. */
function roundedQuotient(size: bigint, count: bigint, places: number): number {
  const floor = shifted(size, GUARD_PLACES) / count;
  const low = Number(`${floor}e-${places + GUARD_PLACES}`);
  if (low === Number(`${floor + 1n}e-${places + GUARD_PLACES}`)) return low;
  // A last digit stands for the remainder, so that a quotient just above a tie is not taken for the tie.
  const dividend = shifted(size, HALFWAY_PLACES_MAX - places);
  return Number(`${dividend / count}${dividend % count === 0n ? 0 : 1}e-${HALFWAY_PLACES_MAX + 1}`);
}
