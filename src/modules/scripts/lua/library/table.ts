/** Functions on tables (reference manual, §5.5). */
import { LuaError } from "../errors.ts";
import { calling, NO_VALUES, type Task } from "../functions.ts";
import { spend } from "../meter.ts";
import { toText } from "../numbers.ts";
import { compare } from "../operators.ts";
import type { LuaTable } from "../table.ts";
import { isTrue, StringBuilder, typeOf, type Value } from "../values.ts";
import { type Args, functionAt, integerAt, type Library, stringAt, tableAt } from "./arguments.ts";

export const TABLE: Library = {
  getn: (args) => tableAt(args, 0).length,
  *maxn(args) {
    let largest = 0;
    for (const [key] of tableAt(args, 0).entries()) {
      if (typeof key === "number" && key > largest) largest = key;
      if (spend(4)) yield;
    }
    return largest;
  },
  insert(args) {
    const table = tableAt(args, 0);
    if (args.length === 3) return insertAt(table, integerAt(args, 1), args[2]);
    if (args.length !== 2) throw new LuaError("wrong number of arguments to 'insert'");
    table.set(table.length + 1, args[1]);
    return NO_VALUES;
  },
  remove(args) {
    const table = tableAt(args, 0);
    const { length, array } = table;
    const place = integerAt(args, 1, length);
    if (place < 1 || place > length) return NO_VALUES;
    table.checkWritable();
    const value = array[place - 1];
    spend(length - place);
    for (let i = place; i < length; i++) array[i - 1] = array[i];
    table.set(length, undefined);
    return value;
  },
  *concat(args) {
    const table = tableAt(args, 0);
    const separator = stringAt(args, 1, "");
    const text = new StringBuilder();
    for (let i = integerAt(args, 2, 1), last = integerAt(args, 3, table.length); i <= last; i++) {
      const piece = toText(table.get(i));
      if (piece === undefined)
        throw new LuaError(`invalid value (${typeOf(table.get(i))}) at index ${i} in table for 'concat'`);
      text.add(piece);
      if (i < last) text.add(separator);
      if (spend(4)) yield;
    }
    return text.finish();
  },
  sort,
  *foreach(args) {
    for (const entry of tableAt(args, 0).entries()) {
      const [result] = yield calling(functionAt(args, 1), ...entry);
      if (result !== undefined) return result;
    }
    return NO_VALUES;
  },
  *foreachi(args) {
    const table = tableAt(args, 0);
    for (let i = 1, { length } = table; i <= length; i++) {
      const [result] = yield calling(functionAt(args, 1), i, table.get(i));
      if (result !== undefined) return result;
    }
    return NO_VALUES;
  },
};

function* insertAt(table: LuaTable, place: number, value: Value): Task {
  for (let i = table.length; i >= place; i--) {
    table.set(i + 1, table.get(i));
    if (spend(2)) yield;
  }
  table.set(place, value);
  return NO_VALUES;
}

/**
 * Heapsort (Williams, 1964). It works in place, so a census sees every element, and it ends with any order function.
 */
function* sort(args: Args): Task {
  const { array, length } = tableAt(args, 0);
  if (length > 1) tableAt(args, 0).checkWritable();
  const order = args[1] === undefined ? undefined : functionAt(args, 1);
  function* isLess(i: number, j: number): Task<boolean> {
    const x = array[i];
    const y = array[j];
    if (order !== undefined) return isTrue((yield calling(order, x, y))[0]);
    if (spend(8)) yield;
    return typeof x === "number" && typeof y === "number" ? x < y : yield* compare(x, y, false);
  }
  function* sink(first: number, end: number): Task<void> {
    for (let parent = first, child = 2 * first + 1; child < end; parent = child, child = 2 * child + 1) {
      if (child + 1 < end && (yield* isLess(child, child + 1))) child += 1;
      if (!(yield* isLess(parent, child))) return;
      swap(array, parent, child);
    }
  }
  for (let i = (length >>> 1) - 1; i >= 0; i--) yield* sink(i, length);
  for (let end = length - 1; end > 0; end--) {
    swap(array, 0, end);
    yield* sink(0, end);
  }
  return NO_VALUES;
}

function swap(array: Value[], i: number, j: number): void {
  const value = array[i];
  array[i] = array[j];
  array[j] = value;
}

/** The number of entries, and the largest key if all keys are positive integers. */
export function* shapeOf(table: LuaTable): Task<{ count: number; lastIndex: number | null }> {
  let count = 0;
  let lastIndex: number | null = 0;
  for (const [key] of table.entries()) {
    count += 1;
    const isIndex = typeof key === "number" && key >= 1 && Number.isInteger(key);
    lastIndex = isIndex && lastIndex !== null ? Math.max(lastIndex, key) : null;
    if (spend(4)) yield;
  }
  return { count, lastIndex };
}
