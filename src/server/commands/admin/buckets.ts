/** Commands on buckets: choose, list, create, drop, empty; and maintenance of the node. */
import { isQuorum, supports } from "../../../core/bucket-kinds.ts";
import {
  BUCKET_SETTINGS,
  type BucketSetting,
  CHANGEABLE_SETTINGS,
  type GivenSettings,
  infoName,
  isLimit,
  showSettings,
  whyFixed,
} from "../../../core/bucket-settings.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { awaitedAll, catching, runCatching, type Waiting } from "../../../core/waiting.ts";
import type { KeyUseReport } from "../../../core/reports/key-use-report.ts";
import { visibleJson } from "../../../core/text/visible-text.ts";
import type { Actor } from "../../admin/actor.ts";
import {
  alterBucket,
  type CountedBucket,
  createBucket,
  dropBucket,
  emptyBucket,
  hotKeys,
  listBuckets,
  measureBucket,
  noSuchBucket,
  shownLayout,
  shownShard,
} from "../../admin/buckets.ts";
import { administer, LoginActor, replyOutcome, selectionProblem } from "../../admin/login-actor.ts";
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { type Audit, bucketDetails } from "../../access/act-details.ts";
import { bucketRights } from "../../access/operation-rights.ts";
import { ADMIN_RIGHTS, AUDITED, CLUSTER, LOGIN, meets } from "../../command-api/command-rights.ts";
import { bucketName, numberedBucket } from "../../access/bucket-name.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import {
  command,
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
  type Subcommand,
} from "../../command-api/command-table.ts";
import { INVALID_BUCKET_NAME, NOT_AN_INTEGER, SYNTAX, NO_SUCH_DATABASE } from "../../command-api/texts.ts";
import type { ReplyValue } from "../../command-api/replies.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import type { PageResult } from "../../../record/result.ts";
import { walkKeys } from "../../scan/key-walk.ts";
import { MOVE_SUBCOMMAND } from "./growth.ts";

const LIMITS = CHANGEABLE_SETTINGS.filter(isLimit);
const ALTERABLE = CHANGEABLE_SETTINGS.filter((row) => !isLimit(row));
/** Released builds answer an invalid value of these options with a syntax error, so the reply begins with it. */
const SYNTAX_ERRORS: ReadonlySet<string> = new Set(["durability", "quota", "keys", "rate"]);
/** FLUSHALL works on this many buckets at once, so that their timeouts overlap while a node is absent. */
const EMPTIED_AT_ONCE = 32;
const FAILED_NAMES_MAX = 20;
const ON_BUCKET: Audit = { namesBucket: true };

// biome-ignore format: a table
export const bucketCommands = (ofModules: readonly Subcommand[]): readonly CommandEntry[] => [
  command("select <number>", 2, "Chooses a numbered bucket, 0 to 15", select,
    { rights: LOGIN, flags: "loading stale fast @connection", exclusive: true, afterBegin: true, selectsBucket: true,
      hasNoSecrets: true, docs: "connection 1.0.0 O(1)" }),
  command("use <bucket>", 2, "Chooses a bucket by name", use,
    { rights: { kind: "seen", at: 1 }, flags: "fast", exclusive: true, afterBegin: true, selectsBucket: true,
      hasNoSecrets: true }),
  command("list BUCKETS", -2, "LIST BUCKETS: the names of all buckets", list,
    { rights: LOGIN, flags: "readonly", exclusive: true }),
  containerCommand("bucket", "Buckets as a whole",
    { rights: ADMIN_RIGHTS["bucket|drop"], flags: "write", exclusive: true, hasNoSecrets: true,
      help: { rights: LOGIN } }, [
    subcommand("list", 2, "The names of all buckets.", listNames, { rights: LOGIN }),
    subcommand("info <name>", 3, "What the bucket holds, and its settings.", onNamed(measureBucket, infoOf)),
    subcommand("hotkeys <name>", 3, "The keys that are used most, as JSON.", onNamed(hotKeys, reportText)),
    subcommand(`create <name> [${usageOf(BUCKET_SETTINGS)}]`, -3, "Create a bucket.",
      withOptions(BUCKET_SETTINGS, createBucket),
      { audit: auditWith(BUCKET_SETTINGS) }),
    subcommand(`alter <name> ${usageOf(ALTERABLE)}`, -5, "Change settings of the bucket.",
      withOptions(ALTERABLE, alterBucket), { audit: auditWith(ALTERABLE) }),
    subcommand("drop <name> [FORCE] [CONFIRMED]", -3, "Remove a bucket with all its keys. A ledger needs FORCE.", drop,
      { audit: ON_BUCKET, loss: { of: ["bucket", 2], effect: "The bucket is removed with all its keys." } }),
    ...ofModules,
    MOVE_SUBCOMMAND,
    subcommand(`quota <name> [<bytes>] [${usageOf(LIMITS)}]`, -4, "Limit bytes, keys or commands a second.",
      withOptions(LIMITS, alterBucket), { audit: auditWith(LIMITS) }),
    subcommand("number <name> <1-15>", 4, "Let SELECT of the number choose the bucket.", numberBucket,
      { rights: CLUSTER, audit: ON_BUCKET }),
  ]),
  command("flushdb [ASYNC|SYNC]", -1, "Removes all keys of the bucket", flushdb,
    { rights: ADMIN_RIGHTS.flushdb, audit: AUDITED, flags: "write @keyspace @dangerous", exclusive: true,
      loss: { of: ["bucket"], effect: "All its keys are removed." },
      timedAs: "write", docs: "server 1.0.0 O(N)", tips: "request_policy:all_shards response_policy:all_succeeded" }),
  command("flushall [ASYNC|SYNC]", -1, "Removes all keys of all buckets except ledgers", flushall,
    { rights: { kind: "everywhere", rights: bucketRights("emptyBucket") }, audit: AUDITED,
      loss: { effect: "The keys of all buckets except ledgers are removed." },
      flags: "write @keyspace @dangerous", exclusive: true, docs: "server 1.0.0 O(N)",
      tips: "request_policy:all_shards response_policy:all_succeeded" }),
  command("flush", 1, "Writes the memtables of this node to tables", maintain("flush"),
    { rights: CLUSTER, audit: AUDITED, flags: "admin", exclusive: true }),
  command("merge", 1, "Compacts the tables of this node", maintain("compact"),
    { rights: CLUSTER, audit: AUDITED, flags: "admin", exclusive: true }),
];

const NOT_AN_INT32 = "ERR value is out of range, value must between -2147483648 and 2147483647";

function select(client: ConnectedClient, request: RequestArguments): void {
  const number = request.integer(1);
  if (number === null) client.replyError(NOT_AN_INTEGER);
  else if (BigInt.asIntN(32, number) !== number) client.replyError(NOT_AN_INT32);
  else if (number < 0n || number >= NUMBERED_BUCKETS.length) client.replyError(NO_SUCH_DATABASE);
  else if (client.transactions.isGathering) {
    client.useBucket(numberedBucket(client.coordinator, String(number)));
    client.replyOk();
  } else if (selectsSameBucket(client, request)) client.replyOk();
  else replyOutcome(client, selectNumber(client, String(number)));
}

/**
 * Whether a SELECT or USE within a pipeline chooses the bucket that is in use, as far as this node knows. It then needs
 * no look-up, for which the pipeline would have to stop.
 */
export function selectsSameBucket(client: ConnectedClient, request: RequestArguments): boolean {
  const { id, name } = client.session.bucket;
  if (client.unansweredCount === 0 || id === 0 || !client.login.principal.sees(name)) return false;
  if (request.word(0) === "use") return bucketName(request.view(1)) === name;
  const number = NUMBERED_BUCKETS[Number(request.integer(1) ?? -1)];
  return number !== undefined && numberedBucket(client.coordinator, number).name === name;
}

/**
 * Shard 0 knows which bucket has the number. 0 is always itself, because clients do not select it. Without a leader of
 * shard 0 this node's knowledge decides: clients select again after each reconnection, which must not fail because of
 * an election.
 */
function* selectNumber(client: ConnectedClient, number: string): Waiting {
  const { coordinator } = client;
  if (number !== "0") yield* catching(coordinator.buckets.lookUp(number));
  const known = numberedBucket(coordinator, number);
  if (known.id === 0) yield* coordinator.buckets.lookUp(known.name);
  const found = numberedBucket(coordinator, number);
  const problem = selectionProblem(client.login, found.name);
  if (problem !== null) throw problem;
  client.useBucket(found);
}

/** The entry of the numbered bucket names the bucket with its number, so no two can have the same. */
function numberBucket(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(2));
  const number = request.integer(3);
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  if (number === null || number < 1n || number >= NUMBERED_BUCKETS.length) {
    return client.replyError(`ERR the number of a bucket is 1 to ${NUMBERED_BUCKETS.length - 1}`);
  }
  replyOutcome(client, giveNumber(client.coordinator, name, String(number)));
}

function* giveNumber({ buckets }: Coordinator, name: string, number: string): Waiting {
  yield* buckets.lookUp(name);
  yield* buckets.alter(number, { selects: name });
}

function use(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(1));
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  const { coordinator } = client;
  if (coordinator.buckets.ref(name).id !== 0 || client.transactions.isGathering) {
    client.useBucket(coordinator.buckets.ref(name));
    client.replyOk();
  } else replyOutcome(client, useUnknown(client, name));
}

function* useUnknown(client: ConnectedClient, name: string): Waiting {
  const { buckets } = client.coordinator;
  // USE is no act by its row, so the creation needs an actor that writes the record.
  if (client.port.settings.bucketsCreateByUse && meets(client.login.principal, ADMIN_RIGHTS["bucket|create"], name))
    yield* catching(createBucket(new LoginActor(client, client.session.bucket.name), name, {}), "BUCKET_EXISTS");
  else yield* catching(buckets.lookUp(name), "NO_BUCKET");
  if (buckets.ref(name).id === 0) throw noSuchBucket(name);
  client.useBucket(buckets.ref(name));
}

function list(client: ConnectedClient, request: RequestArguments): void {
  if (request.count !== 2 || request.word(1) !== "buckets") client.replyError("ERR syntax error, try LIST BUCKETS");
  else listNames(client);
}

function listNames(client: ConnectedClient): void {
  administer(client, listBuckets, [], (buckets) => buckets.map(({ name }) => name));
}

function usageOf(rows: readonly BucketSetting[]): string {
  return `${rows.map(({ word }) => word.toUpperCase()).join("|")} <value> ...`;
}

/** CREATE, ALTER or QUOTA. */
function withOptions(rows: readonly BucketSetting[], run: typeof alterBucket): CommandHandler {
  return (client, request) => {
    const name = bucketName(request.view(2));
    const given = givenIn(request, rows);
    if (typeof given === "string") client.replyError(given);
    else if (name === null) client.replyError(INVALID_BUCKET_NAME);
    else administer(client, run, [name, given]);
  };
}

function auditWith(rows: readonly BucketSetting[]): Audit {
  const details: Audit["details"] = (request) => {
    const given = givenIn(request, rows);
    return typeof given === "string" ? null : bucketDetails(given);
  };
  return { ...ON_BUCKET, details };
}

/** Parses pairs of an option and a value, or returns the error reply. QUOTA may leave out its first option. */
export function givenIn(request: RequestArguments, rows: readonly BucketSetting[], first = 3): GivenSettings | string {
  const words = request.texts(first);
  if (rows === LIMITS && words.length % 2 === 1) words.unshift("quota");
  const given: Record<string, string> = {};
  for (let i = 0; i < words.length; i += 2) {
    const row = BUCKET_SETTINGS.find(({ word }) => word === words[i]!.toLowerCase());
    const text = words[i + 1];
    if (row === undefined || !rows.includes(row)) return `${SYNTAX}: ${whyNoOption(row, rows)}`;
    if (text === undefined || row.type.parse(text) === null) {
      const isSyntaxError = text === undefined || SYNTAX_ERRORS.has(row.word);
      return `${isSyntaxError ? `${SYNTAX}: ${row.word.toUpperCase()}` : `ERR ${row.word}`} is ${row.type.syntax}`;
    }
    given[row.name] = text;
  }
  return given;
}

function whyNoOption(row: BucketSetting | undefined, rows: readonly BucketSetting[]): string {
  if (row === undefined) return `the options are ${rows.map(({ word }) => word.toUpperCase()).join(", ")}`;
  if (!row.isChangeable) return whyFixed(row);
  return `${row.word.toUpperCase()} is changed with BUCKET ${isLimit(row) ? "QUOTA" : "ALTER"}`;
}

/** A subcommand whose only argument is the name of a bucket. */
function onNamed<Value>(
  run: (actor: Actor, name: string) => Waiting<Value>,
  shape?: (value: Value) => ReplyValue,
): CommandHandler {
  return (client, request) => {
    const name = bucketName(request.view(2));
    if (name === null) client.replyError(INVALID_BUCKET_NAME);
    else administer(client, run, [name], shape);
  };
}

function infoOf({ bucket, keys, bytes }: CountedBucket): ReplyValue {
  const { name, id, settings } = bucket;
  const shown = Object.entries(showSettings(settings, "field")).map(([field, value]) => [infoName(field), value]);
  const { durability, ...others } = Object.fromEntries(shown);
  const { width, slots } = shownLayout(bucket);
  return { name, id, durability, keys, bytes, ...others, ...shownShard(bucket), width, slots: Number(slots) };
}

function reportText(report: KeyUseReport): string {
  return visibleJson(JSON.stringify(report));
}

function drop(client: ConnectedClient, request: RequestArguments): void {
  const words = request.texts(3).map((word) => word.toLowerCase());
  const retirement = { isForced: words.includes("force"), isConfirmed: words.includes("confirmed") };
  if (words.length > Number(retirement.isForced) + Number(retirement.isConfirmed)) client.replyError(SYNTAX);
  else onNamed((actor, name) => dropBucket(actor, name, retirement))(client, request);
}

function flushdb(client: ConnectedClient, request: RequestArguments): void {
  if (!hasFlushOption(request, 1)) client.replyError(SYNTAX);
  else administer(client, emptyBucket, [client.session.bucket.name]);
}

function flushall(client: ConnectedClient, request: RequestArguments): void {
  if (hasFlushOption(request, 1)) replyOutcome(client, emptyAll(client.coordinator));
  else client.replyError(SYNTAX);
}

/** A failure in one bucket does not spare the others. The error names the buckets that have failed. */
function* emptyAll(coordinator: Coordinator): Waiting {
  yield* coordinator.buckets.refresh();
  const emptied = coordinator.buckets.list().filter(({ settings }) => supports(settings, "removals"));
  const names = [...new Set([...emptied.map(({ name }) => name), ...NUMBERED_BUCKETS])];
  const failures = new Map<string, EnvelopeError>();
  for (let first = 0; first < names.length; first += EMPTIED_AT_ONCE) {
    const group = names.slice(first, first + EMPTIED_AT_ONCE);
    const works = group.map((name) => emptyIfFilled(coordinator, name));
    const errors = yield* awaitedAll(works, runCatching<void>);
    // A bucket that was dropped meanwhile has no keys either.
    for (const [at, error] of errors.entries())
      if (error !== undefined && error.code !== "NO_BUCKET") failures.set(group[at]!, error);
  }
  // A bucket that is still full matters more than a missing confirmation.
  const errors = [...failures.values()];
  const worst = errors.find(({ code }) => code !== "UNKNOWN_OUTCOME") ?? errors[0];
  if (worst === undefined) return;
  const shown = [...failures.keys()].slice(0, FAILED_NAMES_MAX).join(", ");
  const more = failures.size > FAILED_NAMES_MAX ? ` and ${failures.size - FAILED_NAMES_MAX} more` : "";
  throw new EnvelopeError(
    worst.code,
    `${worst.message} (this concerns ${shown}${more}; the other buckets are emptied)`,
  );
}

/** A bucket without keys is skipped, because a fence in every shard is expensive. */
function* emptyIfFilled(coordinator: Coordinator, name: string): Waiting {
  let isEmpty = true;
  const isStillEmpty = ({ matchCount }: PageResult): boolean => {
    isEmpty = matchCount === 0;
    return isEmpty;
  };
  const bucket = coordinator.buckets.ref(name);
  // Replicas that a scan does not ask may have keys.
  if (isQuorum(bucket.settings)) return yield* coordinator.buckets.renew(name);
  yield* walkKeys({ coordinator, bucket, pattern: null, mode: "count", pace: null }, isStillEmpty, () => undefined);
  if (!isEmpty) yield* coordinator.buckets.renew(name);
}

/**
 * Whether the request ends before the word at `first`, or with ASYNC or SYNC there. These two are the same: the keys
 * are gone when the answer arrives, and their space is freed later.
 */
export function hasFlushOption(request: RequestArguments, first: number): boolean {
  return request.count === first || (request.count === first + 1 && ["async", "sync"].includes(request.word(first)));
}

function maintain(what: "flush" | "compact"): CommandHandler {
  return (client) => replyOutcome(client, client.coordinator.status.maintain(what));
}
