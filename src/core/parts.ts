/** The core keeps the parts of modules in lists, without their classes. A module finds its own by its class. */
import { assert } from "./assert.ts";

export type PartClass<Part> = abstract new (...args: never[]) => Part;

export function partIn<Part>(parts: readonly object[], kind: PartClass<Part>): Part {
  for (const part of parts) if (part instanceof kind) return part;
  assert(false, "a module that is used is in all its lists");
}
