/**
 * The sandbox: every global that a program can reach. All its tables are read-only, so programs share nothing that can
 * change.
 */
import { LuaError } from "./errors.ts";
import type { Environment } from "./functions.ts";
import { type Library, libraryTable, stringAt } from "./library/arguments.ts";
import { BASE } from "./library/base.ts";
import { BIT } from "./library/bit.ts";
import { CJSON } from "./library/cjson.ts";
import { CMSGPACK } from "./library/cmsgpack.ts";
import { COROUTINE } from "./library/coroutine.ts";
import { MATH } from "./library/math.ts";
import { STRING } from "./library/string.ts";
import { STRUCT } from "./library/struct.ts";
import { TABLE } from "./library/table.ts";
import type { LuaTable } from "./table.ts";
import type { Value } from "./values.ts";

const LIBRARIES = {
  bit: BIT,
  cjson: CJSON,
  cmsgpack: CMSGPACK,
  coroutine: COROUTINE,
  math: MATH,
  string: STRING,
  struct: STRUCT,
  table: TABLE,
};

export function newEnvironment(hostLibraries: Readonly<Record<string, Library>>): Environment {
  const tables = Object.entries({ ...LIBRARIES, ...hostLibraries }).map(([name, library]) => [
    name,
    libraryTable(library),
  ]);
  const globals = libraryTable({ ...BASE, ...Object.fromEntries(tables) });
  globals.metatable = missingGlobals();
  const environment = { globals, stringMetatable: libraryTable({ __index: globals.get("string") }) };
  setGlobal(environment, "_G", globals);
  return environment;
}

/** The metatable that makes reading an absent name an error. */
export function missingGlobals(): LuaTable {
  return libraryTable({
    __index(args) {
      throw new LuaError(`Script attempted to access nonexistent global variable '${stringAt(args, 1)}'`);
    },
  });
}

export function setGlobal({ globals }: Environment, name: string, value: Value): void {
  globals.isReadOnly = false;
  globals.set(name, value);
  globals.isReadOnly = true;
}
