/** The tables `redis` and `os` of a script. */
import { LuaError } from "../lua/errors.ts";
import { NO_VALUES, type Results, type Task } from "../lua/functions.ts";
import { type Args, type Library, PIECE_BYTES } from "../lua/library/arguments.ts";
import { spend } from "../lua/meter.ts";
import { toNumber, toText } from "../lua/numbers.ts";
import type { Value } from "../lua/values.ts";
import { REDIS_VERSION } from "../../../server/commands/connection/connection.ts";
import { bytesOf, errorTable, statusTable } from "./conversions.ts";
import { callCommand, mayCall } from "./redis-call.ts";
import type { ScriptProgram } from "./script-client.ts";

const LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 };
const REPLICATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 };
const LOGGED_BYTES_MAX = 1024;

export const REDIS: Library = {
  ...LEVELS,
  ...REPLICATION,
  REDIS_VERSION,
  REDIS_VERSION_NUM: REDIS_VERSION.split(".").reduce((number, part) => number * 256 + Number(part), 0),
  call: (args, program) => callCommand(program as ScriptProgram, args, true),
  pcall: (args, program) => callCommand(program as ScriptProgram, args, false),
  acl_check_cmd: (args, program) => mayCall(program as ScriptProgram, args),
  log: (args, program) => log(program as ScriptProgram, args),
  status_reply: (args) => replyOf(args, statusTable),
  error_reply: (args) =>
    replyOf(args, (text) => errorTable((text.includes(" ") ? "" : "ERR ") + text.replace(/^-/, ""))),
  sha1hex,
  setresp(args, program) {
    if (args.length !== 1) fail("redis.setresp() requires one argument.");
    const version = toNumber(args[0]);
    if (version !== 2 && version !== 3) fail("RESP version must be 2 or 3.");
    (program as ScriptProgram).client.version = version;
    return NO_VALUES;
  },
  // The effects of a script are always replicated, and there is no debugger.
  replicate_commands: () => true,
  set_repl(args) {
    if (args.length !== 1) fail("redis.set_repl() requires two arguments.");
    if (Object.values(REPLICATION).includes(toNumber(args[0]) ?? 0)) return NO_VALUES;
    return fail("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  },
  breakpoint: () => false,
  debug: () => NO_VALUES,
};

/** The table `os`. Only differences of its clock have a meaning. */
export const OS: Library = {
  clock: (_, program) => (program as ScriptProgram).client.host.clock.monotonicMs() / 1000,
};

function fail(problem: string): never {
  throw new LuaError(errorTable(`ERR ${problem}`));
}

function replyOf([text, ...more]: Args, make: (text: string) => Value): Value {
  return typeof text === "string" && more.length === 0
    ? make(text)
    : errorTable("ERR wrong number or type of arguments");
}

function* sha1hex(args: Args): Task {
  if (args.length !== 1) fail("wrong number of arguments");
  const text = toText(args[0]) ?? "";
  const hash = new Bun.SHA1();
  for (let at = 0; at < text.length; at += PIECE_BYTES) {
    hash.update(bytesOf(text.slice(at, at + PIECE_BYTES)));
    if (spend(1000)) yield;
  }
  return hash.digest("hex");
}

function log(program: ScriptProgram, [first, ...parts]: Args): Results {
  if (parts.length === 0) fail("redis.log() requires two arguments or more.");
  const level = toNumber(first) ?? fail("First argument must be a number (log level).");
  if (level < LEVELS.LOG_DEBUG || level > LEVELS.LOG_WARNING) fail("Invalid debug level.");
  const texts = parts.slice(0, LOGGED_BYTES_MAX).flatMap((part) => toText(part)?.slice(0, LOGGED_BYTES_MAX) ?? []);
  spend(100 * texts.length);
  if (level >= LEVELS.LOG_NOTICE) program.log(texts.join(" ").slice(0, LOGGED_BYTES_MAX));
  return NO_VALUES;
}
