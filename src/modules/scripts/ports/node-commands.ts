/**
 * The commands without keys that a script may call. Their usual handlers need a connection, or would act before the
 * commit.
 */
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { globMatches, globPrefix } from "../../../core/text/glob.ts";
import { Random } from "../../../core/random.ts";
import type { Waiting } from "../../../core/waiting.ts";
import { Halt } from "../lua/errors.ts";
import type { Program, Task } from "../lua/functions.ts";
import { allocate, spend } from "../lua/meter.ts";
import { LuaTable } from "../lua/table.ts";
import type { Value } from "../lua/values.ts";
import { typeName } from "../../../record/version.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { certainReplicas, localCopies, waitProblem } from "../../../server/commands/admin/server.ts";
import { lengthProblem } from "../../../server/commands/connection/pubsub.ts";
import { scanCursor, scanOptions, scanPage } from "../../../server/commands/keys/scan.ts";
import { NOT_AN_INTEGER, noPermission, wrongArity, NO_SUCH_DATABASE } from "../../../server/command-api/texts.ts";
import { bytesOf, errorTable, luaString, statusTable } from "./conversions.ts";
import { completed } from "./pattern-sort.ts";
import type { ScriptProgram } from "./script-client.ts";
import { refusalIn } from "../../../server/command-api/quorum-refusals.ts";
import { numberedBucket } from "../../../server/access/bucket-name.ts";
import { timeTexts } from "../../../server/port/micro-clock.ts";
import { report } from "./reports.ts";
import { DOCUMENT_TYPE, isDocument } from "../../../server/scan/documents.ts";

/** The request is valid until the first yield. */
type Command<Reply> = (program: ScriptProgram, request: RequestArguments) => Reply;

const EVERY_KEY = Uint8Array.of(0x2a);
const LISTING_STEPS = 10_000;
/** A script waits for each page of SCAN, so a page examines at least this many keys. */
const PAGE_KEYS_MIN = 1000;

export const NODE_COMMANDS = new Map<string, Command<Value>>([
  ["ping", ping],
  ["echo", (_, request) => luaString(request.view(1))],
  ["time", time],
  ["select", select],
  ["wait", wait],
  ["waitaof", wait],
  ["publish", (program, request) => publish(program, request, false)],
  ["spublish", (program, request) => publish(program, request, true)],
]);

export const WAITING_COMMANDS = new Map<string, Command<Task<Value>>>([
  ["keys", (program, request) => matching(program, request.copy(1))],
  ["scan", scan],
  ["dbsize", countKeys],
  ["randomkey", randomKey],
  ["info", ownReport],
  ["pubsub", ownReport],
]);

function ping(_: ScriptProgram, request: RequestArguments): Value {
  if (request.count > 2) return errorTable(wrongArity("ping"));
  return request.count === 1 ? statusTable("PONG") : luaString(request.view(1));
}

function time({ client }: ScriptProgram): Value {
  client.timeMicros ??= client.view.nextTime();
  return new LuaTable(timeTexts(client.timeMicros));
}

/** WAIT and WAITAOF do not wait in a script. */
function wait({ client }: ScriptProgram, request: RequestArguments): Value {
  const problem = waitProblem(request);
  if (problem !== null) return errorTable(problem);
  const { coordinator } = client.host;
  const count = certainReplicas(coordinator);
  return request.count === 3
    ? count
    : new LuaTable([localCopies(coordinator.buckets.ref(client.bucketName), count), count]);
}

function select({ client, caller }: ScriptProgram, request: RequestArguments): Value {
  if (request.integer(1) === null) return errorTable(NOT_AN_INTEGER);
  if (!NUMBERED_BUCKETS.includes(request.text(1))) return errorTable(NO_SUCH_DATABASE);
  const { name, settings } = numberedBucket(client.host.coordinator, request.text(1));
  if (!caller.login.principal.sees(name))
    return errorTable(noPermission(caller.login.principal.name, "command", "select"));
  const refusal = refusalIn({ settings }, "scripts");
  if (refusal !== null) return errorTable(refusal);
  client.view.hasSelected ||= name !== client.bucketName;
  client.bucketName = name;
  return statusTable("OK");
}

/** Subscribers and cursors are those of the client's node, and a listing would hold up the leader's queue. */
function requireOwnNode({ caller }: ScriptProgram): void {
  if (caller.forwarded !== undefined) throw new Halt("it must run on the node of its client");
}

function ownReport(program: ScriptProgram, request: RequestArguments): Task<Value> {
  requireOwnNode(program);
  return report(program, request);
}

function publish(program: ScriptProgram, request: RequestArguments, isSharded: boolean): Value {
  requireOwnNode(program);
  const { host, bucketName: bucket } = program.client;
  const message = { bucket, channel: request.copy(1), payload: request.copy(2), isSharded };
  const problem = lengthProblem("channel", [message.channel]);
  if (problem !== null) return errorTable(problem);
  program.afterCommit(message.channel.length + message.payload.length, () => host.messaging.channels.publish(message));
  return host.messaging.channels.receivers(message).length;
}

/** The keys with the pattern's prefix. Null only if it `isOptional` and they are too many. */
function* listed(program: ScriptProgram, pattern: Uint8Array, isOptional: boolean): Task<ReadonlySet<string> | null> {
  requireOwnNode(program);
  const { view, bucketName } = program.client;
  const prefix = byteString(globPrefix(pattern));
  const known = view.listings.of(bucketName, prefix);
  if (known === null) yield program.waitFor(view.listings.fetch(bucketName, prefix, isOptional));
  return known ?? view.listings.of(bucketName, prefix);
}

function* matching(program: ScriptProgram, pattern: Uint8Array): Task<LuaTable> {
  return yield* matchesAmong((yield* listed(program, pattern, false))!, pattern);
}

function* matchesAmong(candidates: ReadonlySet<string>, pattern: Uint8Array): Task<LuaTable> {
  spend(LISTING_STEPS);
  const keys: string[] = [];
  for (const key of candidates) {
    if (globMatches(pattern, bytesOf(key))) keys.push(key);
    if (spend(key.length + pattern.length)) yield;
  }
  return new LuaTable(keys);
}

/** COUNT is only a hint, so the first page has all keys, unless they are more than a script may list. */
function* scan(program: ScriptProgram, request: RequestArguments): Task<Value> {
  requireOwnNode(program);
  const cursor = scanCursor(request);
  if (cursor === null) return errorTable("ERR invalid cursor");
  const options = scanOptions(request);
  if (typeof options === "string") return errorTable(options);
  const { host, view, bucketName } = program.client;
  const pattern = options.pattern ?? EVERY_KEY;
  const bucket = host.coordinator.buckets.ref(bucketName);
  const all = host.cursors.isWithin(bucket, cursor) ? null : yield* listed(program, pattern, true);
  if (all !== null) return new LuaTable(["0", yield* ofType(program, yield* matchesAmong(all, pattern), options.type)]);
  const query = { ...options, count: Math.max(options.count, PAGE_KEYS_MIN), bucket, cursor };
  let page = { error: null as string | null, next: 0, keys: [] as Uint8Array[] };
  function* fetchPage(): Waiting {
    yield (resume) =>
      scanPage(host, null, query, (error, next, keys) => {
        page = { error, next, keys: keys.map((key) => key.slice()) };
        resume();
      });
  }
  yield program.waitFor(fetchPage());
  if (page.error !== null) return errorTable(page.error);
  allocate(page.keys.reduce((sum, { length }) => sum + length, 0));
  const matches = yield* matchesAmong(view.listings.page(bucketName, page.keys, page.next === 0), pattern);
  return new LuaTable([String(page.next), yield* ofType(program, matches, options.type)]);
}

/** A listing has no types, so the keys are read. */
function* ofType(program: ScriptProgram, keys: LuaTable, type: string | null): Task<LuaTable> {
  if (type === null) return keys;
  const { view, bucketName } = program.client;
  const names = keys.array as string[];
  for (const name of names) view.has(bucketName, bytesOf(name));
  const chosen: string[] = [];
  for (const name of names) {
    const result = yield* completed(program, {
      kind: "read",
      key: bytesOf(name),
      metadataOnly: type !== DOCUMENT_TYPE,
    });
    if (result.kind !== "version") continue;
    if (type === DOCUMENT_TYPE ? isDocument(result.value) : typeName(result.type) === type) chosen.push(name);
  }
  return new LuaTable(chosen);
}

function* countKeys(program: ScriptProgram): Task<Value> {
  return (yield* matching(program, EVERY_KEY)).length;
}

const newRandom = ({ seed }: Program): Random => new Random(seed);

function* randomKey(program: ScriptProgram): Task<Value> {
  const { array } = yield* matching(program, EVERY_KEY);
  return array.length > 0 && array[program.stateOf(newRandom).below(array.length)];
}
