/** Checks the parts of a request for totals, and says what a list of parts allows a plan to leave out. Any thread. */
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { countOf, type Given, isRecord, optionsOf, quoted, wordOf } from "../../../core/given-options.ts";
import { isRawNumber } from "../../../core/text/exact-json.ts";
import { type Field, fieldPath } from "../../../indexing/definition.ts";
import type { Bins, Part, TotalsSink } from "../../../indexing/query-types.ts";
import { numberValue, stringValue } from "../../../indexing/value-format.ts";
import { checkTimeZone, instantOf, UNITS } from "../totals/calendar.ts";
import { parseObject } from "./sent-options.ts";

const PARTS_MAX = 32;
const NAME_LENGTH_MAX = 256;
const TOP_MAX = 10_000;
/** Every step carries the bounds of all parts. */
const BOUNDS_MAX = 256;
const BOUND_LENGTH_MAX = 64;
const FUNCTIONS = ["count", "sum", "average", "min", "max"] as const;
const FORMS_OF_BY = "by is the name of a field, { field, ranges } or { field, unit, timeZone }";

/** The sink of a step, or what a query wants. */
type Wanted = TotalsSink | { readonly kind: "page" };

/** A part with the names of its fields. */
export type AskedPart = Part<string>;

/** The parts by their names. Throws INVALID_ARGUMENT and TOO_LARGE. */
export function parseParts(json: string): ReadonlyMap<string, AskedPart> {
  const given = Object.entries(parseObject(json, "the parts of totals"));
  if (given.length === 0) throw invalidArgument("totals need a part, such as { all: { count: true } }");
  if (given.length > PARTS_MAX || given.some(([name]) => name.length > NAME_LENGTH_MAX))
    throw new EnvelopeError(
      "TOO_LARGE",
      `totals have at most ${PARTS_MAX} parts, whose names have at most ${NAME_LENGTH_MAX} characters`,
    );
  return new Map(given.map(([name, part]) => [name, namedPart(name, part)]));
}

function namedPart(name: string, given: unknown): AskedPart {
  try {
    if (!isRecord(given)) throw invalidArgument("an object is needed, as in { all: { count: true } }");
    if (given["unit"] !== undefined || given["ranges"] !== undefined) throw invalidArgument(FORMS_OF_BY);
    return partOf(optionsOf(given, "a part", [...FUNCTIONS, "by", "top"]));
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    throw new EnvelopeError(cause.code, `in the part ${quoted(name)}, ${cause.message}`);
  }
}

function partOf(options: Given): AskedPart {
  const [name, other] = FUNCTIONS.filter((one) => options[one] !== undefined);
  if (name === undefined || other !== undefined) throw invalidArgument(`give exactly one of ${FUNCTIONS.join(", ")}`);
  const groups = groupsOf(options["by"] ?? null);
  const top = (options["top"] ?? null) === null ? null : countOf(options, "top", [1, TOP_MAX]);
  if (top !== null && groups.by === null) throw invalidArgument("top needs by");
  if (name !== "count") return { function: name, field: fieldName(options[name], name), ...groups, top };
  if (options[name] !== true) throw invalidArgument("count is true; to count the values of a field, name it in by");
  return { function: name, ...groups, top };
}

function fieldName(given: unknown, what: string): string {
  if (typeof given !== "string") throw invalidArgument(`${what} is the name of a field`);
  fieldPath(given);
  return given;
}

function groupsOf(given: unknown): Pick<AskedPart, "by" | "bins"> {
  if (!isRecord(given)) return { by: given === null ? null : fieldName(given, "by"), bins: null };
  const { field, ranges, unit, timeZone } = optionsOf(given, "by", ["field", "ranges", "unit", "timeZone"]);
  const by = fieldName(field, "by.field");
  if (ranges !== undefined && (unit ?? timeZone) === undefined) return { by, bins: rangesOf(ranges) };
  if (ranges !== undefined || unit === undefined) throw invalidArgument(FORMS_OF_BY);
  return {
    by,
    bins: { kind: "periods", unit: wordOf(unit, "unit", UNITS), timeZone: checkTimeZone(timeZone ?? "UTC") },
  };
}

function rangesOf(given: unknown): Bins {
  const refusal = "ranges is a list of ascending numbers, or of ascending dates";
  if (!Array.isArray(given) || given.length === 0) throw invalidArgument(refusal);
  if (given.length > BOUNDS_MAX) throw new EnvelopeError("TOO_LARGE", `ranges has at most ${BOUNDS_MAX} bounds`);
  const areDates = typeof given[0] === "string";
  const isBound = (one: unknown): boolean =>
    areDates ? typeof one === "string" : typeof one === "number" || isRawNumber(one);
  const keys = given.map((one) => (isBound(one) ? JSON.stringify(one) : ""));
  const ascending = <Bound extends string | number>(bounds: readonly (Bound | null)[]): readonly Bound[] => {
    if (bounds.every((one, at) => one !== null && (at === 0 || bounds[at - 1]! < one))) return bounds as Bound[];
    throw invalidArgument(refusal);
  };
  if (keys.some((key) => key === "" || key.length > BOUND_LENGTH_MAX)) throw invalidArgument(refusal);
  return areDates
    ? { kind: "dates", keys, bounds: ascending(given.map((one) => instantOf(stringValue(one)))) }
    : { kind: "numbers", keys, bounds: ascending(keys.map(numberValue)) };
}

/** A part of one of the requests that have a single total. */
export function plainPart(name: AskedPart["function"], field: string | null, by: string | null): AskedPart {
  const groups = { by, bins: null, top: null };
  return name === "count" ? { function: name, ...groups } : { function: name, field: field!, ...groups };
}

/** The only part of totals, unless it has bins. Only such a part may leave out the documents without its field. */
export function lonePart<Name>(parts: readonly Part<Name>[]): Part<Name> | null {
  return parts.length === 1 && parts[0]!.bins === null ? parts[0]! : null;
}

/** The field by which a lone count groups its matches, if any. */
export function countedBy(sink: Wanted): Field | null {
  const part = sink.kind === "totals" ? lonePart(sink.parts) : null;
  return part?.function === "count" ? part.by : null;
}

/** A lone minimum or maximum without groups, which may end at its first match. */
export function extremeOf(sink: Wanted): { readonly field: Field; readonly isReverse: boolean } | null {
  const part = sink.kind === "totals" ? lonePart(sink.parts) : null;
  if ((part?.function !== "min" && part?.function !== "max") || part.by !== null) return null;
  return { field: part.field, isReverse: part.function === "max" };
}
