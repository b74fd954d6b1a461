/**
 * The strings of a stored value that have the JSON form of a date, with their places in the value and in a schema's
 * output. Runs on Bun, Node and Deno.
 */

const JSON_DATE = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
const [LETTER_T, COLON, DOT, LETTER_Z] = Array.from("T:.Z", (letter) => letter.charCodeAt(0));
const DEPTH_MAX = 100;

/** A candidate, or a part of the value that contains some. */
export interface Place {
  readonly outer: Place | null;
  /** Its key in the outer place. */
  readonly name: string;
  readonly depth: number;
  /** Null for a candidate. */
  readonly inner: Map<string, Place> | null;
  readonly below: Candidate[];
}

/** A string that has exactly the JSON form of a date. */
export interface Candidate extends Place {
  /** The path without the indexes of arrays. The items of an array usually have one type. */
  readonly field: string;
  readonly text: string;
  readonly date: Date;
}

/** False if these bytes of UTF-8 contain no candidate. It looks only for the end, as in `T00:00:00.000Z`. */
export function mayContainDate(bytes: Uint8Array): boolean {
  for (let at = bytes.indexOf(LETTER_Z!, 13); at >= 0; at = bytes.indexOf(LETTER_Z!, at + 1))
    if (bytes[at - 4] === DOT && bytes[at - 7] === COLON && bytes[at - 13] === LETTER_T) return true;
  return false;
}

/** The place of the whole value; null if it has no candidate. */
export function placesIn(value: unknown): Place | null {
  // A codec other than JSON may return cycles.
  const seen = new Set<object>();
  const visit = (part: unknown, outer: Place | null, name: string, field: string, depth: number): Place | null => {
    if (typeof part === "string") return candidateOf(part, { outer, name, depth, field });
    if (depth >= DEPTH_MAX || !isJsonContainer(part) || seen.has(part)) return null;
    seen.add(part);
    const place = { outer, name, depth, inner: new Map<string, Place>(), below: [] };
    for (const [key, item] of Object.entries(part)) {
      const found = visit(item, place, key, Array.isArray(part) ? field : `${field}\0${key}`, depth + 1);
      if (found !== null) place.inner.set(key, found);
    }
    return place.inner.size === 0 ? null : place;
  };
  return visit(value, null, "", "", 0);
}

function candidateOf(text: string, where: Pick<Candidate, "outer" | "name" | "depth" | "field">): Candidate | null {
  const date = JSON_DATE.test(text) ? new Date(text) : null;
  if (date?.toJSON() !== text) return null;
  const candidate: Candidate = { ...where, inner: null, below: [], text, date };
  for (let place: Place | null = candidate; place !== null; place = place.outer) place.below.push(candidate);
  return candidate;
}

function isJsonContainer(part: unknown): part is object {
  return Array.isArray(part) || (isObject(part) && Object.getPrototypeOf(part) === Object.prototype);
}

function isObject(part: unknown): part is Record<string, unknown> {
  return typeof part === "object" && part !== null;
}

/** A copy of the value in which each candidate is replaced. */
export function replaced(part: unknown, { below, inner }: Place, standIn: (one: Candidate) => unknown): unknown {
  if (inner === null) return standIn(below[0]!);
  const copy = shallowCopy(part);
  for (const [name, place] of inner) copy[name] = replaced(copy[name], place, standIn);
  return copy;
}

/**
 * Like `replaced`, but a candidate is replaced whenever it is read. `read` names that read: it tells how often each
 * place on the way had been read from its container. So it does not depend on the reads of other branches of a union.
 */
export function replacedOnRead(
  part: unknown,
  place: Place,
  standIn: (one: Candidate, read: string) => unknown,
  read = "",
): unknown {
  if (place.inner === null) return standIn(place.below[0]!, read);
  const copy = shallowCopy(part);
  for (const [name, inner] of place.inner) {
    const item = copy[name];
    let count = 0;
    Object.defineProperty(copy, name, {
      get: () => replacedOnRead(item, inner, standIn, `${read} ${count++}`),
      set: (value) => Object.defineProperty(copy, name, { value, writable: true }),
    });
  }
  return copy;
}

/** The spread makes `__proto__` an own property, so an assignment to the copy sets no prototype. */
function shallowCopy(part: unknown): Record<string, unknown> {
  return (Array.isArray(part) ? part.slice() : { ...(part as object) }) as Record<string, unknown>;
}

/** The part of an output that has the path of a place. */
export function partAt(output: unknown, { outer, name }: Place): unknown {
  if (outer === null) return output;
  const container = partAt(output, outer);
  return isObject(container) ? container[name] : undefined;
}

/** The place, or the nearest one around it, that passes a test. */
export function nearest(place: Place | null, isWanted: (place: Place) => boolean): Place | null {
  return place === null || isWanted(place) ? place : nearest(place.outer, isWanted);
}

/** Adds these places, and all that contain them, to a set. */
export function placesAround(places: Iterable<Place>, found = new Set<Place>()): Set<Place> {
  for (const start of places)
    for (let place: Place | null = start; place !== null && !found.has(place); place = place.outer) found.add(place);
  return found;
}

/** How often each string and each Date occurs anywhere in an output, whose transforms may have moved them. */
export function countParts(output: unknown): Map<unknown, number> {
  const counts = new Map<unknown, number>();
  for (const parts = [output]; parts.length > 0; ) {
    const part = parts.pop();
    if (typeof part !== "string" && !isObject(part)) continue;
    const count = counts.get(part) ?? 0;
    counts.set(part, count + 1);
    if (count > 0 || typeof part === "string" || ArrayBuffer.isView(part)) continue;
    for (const item of part instanceof Map || part instanceof Set ? part : Object.values(part)) parts.push(item);
  }
  return counts;
}
