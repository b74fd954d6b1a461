/** EVAL and its relatives, FCALL, and SCRIPT. */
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
import { keyTooLarge, NO_SCRIPT, NOT_AN_INTEGER } from "../../../server/command-api/texts.ts";
import { replyLater, replyWhenDone } from "../../../server/command-api/replies.ts";
import { compile, stringAt, stringsIn, submit } from "../../../server/command-api/run-as-script.ts";
import { hasFlushOption } from "../../../server/commands/admin/buckets.ts";
import { concernedUser, FUNCTION_COMMAND, NOT_BUSY, scriptsOf } from "./function-commands.ts";

const FIRST_KEY = 3;
const SHA_BYTES = 40;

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
  command("fcall <function> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a function of a library atomically",
    evaluating("fcall"),
    { rights: { kind: "script" }, flags: "noscript stale skip_monitor no_mandatory_keys movablekeys @scripting",
      isScript: true, timedAs: "write", docs: "scripting 7.0.0", keySpecs: "RW access update" }),
  command("fcall_ro <function> <key-count> [<key> ...] [<argument> ...]", -3, "Runs a function that only reads",
    evaluating("fcall_ro"),
    { rights: { kind: "script" },
      flags: "readonly noscript stale skip_monitor no_mandatory_keys movablekeys @scripting", isScript: true,
      timedAs: "read", docs: "scripting 7.0.0", keySpecs: "RO access" }),
  FUNCTION_COMMAND,
];

function evaluating(name: string): CommandHandler {
  const form = { isBySha: name.includes("sha"), isCall: name.startsWith("fcall"), isReadOnly: name.endsWith("_ro") };
  return (client, request) => {
    const invocation = invocationIn(client, request, form);
    if (typeof invocation === "string") client.replyError(invocation);
    else submit(client, invocation, request);
  };
}

function invocationIn(
  client: ConnectedClient,
  request: RequestArguments,
  { isBySha, isCall, isReadOnly }: Readonly<Record<"isBySha" | "isCall" | "isReadOnly", boolean>>,
): Invocation | string {
  if (isBySha && request.byteCount(1) !== SHA_BYTES) return NO_SCRIPT;
  const keyCount = request.integer(2);
  if (keyCount === null) return isCall ? "ERR Bad number of keys provided" : NOT_AN_INTEGER;
  const firstArgument = FIRST_KEY + Number(keyCount);
  if (firstArgument > request.count) return "ERR Number of keys can't be greater than number of args";
  if (firstArgument < FIRST_KEY) return "ERR Number of keys can't be negative";
  const keys = stringsIn(request, FIRST_KEY, firstArgument);
  const { settings, scripts } = client.port;
  const long = keys.find((key) => key.length > settings.keyBytesMax);
  if (long !== undefined) return keyTooLarge(long.length, settings.keyBytesMax);
  const given = stringAt(request, 1);
  const named = isBySha ? given.toLowerCase() : given;
  const { functions } = scriptsOf(client);
  const script = isCall
    ? functions.forCall(client, named)
    : isBySha
      ? scripts.cache.find(named)
      : compile(client, given);
  if (typeof script === "string") return script;
  const args = stringsIn(request, firstArgument, request.count);
  const { bucketName: bucket, session } = client;
  const sha = isCall ? named : (script?.sha ?? named);
  return { kind: "script", sha, isCall, script, bucket, keys, args, isReadOnly, version: session.version };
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

function kill(client: ConnectedClient): void {
  const done = replyWhenDone(client);
  client.port.scripts.kill(concernedUser(client), (count) => done(count === 0 ? NOT_BUSY : null));
}
