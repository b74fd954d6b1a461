/**
 * Compiled functions. Every operand is a register, because each call begins with a copy of the function's constants:
 *
 *   registers   nil, constants │ cells of upvalues │ parameters │ locals and temporaries
 */
import { LuaObject, type Value } from "./values.ts";

export const Op = {
  /** a = b */
  move: 0,
  /** a = a new cell with the value of a */
  newCell: 1,
  /** a = the content of cell b */
  getCell: 2,
  /** the content of cell a = b */
  setCell: 3,
  /** a = the table of globals */
  globals: 4,
  /** a = b[c] */
  get: 5,
  /** b[c] = a */
  set: 6,
  /** a = { list } */
  newTable: 7,
  /** a[b], a[b + 1], … = list; b is a number */
  setItems: 8,
  /** a = inner function number b, with the cells in list */
  closure: 9,
  /** a = b ∘ c */
  add: 10,
  subtract: 11,
  multiply: 12,
  divide: 13,
  modulo: 14,
  power: 15,
  concat: 16,
  equal: 17,
  less: 18,
  lessOrEqual: 19,
  /** a = ∘ b */
  negate: 20,
  not: 21,
  length: 22,
  /** Continue at instruction c: always, or depending on a. */
  jump: 23,
  jumpIf: 24,
  jumpUnless: 25,
  /** Counter, limit, step and variable are a to a + 3. The loop continues at c. */
  forPrepare: 26,
  forNumbers: 27,
  /** Iterator, state, control and first variable are a to a + 3. */
  forIn: 28,
  /** a, … = b(list) */
  call: 29,
  tailCall: 30,
  /** a, … = ... */
  varargs: 31,
  return: 32,
} as const;
export type Ops = typeof Op;
export type Op = Ops[keyof Ops];

/** As a count of results: all of them, kept for the open list of the next instruction. */
export const ALL = -1;

export interface Instruction {
  readonly op: Op;
  readonly a: number;
  readonly b: number;
  c: number;
  resultCount: number;
  list: readonly number[];
  /** The results of the instruction before follow the list. */
  isOpen: boolean;
  /** For `get`: the place at which it found its key in the last table. */
  place: number;
  readonly line: number;
  /** The names of b and c in the source, for messages: `local 'x'`. */
  names: readonly (string | null)[];
}

export interface Prototype {
  readonly code: Instruction[];
  readonly inner: Prototype[];
  /** The registers at the start of a call. */
  readonly template: Value[];
  readonly firstUpvalue: number;
  readonly parameterCount: number;
  readonly isVariadic: boolean;
  readonly source: Source;
}

/** Stands for the memory of a chunk: its text and all its instructions. */
export class Source extends LuaObject {
  readonly type = "source";
  readonly chunk: string;
  ownBytes: number;

  constructor(chunk: string, byteCount: number) {
    super();
    this.chunk = chunk;
    this.ownBytes = byteCount;
  }

  references(): readonly (readonly Value[])[] {
    return [];
  }
}
