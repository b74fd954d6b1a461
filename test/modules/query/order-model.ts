/**
 * The order of a query over plain objects, as the manual describes it. Conditions are values, `in`, `gte` and `exists`.
 */

const valuesOf = (document, name) => [document[name]].flat().filter((value) => value !== undefined && value !== null);

function meets(value, condition): boolean {
  if (typeof condition !== "object") return value === condition;
  if (condition.in !== undefined) return condition.in.includes(value);
  return condition.exists === true || (typeof value === typeof condition.gte && value >= condition.gte);
}

export function matches(where, document): boolean {
  return Object.entries(where ?? {}).every(([name, condition]) =>
    valuesOf(document, name).some((one) => meets(one, condition)),
  );
}

function compare(a, b): number {
  const [rankA, rankB] = [a, b].map((value) => ["boolean", "number", "string"].indexOf(typeof value));
  return rankA - rankB || Number(a > b) - Number(a < b);
}

/** Gives a number that is negative if the first `[key, document]` comes before the second. */
export function comparison({ where = {}, orderBy, reverse = false }) {
  const fields = [orderBy]
    .flat()
    .map((one) => ({ name: one.field ?? one, sign: reverse === (one.reverse ?? false) ? 1 : -1 }));
  const rankOf = (document) =>
    fields.map(({ name, sign }) => {
      const counting = valuesOf(document, name).filter((one) => where[name] === undefined || meets(one, where[name]));
      return counting.sort((a, b) => sign * compare(a, b))[0] ?? null;
    });
  const compareRows = ([keyA, a], [keyB, b]) => {
    const [first, second] = [rankOf(a), rankOf(b)];
    for (const [at, { sign }] of fields.entries()) {
      const lacks = Number(first[at] === null) - Number(second[at] === null);
      const difference = lacks || (first[at] === null ? 0 : sign * compare(first[at], second[at]));
      if (difference !== 0) return difference;
    }
    return fields[0].sign * compare(keyA, keyB);
  };
  return { rankOf, compareRows };
}

/** `ranks` has the values by which each key is sorted. */
export function sortedKeys(documents: Map<string, object>, options) {
  const { rankOf, compareRows } = comparison(options);
  const rows = [...documents]
    .filter(([, document]) => matches(options.where, document))
    .filter(([, document]) => options.includeMissing !== false || !rankOf(document).includes(null))
    .sort(compareRows);
  return { keys: rows.map(([key]) => key), ranks: new Map(rows.map(([key, document]) => [key, rankOf(document)])) };
}
