/** FUNCTION and its subcommands. FCALL is in resp.ts, with EVAL. Main thread only. */
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { globMatches } from "../../../core/text/glob.ts";
import { runCatching, type Waiting } from "../../../core/waiting.ts";
import { encodeLibraries, librariesIn } from "../../../record/rdb/value-format.ts";
import { Right } from "../../../record/system/access-format.ts";
import { LIBRARIES_BYTES_MAX } from "../../../record/system/library-format.ts";
import type { Audit } from "../../../server/access/act-details.ts";
import { errorText, replyOutcome } from "../../../server/admin/login-actor.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import type { Need } from "../../../server/command-api/command-info.ts";
import { ANY_RIGHT, AUDITED, CLUSTER, LOGIN } from "../../../server/command-api/command-rights.ts";
import { type CommandEntry, containerCommand, subcommand } from "../../../server/command-api/command-table.ts";
import { type ReplyValue, replyLater, replyWhenDone, setOf, status } from "../../../server/command-api/replies.ts";
import { stringAt } from "../../../server/command-api/run-as-script.ts";
import { ACT_INSIDE, denial, echo, unknownForm } from "../../../server/command-api/texts.ts";
import { hasFlushOption } from "../../../server/commands/admin/buckets.ts";
import { changing } from "../../../server/commands/admin/config.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { bytesOf, sha1Of } from "./conversions.ts";
import type { Keeping } from "./functions.ts";
import { type Library, libraryName, refusal } from "./library.ts";
import type { SlowJob } from "./scheduler.ts";
import type { Scripts } from "./scripts.ts";

export const NOT_BUSY = "NOTBUSY No scripts in execution right now.";
const TO_ALL = "request_policy:all_shards response_policy:all_succeeded";
const REPLACING: Keeping = (present, added) => present.filter(({ name }) => !added.includes(name));
const POLICIES = new Map<string, Keeping>([
  ["append", (present) => present],
  ["replace", REPLACING],
  ["flush", () => []],
]);

const LONG_LISTINGS = "ERR the listings of this transaction exceed outputBytesMax";
/** The size of the libraries that the running transaction of a client has listed. */
const listedBytes = new WeakMap<ConnectedClient, number>();

/** Code may hold secrets, so the audit log gets its name and its hash. */
const LOAD_AUDIT: Audit = {
  hidesTarget: true,
  right: Right.cluster,
  details(request) {
    const source = stringAt(request, request.count - 1);
    const library = caught(() => libraryName(source));
    return library instanceof EnvelopeError ? null : { library, sha1: sha1Of(source) };
  },
};

// biome-ignore format: a table
export const FUNCTION_COMMAND: CommandEntry = containerCommand("function", "The libraries of functions",
  { rights: LOGIN, flags: "", docs: "scripting 7.0.0",
    help: { flags: "loading stale @scripting", docs: "scripting 7.0.0 O(1)" } }, [
  subcommand("load [REPLACE] <code>", -3, "Store a library for the whole cluster.", load,
    { rights: loadRights, audit: LOAD_AUDIT, flags: "denyoom noscript write @scripting", docs: "scripting 7.0.0 O(1)",
      tips: TO_ALL }),
  subcommand("delete <library>", 3, "Delete a library.", remove,
    { rights: CLUSTER, audit: AUDITED, flags: "noscript write @scripting", docs: "scripting 7.0.0 O(1)", tips: TO_ALL,
      loss: { of: ["library", 2], effect: "All its functions are removed." } }),
  subcommand("flush [ASYNC|SYNC]", -2, "Delete all libraries.", flush,
    { rights: CLUSTER, audit: AUDITED, flags: "noscript write @scripting", docs: "scripting 7.0.0 O(N)", tips: TO_ALL,
      loss: { effect: "All libraries are removed." } }),
  subcommand("restore <payload> [APPEND|REPLACE|FLUSH]", -3, "Store the libraries of a DUMP.", restore,
    { rights: CLUSTER, audit: { hidesTarget: true }, flags: "denyoom noscript write @scripting",
      loss: { effect: "Libraries are replaced.", when: (request) => request.count > 3 && request.word(3) !== "append" },
      docs: "scripting 7.0.0 O(N)", tips: TO_ALL }),
  subcommand("dump", 2, "All libraries, as a payload for RESTORE.", dump,
    { rights: ANY_RIGHT, flags: "noscript @scripting", docs: "scripting 7.0.0 O(N)" }),
  subcommand("list [LIBRARYNAME pattern] [WITHCODE]", -2, "The libraries and their functions.", list,
    { flags: "noscript @scripting", docs: "scripting 7.0.0 O(N)", tips: "nondeterministic_output_order" }),
  subcommand("stats", 2, "A slow function of this node, and the numbers of libraries and functions.", stats,
    { flags: "allow_busy noscript @scripting", docs: "scripting 7.0.0 O(1)",
      tips: "nondeterministic_output request_policy:all_shards response_policy:special" }),
  subcommand("kill", 2, "End the slow functions that are running.", kill,
    { flags: "allow_busy noscript @scripting", docs: "scripting 7.0.0 O(1)",
      tips: "request_policy:all_shards response_policy:one_succeeded" }),
]);

/** A port that has these commands has the module's `Scripts`. */
export function scriptsOf(client: ConnectedClient): Scripts {
  return client.port.scripts as Scripts;
}

/** The user whose scripts a command concerns; null: all users. */
export function concernedUser({ login: { principal } }: ConnectedClient): string | null {
  return principal.mayEverywhere(Right.cluster) ? null : principal.name;
}

/** A client of Redis Cluster sends a change to every master, so on its port a repeated change succeeds. */
function change(client: ConnectedClient, sources: readonly string[], keeping: Keeping, shape?: () => ReplyValue): void {
  // The calls of a transaction would still run the old code.
  if (client.transactions.isGathering) return client.replyError(`${ACT_INSIDE}: change libraries outside of MULTI`);
  const isOther = ({ source }: Library): boolean => !client.isClusterClient || !sources.includes(source);
  const keepingOthers: Keeping = (present, added) => keeping(present.filter(isOther), added);
  replyOutcome(client, scriptsOf(client).functions.change(client, sources, keepingOthers), shape);
}

/** In a transaction it follows the commit, as FLUSH does. EXEC keeps all its replies, so their size needs a limit. */
function report(client: ConnectedClient, shape: (libraries: readonly Library[]) => ReplyValue): void {
  const fetching = scriptsOf(client).functions.fetch(client);
  if (!client.transactions.isGathering) return replyOutcome(client, fetching, shape);
  const answer = replyLater(client);
  listedBytes.set(client, 0);
  client.transactions.afterExec((next) =>
    runCatching(fetching, (libraries) => {
      const before = listedBytes.get(client)!;
      if (libraries instanceof EnvelopeError) answer(errorText(libraries), null);
      else if (before > client.limits.outputBytesMax) answer(LONG_LISTINGS, null);
      else {
        listedBytes.set(
          client,
          libraries.flatMap(textsOf).reduce((sum, { length }) => sum + length, before),
        );
        answer(null, shape(libraries));
      }
      next();
    }),
  );
}

function textsOf({ source, functions }: Library): string[] {
  return [source, ...functions.flatMap(({ name, description }) => [name, description ?? ""])];
}

/** Workers of queues send their library at every start. `load` refuses them any text that would change something. */
function loadRights(request: RequestArguments): Need {
  return request.count === 4 && request.word(2) === "replace" ? ANY_RIGHT : CLUSTER;
}

/** FUNCTION LOAD REPLACE without the right `cluster`. It never writes, so it cannot undo a concurrent change. */
function* loadAgain(client: ConnectedClient, source: string): Waiting<string> {
  const { login, bucketName, transactions } = client;
  const { name } = login.principal;
  if (!transactions.isGathering && (yield* scriptsOf(client).functions.confirm(client, source)))
    return libraryName(source);
  login.refused("function|load", bucketName, "command");
  throw new EnvelopeError("FORBIDDEN", denial(name, "command", "function|load"));
}

function load(client: ConnectedClient, request: RequestArguments): void {
  for (let i = 2; i < request.count - 1; i++)
    if (request.word(i) !== "replace") return client.replyError(`ERR Unknown option given: ${echo(request, i)}`);
  const source = stringAt(request, request.count - 1);
  if (!client.login.principal.mayEverywhere(Right.cluster))
    return replyOutcome(client, loadAgain(client, source), (name) => name);
  const adding: Keeping = (present, [added]) => {
    if (present.some(({ name }) => name === added)) throw refusal(`Library '${added}' already exists`);
    return present;
  };
  change(client, [source], request.count > 3 ? REPLACING : adding, () => libraryName(source));
}

function remove(client: ConnectedClient, request: RequestArguments): void {
  const removed = stringAt(request, 2);
  change(client, [], (present) => {
    if (!client.isClusterClient && !present.some(({ name }) => name === removed)) throw refusal("Library not found");
    return REPLACING(present, [removed]);
  });
}

const flushAll = changing((client) => scriptsOf(client).functions.change(client, [], () => []));

function flush(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 3) client.replyError(unknownForm(request, "FUNCTION"));
  else if (hasFlushOption(request, 2)) flushAll(client, request);
  else client.replyError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
}

function restore(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 4) return client.replyError(unknownForm(request, "FUNCTION"));
  const keeping = POLICIES.get(request.count === 4 ? request.word(3) : "append");
  if (keeping === undefined)
    return client.replyError("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  const sources = caught(() => librariesIn(request.view(2), LIBRARIES_BYTES_MAX));
  if (sources instanceof EnvelopeError) client.replyError(`ERR ${sources.message}`);
  else change(client, sources, keeping);
}

function dump(client: ConnectedClient): void {
  report(client, (libraries) => encodeLibraries(libraries.map(({ source }) => source)));
}

function list(client: ConnectedClient, request: RequestArguments): void {
  const options = new Set(["withcode", "libraryname"]);
  let pattern = "*";
  for (let i = 2; i < request.count; i++) {
    const word = request.word(i);
    if (!options.delete(word)) return client.replyError(`ERR Unknown argument ${echo(request, i)}`);
    if (word !== "libraryname") continue;
    if (++i === request.count) return client.replyError("ERR library name argument was not given");
    pattern = stringAt(request, i).toLowerCase();
  }
  // A user without any right may list, as before there were functions, but sees nothing.
  const { hasRights } = client.login.principal;
  const isListed = ({ name }: Library): boolean =>
    hasRights && globMatches(bytesOf(pattern), bytesOf(name.toLowerCase()));
  report(client, (libraries) => libraries.filter(isListed).map((one) => described(one, !options.has("withcode"))));
}

function described({ name, functions, source }: Library, hasCode: boolean): ReplyValue {
  return {
    library_name: name,
    engine: "LUA",
    functions: functions.map(({ name, description, flags }) => ({
      name,
      description: description === null ? null : bytesOf(description),
      flags: setOf(flags.map(status)),
    })),
    library_code: hasCode ? bytesOf(source) : undefined,
  };
}

function stats(client: ConnectedClient): void {
  const [job] = scriptsOf(client).slowJobs(concernedUser(client), true);
  const running = job === undefined ? null : runningOf(job, client.port.clock.monotonicMs());
  report(client, (libraries) => {
    const functions_count = libraries.reduce((sum, { functions }) => sum + functions.length, 0);
    return { running_script: running, engines: { LUA: { libraries_count: libraries.length, functions_count } } };
  });
}

function runningOf(
  { invocation: { sha: name, isReadOnly, keys, args }, startedMs }: SlowJob,
  nowMs: number,
): ReplyValue {
  const words = [isReadOnly ? "fcall_ro" : "fcall", name, String(keys.length), ...keys, ...args];
  return { name, command: words.map((word) => bytesOf(word)), duration_ms: Math.round(nowMs - startedMs) };
}

function kill(client: ConnectedClient): void {
  const done = replyWhenDone(client);
  scriptsOf(client).kill(concernedUser(client), (count) => done(count === 0 ? NOT_BUSY : null), "function.kill");
}
