/**
 * Functions, and the frames of their calls. Frames are a linked list in the heap, so a program can pause anywhere and
 * its recursion never uses the host's stack. A library function that may take long, or that calls Lua, returns a
 * generator: a *task*.
 */
import { LuaError } from "./errors.ts";
import { ALL, type Instruction, type Prototype } from "./instructions.ts";
import { allocate, OBJECT_BYTES, SLOT_BYTES } from "./meter.ts";
import type { LuaTable } from "./table.ts";
import { LuaObject, type Value } from "./values.ts";

const DEPTH_MAX = 20_000;
export const NO_VALUES: readonly Value[] = [];

/** One value, or any number of them. */
export type Results = Value | readonly Value[];

/**
 * A request of a task to the machine. The task gets the results of a call or a switch. `undefined` only allows a pause.
 */
export type Request =
  | undefined
  | { readonly kind: "call"; readonly callee: Value; readonly args: readonly Value[] }
  /** Continues in the frame that `to` returns for the task's own. */
  | { readonly kind: "switch"; readonly to: (own: TaskFrame) => TaskFrame; readonly values: readonly Value[] }
  /** Stops the machine until its owner runs it again. */
  | { readonly kind: "wait" };
export type Task<Result = Results> = Generator<Request, Result, readonly Value[]>;

export function calling(callee: Value, ...args: Value[]): Request {
  return { kind: "call", callee, args };
}

/** Shared by all programs, which cannot change it. */
export interface Environment {
  readonly globals: LuaTable;
  readonly stringMetatable: LuaTable;
}

/** The running program, as library functions see it. */
export interface Program {
  readonly environment: Environment;
  readonly seed: number;
  /** State of a library that lasts as long as the program. `create` is also its key. */
  stateOf<State>(create: (program: Program) => State): State;
}

export type NativeBody = (args: readonly Value[], program: Program) => Results | Task;

/** An object of a fixed size besides its references. */
export abstract class SmallObject extends LuaObject {
  constructor() {
    super();
    allocate(OBJECT_BYTES);
  }

  get ownBytes(): number {
    return OBJECT_BYTES;
  }
}

export class Native extends SmallObject {
  readonly type = "function";
  readonly body: NativeBody;
  readonly #held: readonly Value[];

  /** `held`: the values that `body` keeps alive. */
  constructor(body: NativeBody, held = NO_VALUES) {
    super();
    this.body = body;
    this.#held = held;
  }

  references(): readonly (readonly Value[])[] {
    return [this.#held];
  }
}

/** Holds a variable that closures share. Lua code never sees the cell itself. */
export class Cell extends SmallObject {
  readonly type = "cell";
  value: Value;
  /** Set for the variables of a loaded library. */
  isReadOnly = false;

  constructor(value: Value) {
    super();
    this.value = value;
  }

  references(): readonly (readonly Value[])[] {
    return [[this.value]];
  }
}

export class Closure extends SmallObject {
  readonly type = "function";
  readonly prototype: Prototype;
  readonly cells: readonly Value[];

  constructor(prototype: Prototype, cells = NO_VALUES) {
    super();
    allocate(cells.length * SLOT_BYTES);
    this.prototype = prototype;
    this.cells = cells;
  }

  references(): readonly (readonly Value[])[] {
    return [this.cells, [this.prototype.source]];
  }
}

export type Frame = LuaFrame | TaskFrame;

function depthAbove(caller: Frame | undefined): number {
  if (caller === undefined) return 0;
  if (caller.depth >= DEPTH_MAX) throw new LuaError("stack overflow");
  return caller.depth + 1;
}

export class LuaFrame {
  readonly caller: Frame | undefined;
  readonly depth: number;
  readonly prototype: Prototype;
  readonly registers: Value[];
  readonly varargs: readonly Value[];
  /** Results for the open list of the next instruction. */
  open = NO_VALUES;
  /** The next instruction. */
  next = 0;

  constructor({ prototype, cells }: Closure, args: readonly Value[], caller: Frame | undefined) {
    const { template, parameterCount } = prototype;
    allocate(OBJECT_BYTES + (template.length + args.length) * SLOT_BYTES);
    this.caller = caller;
    this.depth = depthAbove(caller);
    this.prototype = prototype;
    const registers = template.slice();
    let at = prototype.firstUpvalue;
    for (let i = 0; i < cells.length; i++) registers[at++] = cells[i];
    for (let i = 0; i < parameterCount && i < args.length; i++) registers[at++] = args[i];
    this.registers = registers;
    this.varargs = prototype.isVariadic && args.length > parameterCount ? args.slice(parameterCount) : NO_VALUES;
  }

  /** The instruction under way. */
  get instruction(): Instruction {
    return this.prototype.code[this.next - 1]!;
  }

  /** Takes the results of that instruction. */
  receive(results: Results): void {
    const { a, resultCount } = this.instruction;
    if (resultCount === ALL) this.open = listOf(results);
    else if (Array.isArray(results)) for (let i = 0; i < resultCount; i++) this.registers[a + i] = results[i];
    else for (let i = 0; i < resultCount; i++) this.registers[a + i] = i === 0 ? (results as Value) : undefined;
  }
}

export class TaskFrame {
  caller: Frame | undefined;
  readonly depth: number;
  readonly task: Task;
  /** Null: the task belongs to an operator, whose operands are in the caller's registers. */
  readonly args: readonly Value[] | null;
  /** A census cannot look into a task, so all that it has allocated counts as alive. */
  heldBytes = OBJECT_BYTES;
  /** The values, or the error, with which the task continues. */
  input: readonly Value[] | LuaError = NO_VALUES;

  constructor(task: Task, args: readonly Value[] | null, caller: Frame | undefined) {
    allocate(2 * OBJECT_BYTES + (args?.length ?? 0) * SLOT_BYTES);
    this.caller = caller;
    this.depth = depthAbove(caller);
    this.task = task;
    this.args = args;
  }

  receive(results: Results): void {
    this.input = listOf(results);
  }
}

function listOf(results: Results): readonly Value[] {
  return Array.isArray(results) ? results : [results as Value];
}
