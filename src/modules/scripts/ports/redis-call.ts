/**
 * `redis.call` and `redis.pcall`: checks a command as a connection would, and runs it. A command that misses keys is
 * run again.
 */
import { writeLatin1 } from "../../../core/bytes/bytes.ts";
import { Halt, LuaError } from "../lua/errors.ts";
import type { Task } from "../lua/functions.ts";
import { type Args, RESULTS_MAX } from "../lua/library/arguments.ts";
import { allocate, spend } from "../lua/meter.ts";
import { numberText } from "../lua/numbers.ts";
import { LuaTable } from "../lua/table.ts";
import type { Value } from "../lua/values.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { judge } from "../../../server/command-api/command-rights.ts";
import { ANYBODY } from "../../../server/access/principal.ts";
import { type CommandInfo, longKey, takesManyKeys, addsData } from "../../../server/command-api/command-info.ts";
import { chosenSubcommand, type CommandEntry, type KeyHandler } from "../../../server/command-api/command-table.ts";
import { COMMANDS_ON_KEYS } from "../../../server/commands.ts";
import { ARGUMENTS_AT_ONCE } from "../../../server/commands/keys/gather.ts";
import {
  denial,
  keyTooLarge,
  manyArguments,
  VALUE_TOO_LARGE,
  OUT_OF_MEMORY,
} from "../../../server/command-api/texts.ts";
import { doubleText } from "../../../core/text/scores.ts";
import { errorTable } from "./conversions.ts";
import { NODE_COMMANDS, WAITING_COMMANDS } from "./node-commands.ts";
import { sortByPatterns } from "./pattern-sort.ts";
import type { ScriptProgram } from "./script-client.ts";
import { nameOf } from "../../../keys/collections/commands.ts";
import { hasArity } from "../../../keys/command.ts";

const ARGUMENT_STEPS = 40;
const NOT_IN_SCRIPTS = "ERR This Redis command is not allowed from script";
const KEY_HANDLERS = new Map(COMMANDS_ON_KEYS.map(({ name, handler }) => [name, handler]));
/** An absent key changes neither the effect nor the reply of these commands. */
const COUNTING_COMMANDS = new Set(["del", "unlink", "exists"]);
const DESCRIBING_COMMANDS = new Set(["object", "memory"]);
/** One for the thread. */
const REQUEST = new RequestArguments();
/** The same words as strings. */
let texts: string[] = [];
const REQUEST_BYTES = new Uint8Array(16 * 1024);
/** A script may try without end, so only its first refusal is recorded. */
const newRefusals = () => ({ count: 0 });

/** `raises`: an error reply becomes a Lua error. */
export function callCommand(program: ScriptProgram, args: Args, raises: boolean): Value | Task<Value> {
  const reply = attempt(program, args);
  return typeof reply === "function" ? complete(reply, raises) : checked(reply, raises);
}

export function mayCall(program: ScriptProgram, args: Args): boolean {
  const entry = commandIn(program, args) ?? "ERR Invalid command passed to redis.acl_check_cmd()";
  if (typeof entry === "string") throw new LuaError(errorTable(entry));
  const { principal } = program.caller.login;
  return principal === ANYBODY || judge(principal, program.client.bucketName, entry, REQUEST) === "allowed";
}

/** A command that must wait. */
type Later = () => Task<Value>;

function* complete(later: Later, raises: boolean): Task<Value> {
  return checked(yield* later(), raises);
}

function checked(reply: Value, raises: boolean): Value {
  if (raises && reply instanceof LuaTable && reply.get("err") !== undefined) throw new LuaError(reply);
  return reply;
}

function attempt(program: ScriptProgram, args: Args): Value | Later {
  const { client } = program;
  const entry = commandIn(program, args) ?? "ERR Unknown Redis command called from script";
  if (typeof entry === "string") return errorTable(entry);
  const problem = problemWith(program, entry);
  if (problem !== null) return errorTable(problem);
  const handler = KEY_HANDLERS.get(entry.name) ?? describingHandler(entry);
  if (handler === undefined) return withoutKeys(program, args, entry);
  const { view } = client;
  const { collection } = formOf(entry)!;
  if (collection !== undefined) texts[0] = collection === entry.collection ? entry.name : nameOf(collection);
  if (entry.needsScript?.(REQUEST) === true) {
    const call = { row: collection!, args: texts };
    return () => sortByPatterns(program, call);
  }
  // DEL must not remove its first key before it misses the second. Commands with values between their keys need no such
  // care.
  if (collection !== undefined) client.call({ row: collection, args: texts });
  else if (takesManyKeys(entry) && entry.keys[2] === 1) {
    for (let i = entry.keys[0]; i < REQUEST.count; i++) view.hasNamed(client.bucketName, texts[i]!);
    if (COUNTING_COMMANDS.has(entry.name)) dropAbsentKeys(client);
  }
  if (collection === undefined && !view.isMissing) handler(client, REQUEST);
  const { excess, refusal } = view.workspace;
  view.failure ??= refusal;
  if (excess !== null) throw new Halt("it writes more than the longest value, or reads more than four of them");
  return view.isMissing ? () => fetchAndRepeat(program, args) : client.reply;
}

/** OBJECT and MEMORY USAGE. The handlers of their subcommands on a key need only a `CommandClient`. */
function describingHandler(entry: CommandEntry): KeyHandler | undefined {
  const isOnKey = DESCRIBING_COMMANDS.has(entry.name) && formOf(entry)!.keys[0] !== 0;
  return isOnKey ? (entry.handler as KeyHandler) : undefined;
}

/** Job queues delete six keys for each job, of which most jobs have only the first. The first key always stays. */
function dropAbsentKeys({ view, bucketName }: ScriptProgram["client"]): void {
  const { starts, ends, count } = REQUEST;
  REQUEST.count = 2;
  for (let i = 2; i < count; i++)
    if (!view.workspace.isStillAbsent(bucketName, texts[i]!)) REQUEST.push(starts[i]!, ends[i]!);
}

function* fetchAndRepeat(program: ScriptProgram, args: Args): Task<Value> {
  const { view } = program.client;
  yield program.waitFor(view.fetchMissing());
  const reply = attempt(program, args);
  return typeof reply === "function" ? yield* reply() : reply;
}

function withoutKeys(program: ScriptProgram, args: Args, { name }: CommandEntry): Value | Later {
  const command = NODE_COMMANDS.get(name);
  if (command !== undefined) return command(program, REQUEST);
  const waiting = WAITING_COMMANDS.get(name);
  if (waiting === undefined) return errorTable(NOT_IN_SCRIPTS);
  return () => {
    // Another script may have used the request during a pause.
    commandIn(program, args);
    return waiting(program, REQUEST);
  };
}

/**
 * Fills the request. Returns its command, null for an unknown one, or an error reply. The request has the bytes of the
 * arguments only if something is going to read them.
 */
function commandIn({ client, caller }: ScriptProgram, args: Args): CommandEntry | string | null {
  if (args.length === 0) return "ERR Please specify at least one argument for this redis lib call";
  if (args.length > 2 * RESULTS_MAX) return `ERR a command of a script has at most ${2 * RESULTS_MAX} arguments`;
  spend(ARGUMENT_STEPS * args.length);
  texts = args.slice() as string[];
  let byteCount = 0;
  REQUEST.count = 0;
  for (let i = 0; i < args.length; i++) {
    const arg = args[i];
    const text = typeof arg === "number" ? argumentText(arg) : arg;
    if (typeof text !== "string") return "ERR Lua redis lib command arguments must be strings or integers";
    if (text.length > client.limits.valueBytesMax) return VALUE_TOO_LARGE;
    texts[i] = text;
    REQUEST.push(byteCount, byteCount + text.length);
    byteCount += text.length;
  }
  allocate(byteCount);
  REQUEST.bytes = byteCount > REQUEST_BYTES.length ? new Uint8Array(byteCount) : REQUEST_BYTES;
  writeLatin1(texts[0]!, REQUEST.bytes, 0);
  const entry = client.host.commands.at(REQUEST);
  if (caller.login.principal !== ANYBODY || entry === null || readsBytes(entry))
    for (let i = 1; i < texts.length; i++) writeLatin1(texts[i]!, REQUEST.bytes, REQUEST.starts[i]!);
  const form = entry === null ? null : formOf(entry);
  if (form === null) return null;
  return hasArity(REQUEST, form.arity) ? entry : "ERR Wrong number of args calling Redis command from script";
}

/** Commands on collections take strings. Only a few look at the request first. */
function readsBytes({ collection, findKeys, needsScript }: CommandEntry): boolean {
  return collection === undefined || findKeys !== undefined || needsScript !== undefined;
}

/** The command itself, or the subcommand that the request names. Null if that is unknown. */
function formOf(entry: CommandEntry): CommandInfo | null {
  const isCallable = entry.isOnKeys || DESCRIBING_COMMANDS.has(entry.name) || entry.name === "pubsub";
  const isContainer = entry.subcommands.length > 0 && REQUEST.count > 1 && isCallable;
  return isContainer ? chosenSubcommand(entry.subcommands, REQUEST) : entry;
}

function problemWith(program: ScriptProgram, entry: CommandEntry): string | null {
  const { login } = program.caller;
  const { bucketName, host } = program.client;
  const verdict = login.principal === ANYBODY ? "allowed" : judge(login.principal, bucketName, entry, REQUEST);
  if (verdict !== "allowed") {
    if (program.stateOf(newRefusals).count++ === 0) login.refused(entry.name, bucketName, verdict);
    return `ERR ACL failure in script: ${denial(login.principal.name, verdict, entry.name)}`;
  }
  if (program.isReadOnly && (entry.isWrite || entry.name.endsWith("publish"))) {
    return "ERR Write commands are not allowed from read-only scripts.";
  }
  if (host.maxMemoryBytes !== 0 && addsData(entry)) return OUT_OF_MEMORY;
  if (REQUEST.count > ARGUMENTS_AT_ONCE && !takesManyKeys(entry) && entry.takesList !== true)
    return manyArguments(entry.name, REQUEST.count, ARGUMENTS_AT_ONCE);
  const { keyBytesMax } = host.settings;
  const isShort = REQUEST.ends[REQUEST.count - 1]! <= keyBytesMax;
  const byteCount = isShort || entry.keys[0] === 0 ? 0 : longKey(entry, REQUEST, keyBytesMax);
  return byteCount === 0 ? null : keyTooLarge(byteCount, keyBytesMax);
}

/** Adding 0 turns -0 into 0, which commands take as an integer. */
function argumentText(value: number): string {
  return Number.isNaN(value) ? numberText(value) : doubleText(value + 0);
}
