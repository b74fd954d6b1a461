/** The ways in which Lua code fails. These are no `Error`s, because a stack trace of the host is slow and of no use. */

/** An error that `pcall` catches. */
export class LuaError {
  /** Any Lua value. */
  value: unknown;
  /** The caller whose position is put before the message: 1 is the running Lua function, 0 none. */
  readonly level: number;
  /** Where it was raised. The machine sets this when it first sees the error. */
  place: { readonly chunk: string; readonly line: number } | null = null;

  constructor(value: unknown, level = 1) {
    this.value = value;
    this.level = level;
  }
}

/** The machine adds the name by which the function was called. */
export class ArgumentError extends LuaError {
  /** Counted from 0. */
  readonly index: number;

  constructor(index: number, problem: string) {
    super(problem);
    this.index = index;
  }
}

/** Ends the program. Lua code cannot catch it. */
export class Halt {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}
