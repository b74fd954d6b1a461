/**
 * Runs one Lua program in slices. At checkpoints, a few thousand steps apart, it asks its owner whether to pause, and
 * compares the program's memory with its limit. It has no clock and does no I/O. Any thread; machines of one thread
 * must not run inside each other.
 */
import { unreachable } from "../../../core/assert.ts";
import { census, Stack } from "./census.ts";
import { ArgumentError, Halt, LuaError } from "./errors.ts";
import {
  Closure,
  type Environment,
  type Frame,
  LuaFrame,
  Native,
  NO_VALUES,
  type Program,
  type Results,
  type Task,
  TaskFrame,
} from "./functions.ts";
import { type Control, interpret } from "./interpreter.ts";
import { allocate, meter, outOfMemory, STRING_BYTES } from "./meter.ts";
import { toText } from "./numbers.ts";
import { metamethod, typeError } from "./operators.ts";
import { LuaObject, typeOf, type Value } from "./values.ts";

const CHECKPOINT_STEPS = 4000;
const NATIVE_STEPS = 8;
const ERROR_STEPS = 200;
/** A program near its limit may allocate this share of it between two censuses. */
const CENSUS_SHARE = 1 / 4;

/** `waiting`: a task has asked for that. */
export type Stop = "done" | "paused" | "waiting" | Halt;

export abstract class Machine implements Program, Control {
  readonly environment: Environment;
  readonly seed: number;
  /** An upper bound of the program's memory when it last stopped. */
  bytes = 0;
  readonly #bytesMax: number;
  #frame: Frame | undefined = undefined;
  #censusAtBytes: number;
  #census: Generator<undefined, number> | null = null;
  #states: Map<unknown, unknown> | null = null;

  constructor(environment: Environment, bytesMax: number, seed: number) {
    this.environment = environment;
    this.seed = seed;
    this.#bytesMax = bytesMax;
    this.#censusAtBytes = bytesMax;
  }

  /** The outermost task. It must catch every LuaError. */
  protected abstract main(): Task;
  protected abstract shouldPause(): boolean;

  /** The objects that the owner keeps alive for the program. */
  protected roots(): LuaObject[] {
    return [];
  }

  /** Starts or continues the program. */
  run(): Stop {
    meter.steps = CHECKPOINT_STEPS;
    meter.bytes = this.bytes;
    meter.bytesMax = this.#bytesMax;
    try {
      this.#frame ??= new TaskFrame(this.main(), NO_VALUES, undefined);
      return this.#runFrames();
    } catch (cause) {
      if (cause instanceof Halt) return cause;
      if (cause instanceof RangeError) return new Halt("it exceeds the stack or the memory of the process");
      throw cause;
    } finally {
      this.bytes = meter.bytes;
      meter.bytesMax = Number.POSITIVE_INFINITY;
    }
  }

  stateOf<State>(create: (program: Program) => State): State {
    this.#states ??= new Map();
    if (!this.#states.has(create)) this.#states.set(create, create(this));
    return this.#states.get(create) as State;
  }

  call(callee: Value, args: readonly Value[], isTail: boolean): boolean {
    const frame = this.#frame!;
    if (callee instanceof Closure) {
      this.#frame = new LuaFrame(callee, args, isTail ? frame.caller : frame);
      return false;
    }
    if (!(callee instanceof Native)) {
      const handler = metamethod(callee, "__call");
      if (typeOf(handler) === "function") return this.call(handler, [callee, ...args], isTail);
      throw typeError("call", callee, calledName(frame));
    }
    meter.steps -= NATIVE_STEPS;
    const results = callee.body(args, this);
    if (isTask(results)) this.#frame = new TaskFrame(results, args, frame);
    else frame.receive(results);
    return this.#frame === frame;
  }

  enterOperator(task: Task): void {
    this.#frame = new TaskFrame(task, null, this.#frame);
  }

  leave(results: Results): void {
    this.#frame = this.#frame!.caller;
    this.#frame?.receive(results);
  }

  #runFrames(): Stop {
    for (let frame = this.#frame; frame !== undefined; frame = this.#frame) {
      if (meter.steps < 0) {
        if (this.shouldPause()) return "paused";
        meter.steps = CHECKPOINT_STEPS;
      }
      try {
        if (meter.bytes > this.#censusAtBytes) this.#measure(frame);
        else if (frame instanceof LuaFrame) interpret(frame, this);
        else if (!this.#continueTask(frame)) return "waiting";
      } catch (cause) {
        if (!(cause instanceof LuaError)) throw cause;
        this.#raise(cause);
      }
    }
    return "done";
  }

  #measure(top: Frame): void {
    this.#census ??= census([new Stack(top), this.environment.globals, ...this.roots()], this.#bytesMax);
    const { done, value } = this.#census.next();
    if (done !== true) return;
    if (value >= this.#bytesMax) throw outOfMemory();
    this.#census = null;
    meter.bytes = value;
    this.#censusAtBytes = Math.max(this.#bytesMax, value + this.#bytesMax * CENSUS_SHARE);
  }

  /** False: the task waits. */
  #continueTask(frame: TaskFrame): boolean {
    const { task, input } = frame;
    const { bytes } = meter;
    meter.steps -= NATIVE_STEPS;
    frame.input = NO_VALUES;
    // An error of the task is raised in its caller.
    this.#frame = frame.caller;
    const step = input instanceof LuaError ? task.throw(input) : task.next(input);
    this.#frame = frame;
    frame.heldBytes += meter.bytes - bytes;
    if (step.done === true) {
      this.leave(step.value);
      return true;
    }
    const request = step.value;
    switch (request?.kind) {
      case undefined:
        return true;
      case "call":
        this.call(request.callee, request.args, false);
        return true;
      case "switch":
        this.#frame = request.to(frame);
        this.#frame.receive(request.values);
        return true;
      case "wait":
        return false;
      default:
        return unreachable(request);
    }
  }

  /** Passes the error to the nearest task, which catches it or raises it again. */
  #raise(error: LuaError): void {
    meter.steps -= ERROR_STEPS;
    let frame = this.#frame;
    if (error.place === null) locate(error, frame);
    while (frame instanceof LuaFrame) frame = frame.caller;
    if (frame === undefined) throw new Halt("it failed while it reported an error");
    frame.input = error;
    this.#frame = frame;
  }
}

function isTask(results: Results | Task): results is Task {
  return typeof results === "object" && !Array.isArray(results) && !(results instanceof LuaObject);
}

function calledName(frame: Frame | undefined): string | null {
  return frame instanceof LuaFrame ? (frame.instruction.names[0] ?? null) : null;
}

/** Completes the message of a new error, and notes where it was raised. */
function locate(error: LuaError, top: Frame | undefined): void {
  if (error instanceof ArgumentError) {
    const [kind, name] = (calledName(top) ?? " '?'").split(" ");
    const position = kind === "method" ? error.index : error.index + 1;
    error.value = `bad argument #${position} to ${name} (${error.value})`;
  }
  const message = toText(error.value as Value);
  allocate(STRING_BYTES + (message?.length ?? 0));
  let level = 0;
  for (let frame = top; frame !== undefined && (level < error.level || error.place === null); frame = frame.caller) {
    meter.steps -= 1;
    if (frame instanceof LuaFrame) {
      const place = { chunk: frame.prototype.source.chunk, line: frame.instruction.line };
      error.place ??= place;
      if (++level === error.level && message !== undefined) error.value = `${place.chunk}:${place.line}: ${message}`;
    } else if (frame.args !== null) level += 1;
  }
}
