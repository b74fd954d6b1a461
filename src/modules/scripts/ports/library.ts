/**
 * Loads a library of functions: runs its code once, and collects the functions that it registers. All that they can
 * reach is read-only afterwards. So calls share no state, and a call has the same effect on any node and when it is
 * repeated. The limits count steps and bytes, so they are the same on every node. Main thread only.
 */
import { type EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Clock } from "../../../env/clock.ts";
import { rawText } from "../../../wire/resp-writer.ts";
import { compile } from "../lua/compiler.ts";
import { missingGlobals, newEnvironment } from "../lua/environment.ts";
import { Halt, LuaError } from "../lua/errors.ts";
import { Cell, Closure, calling, type Environment, Native, NO_VALUES, type Task } from "../lua/functions.ts";
import { type Args, libraryTable } from "../lua/library/arguments.ts";
import { Machine } from "../lua/machine.ts";
import { SLOT_BYTES } from "../lua/meter.ts";
import { toText } from "../lua/numbers.ts";
import { LuaTable } from "../lua/table.ts";
import { LuaObject, typeOf, type Value } from "../lua/values.ts";
import { FLAGS } from "./cache.ts";
import { bytesOf, oneLine, sha1Of } from "./conversions.ts";
import { REDIS } from "./redis-library.ts";
import type { Script } from "../../../server/command-api/scripting.ts";

export const FUNCTIONS_MAX = 4096;
const MEMORY_BYTES_MAX = 16 * 1024 * 1024;
/** A slice has 25 checkpoints of the machine, or 100,000 steps. */
const SLICE_CHECKPOINTS = 25;
const SLICES_MAX = 100;
const FIRST_LINE_BYTES_MAX = 1024;
const NAME = /^\w+$/;
const NAME_RULE = "names can only contain letters, numbers, or underscores(_) and must be at least one character long";
const REGISTER = "server.register_function";
/** The members of `redis` that a library has while it is loaded. */
const WHILE_LOADING = Object.entries(REDIS).filter(([name]) => /^(log$|LOG_|REDIS_VERSION)/.test(name));
/** The named arguments of `register_function`, with their types. */
const ARGUMENTS = new Map([
  ["function_name", "string"],
  ["description", "string"],
  ["callback", "function"],
  ["flags", "table"],
]);

/** Its `sha` is that of the library, a colon and its name. It has no source of its own. */
export interface LibraryFunction extends Script {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
  readonly callback: Value;
}

export interface Library {
  readonly name: string;
  readonly source: string;
  readonly functions: readonly LibraryFunction[];
  /** The memory that its functions keep alive. */
  readonly heldBytes: number;
}

export function isFunction(script: Script | null): script is LibraryFunction {
  return script !== null && "callback" in script;
}

/** An error whose message has one character for each byte. */
export function refusal(message: string): EnvelopeError {
  return invalidArgument(rawText(bytesOf(oneLine(message.slice(0, FIRST_LINE_BYTES_MAX)))));
}

/** The name in the first line of a library. Throws INVALID_ARGUMENT. */
export function libraryName(source: string): string {
  if (!source.startsWith("#!")) throw refusal("Missing library metadata");
  const end = source.indexOf("\n");
  if (end < 0 || end > FIRST_LINE_BYTES_MAX) throw refusal("Invalid library metadata");
  const [engine = "", ...options] = source.slice(2, end).trimEnd().split(/\s+/);
  const other = options.find((option) => !/^name=/i.test(option));
  if (other !== undefined) throw refusal(`Invalid metadata value given: ${other}`);
  if (options.length > 1) throw refusal("Invalid metadata value, name argument was given multiple times");
  const name = options[0]?.slice("name=".length).replace(/^(["'])(.*)\1$/, "$2");
  if (name === undefined) throw refusal("Library name was not given");
  if (!NAME.test(name)) throw refusal(`Library ${NAME_RULE}`);
  if (engine.toLowerCase() !== "lua") throw refusal(`Engine '${engine}' not found`);
  return name;
}

/** Throws INVALID_ARGUMENT. Other clients are served between its slices. */
export function* loadLibrary(source: string, clock: Clock): Waiting<Library> {
  const name = libraryName(source);
  const loader = new Loader(source);
  for (let sliceCount = 0; ; sliceCount++) {
    yield (resume) => clock.soon(resume);
    const stop = sliceCount < SLICES_MAX ? loader.run() : new Halt("FUNCTION LOAD timeout");
    if (stop instanceof Halt) throw refusal(`Error registering functions: ERR ${stop.reason}`);
    if (stop === "done") break;
  }
  const functions = [...loader.functions.values()];
  if (functions.length === 0) throw refusal("No functions registered");
  return { name, source, functions, heldBytes: freeze(loader.kept) };
}

class Loader extends Machine {
  /** By their names in lower case. */
  readonly functions = new Map<string, LibraryFunction>();
  /** The values that those functions keep alive. */
  readonly kept: Value[] = [];
  readonly #source: string;
  readonly #sha: string;
  #checkpointCount = 0;

  constructor(source: string) {
    super(loadingEnvironment(), MEMORY_BYTES_MAX, 0);
    this.#source = source;
    this.#sha = sha1Of(source);
  }

  /** Every node loads a library again after each start, so its messages are dropped. */
  log(): void {}

  register(args: Args): void {
    const { name, description, callback, flags } = registrationIn(args);
    if (!NAME.test(name)) throw refusal(`Function ${NAME_RULE}`);
    if (this.functions.has(name.toLowerCase())) throw refusal("Function already exists in the library");
    if (this.functions.size === FUNCTIONS_MAX) throw new Halt(`it has more than ${FUNCTIONS_MAX} functions`);
    const sha = `${this.#sha}:${name}`;
    this.functions.set(name.toLowerCase(), { sha, source: "", name, description, flags, callback });
    this.kept.push(name, description ?? "", callback);
  }

  protected override roots(): LuaObject[] {
    return [new LuaTable(this.kept)];
  }

  protected shouldPause(): boolean {
    return ++this.#checkpointCount % SLICE_CHECKPOINTS === 0;
  }

  protected *main(): Task {
    let phase = "compiling function:";
    try {
      const main = compile(this.#source.slice(this.#source.indexOf("\n")), "user_function");
      phase = "registering functions: ERR";
      yield calling(new Closure(main));
      return NO_VALUES;
    } catch (cause) {
      if (!(cause instanceof LuaError)) throw cause;
      const message = cause.value instanceof LuaTable ? cause.value.get("err") : (cause.value as Value);
      const place = cause.level === 0 && cause.place !== null ? `user_function:${cause.place.line}: ` : "";
      throw refusal(`Error ${phase} ${place}${toText(message)?.replace(/^ERR /, "")}`);
    }
  }
}

let environment: Environment | null = null;

function loadingEnvironment(): Environment {
  if (environment !== null) return environment;
  const redis = libraryTable({
    ...Object.fromEntries(WHILE_LOADING),
    register_function(args, program) {
      if (!(program instanceof Loader)) throw new LuaError(`${REGISTER} can only be called on FUNCTION LOAD command`);
      program.register(args);
      return NO_VALUES;
    },
  });
  const globals = libraryTable({ redis, server: redis });
  redis.metatable = globals.metatable = missingGlobals();
  environment = { ...newEnvironment({}), globals };
  return environment;
}

function registrationIn(args: Args): Omit<LibraryFunction, "sha" | "source"> {
  const [first, second] = args;
  if (args.length === 2) {
    const name = toText(first) ?? fail(`first argument to ${REGISTER} must be a string`);
    if (typeOf(second) !== "function") fail(`second argument to ${REGISTER} must be a function`);
    return { name, description: null, flags: [], callback: second };
  }
  if (args.length !== 1) fail(`wrong number of arguments to ${REGISTER}`);
  if (!(first instanceof LuaTable))
    fail(`calling ${REGISTER} with a single argument is only applicable to Lua table (representing named arguments).`);
  const given = new Map<string, Value>();
  for (const [key, value] of first.entries()) {
    const word = toText(key)?.toLowerCase() ?? "";
    const type = ARGUMENTS.get(word) ?? fail(`unknown argument given to ${REGISTER}`);
    given.set(word, type === "string" ? toText(value) : value);
    if (typeOf(given.get(word)) === type) continue;
    if (word === "flags") fail(`flags argument to ${REGISTER} must be a table representing function flags`);
    fail(`${word} argument given to ${REGISTER} must be a ${type}`);
  }
  const flags = ((given.get("flags") as LuaTable | undefined)?.array ?? []).map((flag) => toText(flag)?.toLowerCase());
  if (flags.some((flag) => !flag || !FLAGS.has(flag))) fail("unknown flag given");
  return {
    name: toText(given.get("function_name")) ?? fail(`${REGISTER} must get a function name argument`),
    description: toText(given.get("description")) ?? null,
    flags: [...FLAGS].filter((flag) => flags.includes(flag)),
    callback: given.get("callback") ?? fail(`${REGISTER} must get a callback argument`),
  };
}

function fail(problem: string): never {
  throw new Halt(problem);
}

/** Makes all that the values can reach read-only, and returns its size. */
function freeze(roots: readonly Value[]): number {
  const reached = new Set(roots.filter((value) => value instanceof LuaObject));
  let bytes = roots.reduce((sum: number, value) => sum + (typeof value === "string" ? value.length : 0), 0);
  for (const object of reached) {
    const values = object.references().flat();
    if (object instanceof LuaTable || object instanceof Cell) object.isReadOnly = true;
    if (object instanceof Native && values.length > 0) throw refusal("A library cannot keep an iterator");
    bytes += object.ownBytes + values.length * SLOT_BYTES;
    for (const value of values) {
      if (typeof value === "string") bytes += value.length;
      else if (value instanceof LuaObject) reached.add(value);
    }
  }
  return bytes;
}
