/**
 * The parts of an RDB file that this database cannot hold, and only skips. Numbers are lengths (rdb-input.ts).
 *
 *   module     its name and version in one number; its data: pairs of a code and an operand, up to the code 0
 *   key meta   count; for each: 4 bytes that name its class, and data as a module's. It precedes the type of a key
 *   array      count; 0, or 1 and the index for inserts; for each element: its index, a tag, and a string (tags 0
 *              and 3) or 8 bytes (tags 1 and 2)
 *
 * Any thread.
 */
import type { RdbInput } from "./rdb-input.ts";

export const KEY_META = 243;
export const ARRAY_VALUE = "an array of Redis 8";

const MODULE = 7;
const ARRAY = 28;
const CLASS_BYTES = 4;
const MODULE_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** Skips the value and says what it is, if its type is foreign. Otherwise reads nothing and returns null. */
export function skipForeignValue(input: RdbInput, type: number): string | null {
  if (type === MODULE) return `a value of the module type ${skipModule(input)}`;
  if (type !== ARRAY) return null;
  const count = input.length();
  if (input.length() !== 0) input.length();
  for (let left = count; left > 0; left--) {
    input.length();
    const tag = input.length();
    if (tag === 0 || tag === 3) input.skipString();
    else if (tag === 1 || tag === 2) input.bytes(8);
    else throw input.damaged("an element of an array has an unknown tag");
  }
  return ARRAY_VALUE;
}

/** Returns its name: nine letters of six bits, before ten bits of version. */
export function skipModule(input: RdbInput): string {
  const id = input.longLength();
  skipModuleData(input);
  return Array.from({ length: 9 }, (_, i) => MODULE_LETTERS[Number((id >> BigInt(58 - 6 * i)) & 63n)]).join("");
}

export function skipKeyMeta(input: RdbInput): void {
  for (let left = input.length(); left > 0; left--) {
    input.bytes(CLASS_BYTES);
    skipModuleData(input);
  }
}

function skipModuleData(input: RdbInput): void {
  for (let code = input.length(); code !== 0; code = input.length()) {
    if (code <= 2) input.longLength();
    else if (code <= 4) input.bytes(code === 3 ? 4 : 8);
    else if (code === 5) input.skipString();
    else throw input.damaged("a module's value has an unknown code");
  }
}
