/**
 * EVAL and its relatives, and SCRIPT. There are no functions, but clients flush them before they begin, so that
 * succeeds.
 */
import { Right } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN } from "../../../server/command-api/command-rights.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import {
  command,
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
} from "../../../server/command-api/command-table.ts";
import type { Invocation } from "../../../server/command-api/scripting.ts";
import { echo, keyTooLarge, NO_SCRIPT, NOT_AN_INTEGER, unknownForm } from "../../../server/command-api/texts.ts";
import { reply, replyLater, replyWhenDone } from "../../../server/command-api/replies.ts";
import { compile, stringAt, stringsIn, submit } from "../../../server/command-api/run-as-script.ts";
import { hasFlushOption } from "../../../server/commands/admin/buckets.ts";

const NOT_BUSY = "NOTBUSY No scripts in execution right now.";
const FIRST_KEY = 3;
const SHA_BYTES = 40;
const refuse: CommandHandler = (client) => client.replyError("ERR functions are not supported: use EVAL");

// biome-ignore format: a table
export const SCRIPTING_COMMANDS: readonly CommandEntry[] = [
  command("eval <script> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a Lua script atomically",
    evaluating("eval"),
    { rights: { kind: "script" }, flags: "noscript stale skip_monitor no_mandatory_keys movablekeys @scripting",
      isScript: true, timedAs: "write", docs: "scripting 2.6.0", keySpecs: "RW access update" }),
  command("eval_ro <script> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a Lua script that only reads",
    evaluating("eval_ro"),
    { rights: { kind: "script" },
      flags: "readonly noscript stale skip_monitor no_mandatory_keys movablekeys @scripting", isScript: true,
      timedAs: "read", docs: "scripting 7.0.0", keySpecs: "RO access" }),
  command("evalsha <sha1> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a loaded script atomically",
    evaluating("evalsha"),
    { rights: { kind: "script" }, flags: "noscript stale skip_monitor no_mandatory_keys movablekeys @scripting",
      isScript: true, timedAs: "write", docs: "scripting 2.6.0", keySpecs: "RW access update" }),
  command("evalsha_ro <sha1> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a loaded script that only reads",
    evaluating("evalsha_ro"),
    { rights: { kind: "script" },
      flags: "readonly noscript stale skip_monitor no_mandatory_keys movablekeys @scripting", isScript: true,
      timedAs: "read", docs: "scripting 7.0.0", keySpecs: "RO access" }),
  containerCommand("script", "The scripts that the nodes know",
    { rights: LOGIN, flags: "", docs: "scripting 2.6.0",
      help: { flags: "loading stale @scripting", docs: "scripting 5.0.0 O(1)" } }, [
    subcommand("flush [ASYNC|SYNC]", -2, "Forget all scripts.", flushScripts,
      { flags: "noscript @scripting", docs: "scripting 2.6.0 O(N)",
        tips: "request_policy:all_nodes response_policy:all_succeeded" }),
    subcommand("exists <sha1> [<sha1> ...]", -3, "1 for each script that is known, else 0.", exists,
      { flags: "noscript @scripting", docs: "scripting 2.6.0 O(N)",
        tips: "request_policy:all_shards response_policy:agg_logical_and" }),
    subcommand("kill", 2, "End the slow scripts that are running.", kill,
      { flags: "allow_busy noscript @scripting", docs: "scripting 2.6.0 O(1)",
        tips: "request_policy:all_shards response_policy:one_succeeded" }),
    subcommand("load <script>", 3, "Make a script known to all nodes.", load,
      { flags: "noscript stale @scripting", docs: "scripting 2.6.0 O(N)",
        tips: "request_policy:all_nodes response_policy:all_succeeded" }),
  ]),
  containerCommand("function", "No libraries of functions, and none can be loaded",
    { rights: LOGIN, flags: "", docs: "scripting 7.0.0",
      help: { flags: "loading stale @scripting", docs: "scripting 7.0.0 O(1)" } }, [
    subcommand("flush [ASYNC|SYNC]", -2, "Accepted: there are none.", flushFunctions,
      { flags: "noscript write @scripting", docs: "scripting 7.0.0 O(N)",
        tips: "request_policy:all_shards response_policy:all_succeeded" }),
    subcommand("list [LIBRARYNAME pattern] [WITHCODE]", -2, "None.", listFunctions,
      { flags: "noscript @scripting", docs: "scripting 7.0.0 O(N)", tips: "nondeterministic_output_order" }),
    subcommand("kill", 2, "Nothing runs.", (client) => client.replyError(NOT_BUSY),
      { flags: "allow_busy noscript @scripting", docs: "scripting 7.0.0 O(1)",
        tips: "request_policy:all_shards response_policy:one_succeeded" }),
    subcommand("load [REPLACE] <code>", -3, "Refused.", refuse,
      { flags: "denyoom noscript write @scripting", docs: "scripting 7.0.0 O(1)",
        tips: "request_policy:all_shards response_policy:all_succeeded" }),
    subcommand("restore <dump>", -3, "Refused.", refuse,
      { flags: "denyoom noscript write @scripting", docs: "scripting 7.0.0 O(N)",
        tips: "request_policy:all_shards response_policy:all_succeeded" }),
  ]),
];

function evaluating(name: string): CommandHandler {
  const [isBySha, isReadOnly] = [name.includes("sha"), name.endsWith("_ro")];
  return (client, request) => {
    const invocation = invocationIn(client, request, isBySha, isReadOnly);
    if (typeof invocation === "string") client.replyError(invocation);
    else submit(client, invocation, request);
  };
}

function invocationIn(
  client: ConnectedClient,
  request: RequestArguments,
  isBySha: boolean,
  isReadOnly: boolean,
): Invocation | string {
  if (isBySha && request.byteCount(1) !== SHA_BYTES) return NO_SCRIPT;
  const keyCount = request.integer(2);
  if (keyCount === null) return NOT_AN_INTEGER;
  const firstArgument = FIRST_KEY + Number(keyCount);
  if (firstArgument > request.count) return "ERR Number of keys can't be greater than number of args";
  if (firstArgument < FIRST_KEY) return "ERR Number of keys can't be negative";
  const keys = stringsIn(request, FIRST_KEY, firstArgument);
  const { settings, scripts } = client.port;
  const long = keys.find((key) => key.length > settings.keyBytesMax);
  if (long !== undefined) return keyTooLarge(long.length, settings.keyBytesMax);
  const sha = isBySha ? stringAt(request, 1).toLowerCase() : "";
  const script = isBySha ? scripts.cache.find(sha) : compile(client, stringAt(request, 1));
  if (typeof script === "string") return script;
  const args = stringsIn(request, firstArgument, request.count);
  const { bucketName: bucket, session } = client;
  return { kind: "script", sha: script?.sha ?? sha, script, bucket, keys, args, isReadOnly, version: session.version };
}

function load(client: ConnectedClient, request: RequestArguments): void {
  const script = compile(client, stringAt(request, 2));
  if (typeof script === "string") return client.replyError(script);
  const answer = replyLater(client);
  client.port.scripts.cache.share(script, client.login.principal.name, () => answer(null, script.sha));
}

function exists(client: ConnectedClient, request: RequestArguments): void {
  const answer = replyLater(client);
  const shas = stringsIn(request, 2, request.count).map((sha) => (sha.length === SHA_BYTES ? sha.toLowerCase() : ""));
  client.port.scripts.cache.exist(shas, (found) => answer(null, found.map(Number)));
}

function flushScripts(client: ConnectedClient, request: RequestArguments): void {
  if (!hasFlushOption(request, 2)) return client.replyError("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  const done = replyWhenDone(client);
  client.port.scripts.cache.flush(concernedUser(client), () => done(null));
}

/** The user whose scripts a command concerns; null: all users. */
function concernedUser({ login: { principal } }: ConnectedClient): string | null {
  return principal.mayEverywhere(Right.cluster) ? null : principal.name;
}

function kill(client: ConnectedClient): void {
  const done = replyWhenDone(client);
  client.port.scripts.kill(concernedUser(client), (count) => done(count === 0 ? NOT_BUSY : null));
}

function flushFunctions(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 3) client.replyError(unknownForm(request, "FUNCTION"));
  else if (hasFlushOption(request, 2)) client.replyOk();
  else client.replyError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
}

function listFunctions(client: ConnectedClient, request: RequestArguments): void {
  const options = new Set(["withcode", "libraryname"]);
  for (let i = 2; i < request.count; i++) {
    const word = request.word(i);
    if (!options.delete(word)) return client.replyError(`ERR Unknown argument ${echo(request, i)}`);
    if (word === "libraryname" && ++i === request.count)
      return client.replyError("ERR library name argument was not given");
  }
  reply(client, []);
}
