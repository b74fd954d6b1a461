/**
 * Decides what may stand in a filter. Only a condition that the program has marked has operators, so a value from a
 * request cannot become one. Each condition has its own mark, so a trusted filter does not cover the fields beside it.
 */
import { OPERATORS } from "../../core/given-options.ts";
import { InvalidArgumentError } from "../errors.ts";
import { refusalOfYear } from "../lost-values.ts";
import { DEPTH_MAX, LOGICAL_OPERATORS, seemsEmpty } from "../narrowing.ts";
import type { AnyOperators, Marked, OnlyOperators, Trusted } from "./find-types.ts";

/** JSON cannot hold a symbol, and all copies of the package share this one. It is enumerable, so a spread keeps it. */
const MARK = Symbol.for("envelopedb.condition");
const SHOWN_ITEMS_MAX = 8;

type Fields = Readonly<Record<string, unknown>>;

/** Makes a condition of operators, as in `{ population: is({ gte: 5 }) }`. Only its operands may come from outside. */
export function is<const Given extends AnyOperators>(operators: OnlyOperators<Given>): Given & Marked {
  if (!hasFields(operators)) throw new InvalidArgumentError("is() takes operators, as in is({ gte: 5 })");
  return marked(operators) as Given & Marked;
}

/** Copies a stored filter, and marks each of its conditions. Never put a value from a request into its argument. */
export function trusted(where: unknown): Trusted {
  return (where === undefined ? where : withMarks(where, 0)) as Trusted;
}

function marked(operators: object): object {
  return { ...operators, [MARK]: true };
}

function withMarks(where: unknown, depth: number): unknown {
  if (depth > DEPTH_MAX) throw new InvalidArgumentError("the filter of trusted() is nested too deeply");
  if (Array.isArray(where)) return where.map((part) => withMarks(part, depth + 1));
  // The copy of a promise or a map would be an empty filter, which matches all keys.
  if (!hasFields(where) || seemsEmpty(where) || Object.hasOwn(where, MARK))
    throw new InvalidArgumentError("trusted() takes a filter in a plain object, as in trusted({ age: { gte: 18 } })");
  const fields = Object.entries(where).map(([name, given]) => {
    if (LOGICAL_OPERATORS.includes(name)) return [name, withMarks(given, depth + 1)];
    return [name, hasFields(given) ? marked(given) : given];
  });
  return Object.fromEntries(fields);
}

/**
 * Refuses the conditions that could find other values than the program means. Returns the options without the ranges
 * that have no bound. A call that changes its matches refuses those itself (narrowing.ts).
 */
export function checkConditions<Options extends { readonly where?: unknown }>(options: Options): Options {
  const where = checkedFilter(options.where, "where", 0, true);
  return where === options.where ? options : { ...options, where };
}

/** `isRequired`: every match has to meet this filter, so it does not stand under `$not` or `$or`. */
function checkedFilter(where: unknown, place: string, depth: number, isRequired: boolean): unknown {
  // The node refuses what is no filter.
  if (typeof where !== "object" || where === null || Array.isArray(where)) return where;
  if (depth > DEPTH_MAX) throw refusal(`${place.slice(0, 200)}…`, "is nested too deeply");
  if (Object.hasOwn(where, MARK)) throw refusal(place, "names no field; write { field: is({ … }) }");
  let checked = where as Fields;
  for (const name in where) {
    const given = (where as Fields)[name];
    const inner = `${place}.${name.slice(0, 64)}`;
    if (name === "$search") {
      if (typeof given !== "string") throw refusal(inner, "is a string; leave it out to find all values");
    } else if (given === undefined)
      throw refusal(inner, "is undefined; leave it out, or write is({ exists: false }) to find values without it");
    else if (LOGICAL_OPERATORS.includes(name)) {
      const parts = checkedParts(given, inner, depth + 1, isRequired && name === "$and");
      if (parts !== given) checked = { ...checked, [name]: parts };
    } else if (isRequired && isOpenRange(given)) {
      const { [name]: _, ...others } = checked;
      checked = others;
    } else checkCondition(given, inner, name);
  }
  return checked;
}

function checkedParts(given: unknown, place: string, depth: number, isRequired: boolean): unknown {
  if (!Array.isArray(given)) return checkedFilter(given, place, depth, isRequired);
  const parts = given.map((part, at) => checkedFilter(part, `${place}[${at}]`, depth, isRequired));
  return parts.every((part, at) => part === given[at]) ? given : parts;
}

/** An empty form for a price gives such a condition. */
function isOpenRange(given: unknown): boolean {
  if (!hasFields(given) || !Object.hasOwn(given, MARK)) return false;
  return Object.values(given).every((one) => one === undefined) && /^gte?,lte?$/.test(Object.keys(given).sort().join());
}

function checkCondition(given: unknown, place: string, name: string): void {
  if (Array.isArray(given)) throw refusal(place, "is a list; for one of several values write is({ in: […] })");
  if (!hasFields(given)) return checkOperand(given, place);
  const operators = Object.keys(given);
  // A plain `{ eq }` finds no more than its value would.
  if (!Object.hasOwn(given, MARK) && operators.join() !== "eq") throw refusal(place, plainAdvice(name, given));
  let isEmpty = true;
  for (const operator of operators) {
    const operand = given[operator];
    isEmpty &&= operand === undefined || operator === "caseSensitive";
    const inner = `${place}.${operator.slice(0, 64)}`;
    if (operator === "in" && Array.isArray(operand)) for (const one of operand) checkOperand(one, inner);
    else checkOperand(operand, inner);
  }
  const missing = isEmpty ? operators.find((operator) => given[operator] === undefined) : undefined;
  if (missing !== undefined)
    throw refusal(`${place}.${missing.slice(0, 64)}`, "is undefined; leave the condition out, or give it a value");
}

/** The node refuses the other operands that are no scalars, and those that do not fit their operator. */
function checkOperand(operand: unknown, place: string): void {
  if (typeof operand !== "object") return;
  // A missing parameter of a request is null, and must not find the values that lack a token.
  if (operand === null)
    throw refusal(
      place,
      "is null; write is({ exists: false }) to find values without it, or is({ exists: true }) for the others",
    );
  if (!(operand instanceof Date))
    throw refusal(place, `is a string, a number, a boolean or a Date, not ${Object.prototype.toString.call(operand)}`);
  const loss = refusalOfYear(operand);
  if (loss !== null) throw new InvalidArgumentError(`JSON would lose ${loss} in ${place}; use a nearer date`);
}

function plainAdvice(name: string, given: Fields): string {
  const names = Object.keys(given);
  // Other databases write `$gt` for `gt`.
  const operators = names.map((one) => one.replace(/^\$/, ""));
  if (names.length === 0 || !operators.every((one) => one === "caseSensitive" || OPERATORS.includes(one))) {
    const nested = names.find((one, at) => one === operators[at]);
    const path = nested === undefined ? "" : `; a nested field is a path such as ${shown(`${name}.${nested}`)}`;
    return `is a plain object; write a value, or operators in is({ … })${path}`;
  }
  const field = /^[\w$]{1,64}$/.test(name) ? name : shown(name);
  const condition = names.map((one, at) => `${operators[at]}: ${shown(given[one])}`).join(", ");
  return `is a plain object; for operators write ${field}: is({ ${condition} }), or trusted(filter) for a stored filter; use neither on an object from a request`;
}

/** An operand as a program would write it. */
function shown(operand: unknown, isItem = false): string {
  if (Array.isArray(operand) && !isItem) {
    const items = operand.slice(0, SHOWN_ITEMS_MAX).map((one) => shown(one, true));
    return `[${[...items, ...(operand.length > items.length ? ["…"] : [])].join(", ")}]`;
  }
  if (operand instanceof Date) return `new Date(${JSON.stringify(operand)})`;
  if (typeof operand === "string") return JSON.stringify(operand.length > 64 ? `${operand.slice(0, 64)}…` : operand);
  if (typeof operand === "bigint") return `${operand}n`;
  return Object(operand) === operand ? "…" : String(operand);
}

/** A promise, a map or a date is an object, but its content is not in its fields. */
function hasFields(value: unknown): value is Fields {
  return typeof value === "object" && Object.prototype.toString.call(value) === "[object Object]";
}

function refusal(place: string, problem: string): InvalidArgumentError {
  return new InvalidArgumentError(`${place} ${problem}`);
}
