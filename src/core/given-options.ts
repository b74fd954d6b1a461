/** Checks of the options that a user gives as an object. Each refusal is an INVALID_ARGUMENT. Any thread. */
import { invalidArgument } from "./errors.ts";

export type Given = Readonly<Record<string, unknown>>;

/** The operators of a condition in the option `where`. */
export const OPERATORS: readonly string[] =
  "eq ne in gt gte lt lte startsWith endsWith contains exists search words phrase".split(" ");

/** The value as an object that has only known options. */
export function optionsOf(given: unknown, what: string, known: readonly string[]): Given {
  if (!isRecord(given)) throw invalidArgument(`${what} is described by an object`);
  for (const name in given) {
    if (known.includes(name) || given[name] === undefined) continue;
    throw invalidArgument(`${what} has no option ${quoted(name)}; it has ${known.join(", ")}`);
  }
  return given;
}

export function flagOf(options: Given, name: string, unset = false): boolean {
  const value = options[name] ?? unset;
  if (typeof value !== "boolean") throw invalidArgument(`${name} is true or false`);
  return value;
}

export function countOf(options: Given, name: string, [min, max]: readonly [number, number], unset?: number): number {
  const value = options[name] ?? unset;
  if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalidArgument(`${name} is a whole number from ${min} to ${max}`);
}

export function wordOf<Word extends string>(
  given: unknown,
  what: string,
  words: readonly Word[],
  advice?: string,
): Word {
  const word = words.find((one) => typeof given === "string" && one === given.toLowerCase());
  if (word !== undefined) return word;
  const choice = `${what} is ${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
  throw invalidArgument(advice === undefined ? choice : `${choice}; ${advice}`);
}

export function isRecord(value: unknown): value is Given {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !ArrayBuffer.isView(value);
}

/** A user's text for a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 64 ? `${text.slice(0, 64)}…` : text);
}
