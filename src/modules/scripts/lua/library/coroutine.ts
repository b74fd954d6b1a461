/**
 * Coroutines (reference manual, §5.2). Resuming one links its frames onto those of the caller, and yielding unlinks
 * them.
 */
import { Stack } from "../census.ts";
import { ArgumentError, LuaError } from "../errors.ts";
import { Closure, Native, type Program, SmallObject, type Task, TaskFrame } from "../functions.ts";
import type { Value } from "../values.ts";
import type { Args, Library } from "./arguments.ts";

const NESTING_MAX = 200;

class Coroutine extends SmallObject {
  readonly type = "thread";
  readonly bottom: TaskFrame;
  /** Where it continues; undefined unless it is suspended. */
  top: TaskFrame | undefined;

  constructor([body]: Args) {
    super();
    if (!(body instanceof Closure)) throw new ArgumentError(0, "Lua function expected");
    const task = callWhenResumed(body);
    task.next();
    this.bottom = new TaskFrame(task, [body], undefined);
    this.top = this.bottom;
  }

  references(): readonly (readonly Value[])[] {
    return [this.bottom.args!, [this.top && new Stack(this.top)]];
  }
}

function* callWhenResumed(callee: Value): Task {
  return yield { kind: "call", callee, args: yield };
}

/** The coroutines that have resumed each other; the last one runs. */
const newChain = (): Coroutine[] => [];

export const COROUTINE: Library = {
  create: (args) => new Coroutine(args),
  resume: (args, program) => resume(coroutineOf(args), args.slice(1), program),
  status: (args, program) => statusOf(coroutineOf(args), program),
  running: (_, program) => program.stateOf(newChain).at(-1),
  wrap: (args) => wrap(new Coroutine(args)),
  *yield(values, program) {
    const coroutine = program.stateOf(newChain).at(-1);
    if (coroutine === undefined) throw new LuaError("attempt to yield across metamethod/C-call boundary", 0);
    const to = (own: TaskFrame): TaskFrame => {
      coroutine.top = own;
      return coroutine.bottom.caller as TaskFrame;
    };
    return yield { kind: "switch", to, values };
  },
};

function coroutineOf([value]: Args): Coroutine {
  if (value instanceof Coroutine) return value;
  throw new ArgumentError(0, "coroutine expected");
}

function statusOf(coroutine: Coroutine, program: Program): string {
  const chain = program.stateOf(newChain);
  if (coroutine.top !== undefined) return "suspended";
  if (coroutine === chain.at(-1)) return "running";
  return chain.includes(coroutine) ? "normal" : "dead";
}

function wrap(coroutine: Coroutine): Native {
  function* body(args: Args, program: Program): Task {
    const [isDone, ...values] = yield* resume(coroutine, args, program);
    if (isDone) return values;
    throw new LuaError(values[0]);
  }
  return new Native(body, [coroutine]);
}

function* resume(coroutine: Coroutine, values: Args, program: Program): Task<Value[]> {
  const { top, bottom } = coroutine;
  const chain = program.stateOf(newChain);
  if (top === undefined) return [false, `cannot resume ${statusOf(coroutine, program)} coroutine`];
  if (chain.length === NESTING_MAX) return [false, "C stack overflow"];
  const to = (own: TaskFrame): TaskFrame => {
    bottom.caller = own;
    coroutine.top = undefined;
    return top;
  };
  chain.push(coroutine);
  try {
    return [true, ...(yield { kind: "switch", to, values })];
  } catch (cause) {
    if (cause instanceof LuaError) return [false, cause.value as Value];
    throw cause;
  } finally {
    chain.pop();
    bottom.caller = undefined;
  }
}
