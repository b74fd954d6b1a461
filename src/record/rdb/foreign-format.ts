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
export const MODULE = 7;
export const ModuleCode = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;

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

/** Returns its name. */
export function skipModule(input: RdbInput): string {
  const { name } = moduleOf(input.longLength());
  skipModuleData(input);
  return name;
}

/** An id has nine letters of six bits, before ten bits of version. */
export function moduleOf(id: bigint): { readonly name: string; readonly version: number } {
  const letters = Array.from({ length: 9 }, (_, i) => MODULE_LETTERS[Number((id >> BigInt(58 - 6 * i)) & 63n)]);
  return { name: letters.join(""), version: Number(id & 1023n) };
}

export function skipKeyMeta(input: RdbInput): void {
  for (let left = input.length(); left > 0; left--) {
    input.bytes(CLASS_BYTES);
    skipModuleData(input);
  }
}

function skipModuleData(input: RdbInput): void {
  for (let code = input.length(); code !== ModuleCode.end; code = input.length()) {
    if (code <= ModuleCode.unsigned) input.longLength();
    else if (code <= ModuleCode.double) input.bytes(code === ModuleCode.float ? 4 : 8);
    else if (code === ModuleCode.string) input.skipString();
    else throw input.damaged("a module's value has an unknown code");
  }
}
