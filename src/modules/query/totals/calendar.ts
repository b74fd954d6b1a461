/**
 * Reads dates, and finds the hour, day, week, month or year that contains one. Temporal knows the time zones, but is
 * too slow to be asked for each row. So a thread remembers the periods and offsets that it has met. Any thread.
 */
import { invalidArgument } from "../../../core/errors.ts";
import type { Periods } from "../../../indexing/query-types.ts";
import { jsonOfValue, numberValue, TAGS } from "../../../indexing/value-format.ts";

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
/** Periods are remembered by slots of time, which have about their length. */
const SLOT_MS = { hour: HOUR_MS, day: DAY_MS, week: 7 * DAY_MS, month: 31 * DAY_MS, year: 366 * DAY_MS };
export const UNITS = Object.keys(SLOT_MS) as readonly Periods["unit"][];
/** A thread forgets all calendars when they have so many periods and offsets together. */
const REMEMBERED_MAX = 32_768;
/** The years 0 to 9999. */
const [FIRST_MS, END_MS] = [-62_167_219_200_000, 253_402_300_800_000];
/** The start of each month that has been met, by the months since the year 0. */
const MONTHS_MS = new Map<number, number>();
/** A string (value-format.ts) with a date as in RFC 3339. The time, its seconds and its offset are optional. */
const DATE =
  /^0\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])(?:[T ](?:[01]\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?(?:Z|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?)?\0$/;
const ZERO = 0x30;

interface Period {
  readonly startMs: number;
  readonly endMs: number;
  /** The start as a value. */
  readonly group: string;
}

const CALENDARS = new Map<string, ZoneCalendar>();
let rememberedCount = 0;

export function calendarOf({ unit, timeZone }: Periods): ZoneCalendar {
  return CALENDARS.getOrInsertComputed(`${unit} ${timeZone}`, () => {
    remember();
    return new ZoneCalendar(unit, timeZone);
  });
}

function remember(): void {
  if (++rememberedCount <= REMEMBERED_MAX) return;
  rememberedCount = 0;
  CALENDARS.clear();
}

/** Returns the zone's own name. Throws INVALID_ARGUMENT. */
export function checkTimeZone(given: unknown): string {
  try {
    if (typeof given === "string") return zoned(0, given).timeZoneId;
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
  }
  throw invalidArgument('timeZone is the name of a time zone, such as "Europe/Vienna"');
}

class ZoneCalendar {
  readonly #unit: Periods["unit"];
  readonly #timeZone: string;
  readonly #slotMs: number;
  readonly #periods = new Map<number, Period[]>();
  /** By the day on the zone's clocks. It is null on a day on which they are changed. */
  readonly #offsetsMs = new Map<number, number | null>();

  constructor(unit: Periods["unit"], timeZone: string) {
    this.#unit = unit;
    this.#timeZone = timeZone;
    this.#slotMs = SLOT_MS[unit];
  }

  /** The start of the period of a value, as a value. Null if it is no date. */
  groupOf(value: string): string | null {
    const ms = instantOf(value, this);
    if (ms === null) return null;
    const slot = Math.floor(ms / this.#slotMs) | 0;
    const known = this.#periods.get(slot) ?? this.#periods.getOrInsert(slot, []);
    for (let at = 0; at < known.length; at++)
      if (known[at]!.startMs <= ms && ms < known[at]!.endMs) return known[at]!.group;
    remember();
    const time = zoned(ms, this.#timeZone);
    const [startMs, endMs] = this.#unit === "hour" ? hourAround(time) : daysAround(time, this.#unit);
    return known[known.push({ startMs, endMs, group: numberValue(String(startMs))! }) - 1]!.group;
  }

  /** The JSON of a group: its start with the zone's offset. */
  keyOf(group: string): string {
    return `"${zoned(Number(jsonOfValue(group)), this.#timeZone).toString({ timeZoneName: "never" })}"`;
  }

  /** The instant at which the zone's clocks show what those of UTC show at `wallMs`. */
  instantAt(wallMs: number): number {
    const day = Math.floor(wallMs / DAY_MS);
    if (!this.#offsetsMs.has(day)) {
      remember();
      const [first, last] = [this.#offsetAt(day * DAY_MS), this.#offsetAt((day + 1) * DAY_MS)];
      this.#offsetsMs.set(day, first === last ? first : null);
    }
    return wallMs - (this.#offsetsMs.get(day) ?? this.#offsetAt(wallMs));
  }

  #offsetAt(wallMs: number): number {
    return wallMs - zoned(wallMs, "UTC").toPlainDateTime().toZonedDateTime(this.#timeZone).epochMilliseconds;
  }
}

/**
 * The milliseconds since 1970 of a value that is a date or such a number; otherwise null. A date without an offset is
 * in the zone of the calendar, or else in UTC.
 */
export function instantOf(value: string, calendar?: ZoneCalendar): number | null {
  if (value[0] === TAGS.number) {
    const ms = Math.floor(Number(jsonOfValue(value)));
    return ms >= FIRST_MS && ms < END_MS ? ms : null;
  }
  if (!DATE.test(value)) return null;
  const month = 12 * (100 * pairAt(value, 1) + pairAt(value, 3)) + pairAt(value, 6) - 1;
  const day = pairAt(value, 9);
  let ms = startOfMonth(month) + DAY_MS * (day - 1);
  if (day > 28 && ms >= startOfMonth(month + 1)) return null;
  let at = 11;
  if (value[at] !== "\0") {
    ms += HOUR_MS * pairAt(value, 12) + MINUTE_MS * pairAt(value, 15);
    at = value[17] === ":" ? 20 : 17;
    if (at === 20) ms += 1000 * pairAt(value, 18);
    if (value[at] === ".")
      for (let scale = 100; value[++at]! >= "0" && value[at] !== "Z"; scale = Math.floor(scale / 10))
        ms += scale * (value.charCodeAt(at) - ZERO);
  }
  if (value[at] === "Z") return ms;
  if (value[at] === "\0") return calendar?.instantAt(ms) ?? ms;
  const minutes = 60 * pairAt(value, at + 1) + (value[at + 3] === "\0" ? 0 : pairAt(value, value.length - 3));
  return ms + (value[at] === "+" ? -MINUTE_MS : MINUTE_MS) * minutes;
}

function startOfMonth(month: number): number {
  return MONTHS_MS.get(month) ?? MONTHS_MS.getOrInsert(month, new Date(FIRST_MS).setUTCMonth(month));
}

/** The number that two digits make. */
function pairAt(text: string, at: number): number {
  return 10 * (text.charCodeAt(at) - ZERO) + text.charCodeAt(at + 1) - ZERO;
}

function zoned(ms: number, timeZone: string): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(timeZone);
}

/** An hour also ends where the clocks are changed, which some zones do by half an hour. */
function hourAround(time: Temporal.ZonedDateTime): readonly [startMs: number, endMs: number] {
  const startMs = time.epochMilliseconds - (MINUTE_MS * time.minute + 1000 * time.second + time.millisecond);
  const earlier = time.add({ nanoseconds: 1 }).getTimeZoneTransition("previous")?.epochMilliseconds ?? startMs;
  const later = time.getTimeZoneTransition("next")?.epochMilliseconds ?? Number.POSITIVE_INFINITY;
  return [Math.max(startMs, earlier), Math.min(startMs + HOUR_MS, later)];
}

function daysAround(
  time: Temporal.ZonedDateTime,
  unit: Exclude<Periods["unit"], "hour">,
): readonly [startMs: number, endMs: number] {
  const date = time.toPlainDate();
  const number = { day: 1, week: date.dayOfWeek, month: date.day, year: date.dayOfYear }[unit];
  const first = date.subtract({ days: number - 1 });
  const startOf = (count: number): number =>
    first.add({ [`${unit}s`]: count }).toZonedDateTime(time.timeZoneId).epochMilliseconds;
  const endMs = startOf(1);
  // Clocks that are set back across midnight show the old date again after the new day has begun.
  return time.epochMilliseconds < endMs ? [startOf(0), endMs] : [endMs, startOf(2)];
}
