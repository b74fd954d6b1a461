/** The cells that have a limit of their own, and the one list of exceptions from the rules. */
import type { Exception, Limit } from "./rules.ts";

/** The rules cannot guard all of these, because some are the cells with which the rules compare. */
export const LIMITS: readonly Limit[] = [
  { load: "own key and counter", setUp: "four shards", waitsMax: 20 },
  { load: "multi and counter", setUp: "four shards", waitsMax: 25 },
  { load: "incr", setUp: "a schema", waitsMax: 4 },
  { load: "multi and counter", setUp: "a schema", waitsMax: 4 },
  { load: "json field", setUp: "a schema", waitsMax: 4 },
  { load: "pipeline", setUp: "four shards with a quota and a schema", waitsMax: 25 },
];

export const EXCEPTIONS: readonly Exception[] = [];
