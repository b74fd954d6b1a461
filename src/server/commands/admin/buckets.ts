/** Commands on buckets: choose, list, create, drop, empty; and maintenance of the node. */
import { stricterLimits } from "../../../cluster/catalog/bucket-quota.ts";
import { Right } from "../../../record/system/access-format.ts";
import { durabilityText } from "../../../core/durability.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { bucketName } from "../../admin/bucket-name.ts";
import { alterOptions, type BucketOptions, createOptions, durationProblem, quotaOptions } from "./bucket-options.ts";
import { countBucket, emptyBuckets, NUMBERED_BUCKETS, numberedBucket, whenDone } from "../../admin/bucket-steps.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { bucketCommand, type CommandEntry, type CommandHandler } from "../../command/command-table.ts";
import { hotKeys } from "./hot-keys.ts";
import { containerCommand, subcommand } from "../../command/subcommands.ts";
import { ACT_NOT_RECORDED, INVALID_BUCKET_NAME, NOT_AN_INTEGER, noPermission, SYNTAX } from "../../command/texts.ts";
import { type Done, replyLater, replyWhenDone } from "../../command/replies.ts";

export const BUCKET_COMMANDS: readonly CommandEntry[] = [
  bucketCommand("select", 2, "Chooses a numbered bucket, 0 to 15", select, ["fast"]),
  bucketCommand("use", 2, "Chooses a bucket by name", use, ["fast"]),
  bucketCommand("list", -2, "LIST BUCKETS: the names of all buckets", list),
  {
    ...containerCommand("bucket", "Buckets as a whole", [
      subcommand("list", 2, "", "The names of all buckets.", listBuckets),
      subcommand("info", 3, "<name>", "What the bucket holds, and its limits.", bucket),
      subcommand("hotkeys", 3, "<name>", "The keys that are used most, as JSON.", hotKeys),
      subcommand("create", -3, "<name> [<option> <value> ...]", "Create a bucket.", bucket),
      subcommand("alter", -5, "<name> HISTORY|CHANGES <duration> ...", "Change what the bucket keeps.", bucket),
      subcommand("drop", 3, "<name>", "Remove a bucket with all its keys.", bucket),
      subcommand("quota", -4, "<name> <limit> ...", "Limit bytes, keys or commands a second.", bucket),
      subcommand("number", 4, "<name> <1-15>", "Let SELECT of the number choose the bucket.", numberBucket),
    ]),
    exclusive: true,
    flags: ["write"],
  },
  bucketCommand("flushdb", -1, "Removes all keys of the bucket", flushdb, ["write"]),
  bucketCommand("flushall", -1, "Removes all keys of all buckets", flushall, ["write"]),
  bucketCommand("flush", 1, "Writes the memtables of this node to tables", maintain("flush"), ["admin"]),
  bucketCommand("merge", 1, "Compacts the tables of this node", maintain("compact"), ["admin"]),
];

const NOT_AN_INT32 = "ERR value is out of range, value must between -2147483648 and 2147483647";

function select(client: ConnectedClient, request: RequestArguments): void {
  const number = request.integer(1);
  if (number === null) client.replyError(NOT_AN_INTEGER);
  else if (BigInt.asIntN(32, number) !== number) client.replyError(NOT_AN_INT32);
  else if (number < 0n || number >= NUMBERED_BUCKETS.length) client.replyError("ERR DB index is out of range");
  else if (client.transactions.isGathering) {
    client.useBucket(numberedBucket(client.coordinator, String(number)));
    client.replyOk();
  } else selectNumber(client, String(number));
}

/**
 * Shard 0 knows which bucket has the number. 0 is always itself, because clients do not select it. Without a leader of shard 0
 * this node's knowledge decides: clients select again after each reconnection, which must not fail because of an election.
 */
function selectNumber(client: ConnectedClient, number: string): void {
  const { coordinator } = client;
  const done = replyWhenDone(client);
  const choose: Done = () => {
    const found = numberedBucket(coordinator, number);
    if (found.id === 0) coordinator.buckets.lookUp(found.name, whenDone(use), 0);
    else use(null);
  };
  const use: Done = (error) => {
    if (error !== null) return done(error);
    const found = numberedBucket(coordinator, number);
    if (!client.login.principal.sees(found.name)) {
      client.login.refused("select", found.name, "command");
      return done(noPermission("command", "select"));
    }
    client.useBucket(found);
    done(null);
  };
  if (number === "0") choose(null);
  else coordinator.buckets.lookUp(number, whenDone(choose), 0);
}

/** The entry of the numbered bucket names the bucket with its number, so no two can have the same. */
function numberBucket(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(2));
  const number = request.integer(3);
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  if (number === null || number < 1n || number >= NUMBERED_BUCKETS.length) {
    return client.replyError(`ERR the number of a bucket is 1 to ${NUMBERED_BUCKETS.length - 1}`);
  }
  const { coordinator } = client;
  const done = replyWhenDone(client);
  const found: Done = (error) => {
    if (error !== null) done(error);
    else coordinator.buckets.alter(String(number), { selects: name }, whenDone(done), 0);
  };
  coordinator.buckets.lookUp(name, whenDone(found), 0);
}

function use(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(1));
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  const { coordinator } = client;
  if (coordinator.buckets.ref(name).id !== 0 || client.transactions.isGathering) {
    client.useBucket(coordinator.buckets.ref(name));
    client.replyOk();
    return;
  }
  const done = replyWhenDone(client);
  const choose: Done = (error) => {
    const found = coordinator.buckets.ref(name);
    if (error === null && found.id !== 0) client.useBucket(found);
    done(error ?? (found.id === 0 ? noSuchBucket(name) : null));
  };
  const mayCreate = client.login.principal.may(Right.admin, name, null);
  if (!client.port.settings.bucketsCreateByUse || !mayCreate)
    return coordinator.buckets.lookUp(name, whenDone(choose, "NO_BUCKET"), 0);
  // Recorded like any other creation of a bucket.
  client.login.record(`bucket|create ${name}`, client.session.bucket.name, (act) => {
    if (act === null) return done(ACT_NOT_RECORDED);
    act.begin();
    const created: Done = (error) => {
      act.end(error);
      choose(error);
    };
    coordinator.buckets.create(name, null, whenDone(created, "BUCKET_EXISTS"), 0);
  });
}

function noSuchBucket(name: string): string {
  return `ERR no such bucket '${name}'`;
}

function list(client: ConnectedClient, request: RequestArguments): void {
  if (request.count !== 2 || request.word(1) !== "buckets") client.replyError("ERR syntax error, try LIST BUCKETS");
  else listBuckets(client);
}

function listBuckets(client: ConnectedClient): void {
  const { coordinator, login } = client;
  const answer = replyLater(client);
  const done: Done = (error) => {
    const names = coordinator.buckets.list().map(({ name }) => name);
    const visible = names.filter((name) => login.principal.sees(name));
    answer(error, visible);
  };
  coordinator.buckets.refresh(whenDone(done), 0);
}

function bucket(client: ConnectedClient, request: RequestArguments): void {
  const action = request.word(1);
  const parse = action === "quota" ? quotaOptions : action === "alter" ? alterOptions : createOptions;
  const options = parse(request);
  const name = bucketName(request.view(2));
  if (options === null) client.replyError(durationProblem(request) ?? SYNTAX);
  else if (name === null) client.replyError(INVALID_BUCKET_NAME);
  else if (action === "info") bucketInfo(client, name);
  else if (action === "create") createBucket(client, name, options);
  else if (action === "quota")
    client.coordinator.buckets.alter(name, options.quota, whenDone(replyWhenDone(client)), 0);
  else if (action === "alter")
    client.coordinator.buckets.alter(name, options.keeps, whenDone(replyWhenDone(client)), 0);
  else client.coordinator.buckets.drop(name, whenDone(replyWhenDone(client)), 0, { keepsQuota: !isOperator(client) });
}

function isOperator({ login }: ConnectedClient): boolean {
  return login.principal.mayEverywhere(Right.cluster);
}

/**
 * A user who may create the bucket may set its first limits. They apply when the answer arrives. Only an operator may
 * raise those that an earlier bucket of the name has left.
 */
function createBucket(client: ConnectedClient, name: string, { durability, quota, keeps }: BucketOptions): void {
  const { coordinator } = client;
  const done = replyWhenDone(client);
  const created: Done = (error) => {
    const limits = isOperator(client) ? quota : stricterLimits(quota, coordinator.buckets.ref(name).quota);
    if (error !== null || Object.keys(limits).length === 0) done(error);
    else coordinator.buckets.alter(name, limits, whenDone(done), 0);
  };
  coordinator.buckets.create(name, durability, whenDone(created), 0, keeps);
}

function bucketInfo(client: ConnectedClient, name: string): void {
  const { coordinator } = client;
  const answer = replyLater(client);
  const finish = (error: string | null, keys = 0, bytes = 0): void => {
    const { id, durability, quota, keeps } = coordinator.buckets.ref(name);
    const limits = { "quota-bytes": quota.bytes, "quota-keys": quota.keys, rate: quota.rate };
    const kept = { "history-ms": keeps?.historyMs ?? 0, "changes-ms": keeps?.changesMs ?? 0 };
    const info = { name, id, durability: durabilityText(durability), keys, bytes, ...limits, ...kept };
    answer(error ?? (id === 0 ? noSuchBucket(name) : null), info);
  };
  const count: Done = (error) => {
    const found = coordinator.buckets.ref(name);
    if (error !== null || found.id === 0) finish(error);
    else countBucket(client, found, finish);
  };
  coordinator.buckets.lookUp(name, whenDone(count, "NO_BUCKET"), 0);
}

function flushdb(client: ConnectedClient, request: RequestArguments): void {
  if (!isFlushOption(request)) client.replyError(SYNTAX);
  else client.coordinator.buckets.renew(client.session.bucket.name, whenDone(replyWhenDone(client)), 0);
}

function flushall(client: ConnectedClient, request: RequestArguments): void {
  if (!isFlushOption(request)) return client.replyError(SYNTAX);
  const { coordinator } = client;
  const done = replyWhenDone(client);
  const empty: Done = (error) => {
    const names = new Set(coordinator.buckets.list().map((info) => info.name));
    for (const number of NUMBERED_BUCKETS) names.add(number);
    if (error === null) emptyBuckets(coordinator, [...names], done);
    else done(error);
  };
  coordinator.buckets.refresh(whenDone(empty), 0);
}

/** ASYNC and SYNC are the same: the keys are gone when the answer arrives, and their space is freed later. */
function isFlushOption(request: RequestArguments): boolean {
  if (request.count === 1) return true;
  const option = request.word(1);
  return request.count === 2 && (option === "async" || option === "sync");
}

function maintain(what: "flush" | "compact"): CommandHandler {
  return (client) => client.coordinator.status.maintain(what, whenDone(replyWhenDone(client)), 0);
}
