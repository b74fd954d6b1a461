/**
 * Gives a JSON form to the results that have none: JSON.stringify throws on a bigint, and writes a Map or a Set as
 * `{}`. Each result gets a `toJSON` that is not enumerable, so it keeps its prototype and equals what it did before.
 */

const INSPECT = Symbol.for("nodejs.util.inspect.custom");

/** The bigints among the object's own fields become decimal text. */
export function jsonFields<Result extends object>(result: Result): Result {
  return withToJson(result, fieldsAsJson);
}

/** The bigints in the array, and in nested arrays, become decimal text. */
export function jsonItems<Result>(result: Result): Result {
  if (!Array.isArray(result)) return result;
  for (const item of result) jsonItems(item);
  return result.some((item) => typeof item === "bigint") ? withToJson(result, () => result.map(textIfBigint)) : result;
}

export function jsonMap<Value>(map: Map<string, Value>): Map<string, Value> {
  return withToJson(map, () => fieldsAsJson.call(Object.fromEntries(map)));
}

export function jsonSet(set: Set<string>): Set<string> {
  return withToJson(set, () => [...set]);
}

/** Groups with the same text, such as 1 and "1", share a field that has their sum. */
export function jsonCounts<Group>(counts: Map<Group, number>): Map<Group, number> {
  return withToJson(counts, () => {
    const sums = new Map<string, number>();
    for (const [group, count] of counts) sums.set(nameOf(group), (sums.get(nameOf(group)) ?? 0) + count);
    return Object.fromEntries(sums);
  });
}

/** For results that cannot be added. If an earlier group has the same text, such as 1 for "1", the text is quoted. */
export function jsonGroups<Group, Result>(results: Map<Group, Result>): Map<Group, Result> {
  return withToJson(results, () => {
    const fields = new Map<string, unknown>();
    for (const [group, result] of results) {
      let name = nameOf(group);
      while (fields.has(name)) name = JSON.stringify(name);
      fields.set(name, textIfBigint(result));
    }
    return Object.fromEntries(fields);
  });
}

function nameOf(group: unknown): string {
  return group instanceof Date ? group.toJSON() : String(group);
}

function withToJson<Result extends object>(result: Result, value: (this: Result) => unknown): Result {
  // Bun's console.log also shows the hidden properties of objects and arrays.
  if (Array.isArray(result) || result.constructor === Object)
    Object.defineProperty(result, INSPECT, { value: plainCopy });
  return Object.defineProperty(result, "toJSON", { value, writable: true, configurable: true });
}

function plainCopy(this: object): object {
  return Array.isArray(this) ? [...this] : { ...this };
}

function fieldsAsJson(this: object): object {
  return Object.fromEntries(Object.entries(this).map(([name, value]) => [name, textIfBigint(value)]));
}

/** A program may have given all bigints its own JSON form. */
function textIfBigint(value: unknown): unknown {
  return typeof value === "bigint" && !("toJSON" in BigInt.prototype) ? String(value) : value;
}
