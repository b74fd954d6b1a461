/**
 * Interactive transactions as text commands. Between BEGIN and COMMIT the usual commands on keys are answered at once,
 * from the transaction (resp/client-transactions.ts).
 *
 *   BEGIN [TIMEOUT <ms>] [RETRY]     COMMIT     ROLLBACK
 *   LOCK SHARED|EXCLUSIVE <key> …    RANGE <prefix> [AFTER <key>] [LIMIT <count>] [REV]     LOCKS
 */
import type { ListedLock, PageQuery, TransactionOptions } from "../../../cluster/interactive/interactive.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { rangeOf } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { TRANSACTION_MS_MAX } from "../../../wire/binary-format.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { LOGIN, onKeys, READ_KEYS } from "../../command-api/command-rights.ts";
import { keyRights } from "../../access/operation-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry, ONE_KEY } from "../../command-api/command-table.ts";
import { errorOf, SYNTAX } from "../../command-api/texts.ts";
import { replyLater, type ReplyValue, replyWhenDone } from "../../command-api/replies.ts";

// biome-ignore format: a table
export const INTERACTIVE_COMMANDS: readonly CommandEntry[] = [
  command("begin [TIMEOUT <ms>] [RETRY]", -1, "Begins an interactive transaction", begin,
    { rights: LOGIN, flags: "fast", exclusive: true, afterBegin: true }),
  command("commit", 1, "Commits the interactive transaction", commit,
    { rights: LOGIN, flags: "write", exclusive: true, afterBegin: true, timedAs: "write" }),
  command("rollback", 1, "Ends the interactive transaction without its writes", rollBack,
    { rights: LOGIN, flags: "fast", exclusive: true, afterBegin: true }),
  command("lock SHARED|EXCLUSIVE <key> [<key> ...]", -3, "Locks keys until the interactive transaction ends", lock,
    { rights: onKeys("lock"), flags: "write", keys: [2, -1, 1], exclusive: true, afterBegin: true }),
  // The right to a prefix is checked like that to a key.
  command("range <prefix> [AFTER <key>] [LIMIT <count>] [REV]", -2,
    "A page of keys and values in an interactive transaction", range,
    { rights: READ_KEYS, flags: "readonly", keys: ONE_KEY, exclusive: true, afterBegin: true }),
  command("locks", 1, "The locks of transactions, and who waits for whom", locks,
    { rights: LOGIN, flags: "readonly", exclusive: true, afterBegin: true }),
];

const TIMEOUT_MS = 10_000;

function begin(client: ConnectedClient, request: RequestArguments): void {
  const { transactions } = client;
  let timeoutMs = TIMEOUT_MS;
  let isRetry = false;
  for (let i = 1; i < request.count; i++) {
    if (request.word(i) === "retry") isRetry = true;
    else if (request.word(i) === "timeout" && ++i < request.count) timeoutMs = Number(request.integer(i));
    else return client.replyError(SYNTAX);
  }
  if (timeoutMs < 1 || timeoutMs > TRANSACTION_MS_MAX)
    return client.replyError(`ERR the timeout is 1 to ${TRANSACTION_MS_MAX} milliseconds`);
  if (transactions.open !== null && !isRetry) return client.replyError("ERR BEGIN calls can not be nested");
  const options = { ...transactionOptionsOf(client, timeoutMs), openSeat: client.transactionAccount.openSeat };
  const transaction =
    (isRetry ? transactions.last?.repeated(options) : undefined) ?? client.coordinator.interactive.begin(options);
  transactions.open = transaction;
  transactions.last = transaction;
  const done = replyWhenDone(client);
  transaction.start((result) => done(errorOf(result)));
}

export function transactionOptionsOf({ login }: ConnectedClient, timeoutMs: number): TransactionOptions {
  const mayLock = (bucket: string, key: Uint8Array) => login.principal.may(keyRights("lock"), bucket, rangeOf(key));
  return {
    timeoutMs,
    owner: login.sessionOwner,
    mayLock,
    mayRead: (bucket, key) => login.principal.mayRead(bucket, key),
  };
}

function commit(client: ConnectedClient): void {
  const { transactions } = client;
  const { open } = transactions;
  if (open === null) return client.replyError("ERR COMMIT without BEGIN");
  transactions.open = null;
  const done = replyWhenDone(client);
  open.commit(undefined, (result) => {
    if (result.kind === "error") open.rollBack("has failed");
    else transactions.last = null;
    done(errorOf(result));
  });
}

function rollBack(client: ConnectedClient): void {
  const { open } = client.transactions;
  if (open === null) return client.replyError("ERR ROLLBACK without BEGIN");
  client.transactions.open = null;
  open.rollBack("was rolled back");
  client.replyOk();
}

function lock(client: ConnectedClient, request: RequestArguments): void {
  const { open } = client.transactions;
  const mode = request.word(1);
  if (open === null) return client.replyError("ERR LOCK without BEGIN");
  if (mode !== "shared" && mode !== "exclusive")
    return client.replyError("ERR LOCK takes SHARED or EXCLUSIVE, then the keys");
  const keys = Array.from({ length: request.count - 2 }, (_, i) => request.view(i + 2));
  const done = replyWhenDone(client);
  open.lock(client.bucketName, keys, mode === "exclusive", (result) => done(errorOf(result)));
}

/**
 * Replies with the key after which the next page begins, or null, and with keys and values in turn. A collection has
 * the value null.
 */
function range(client: ConnectedClient, request: RequestArguments): void {
  const { open } = client.transactions;
  const query = pageQueryIn(request);
  if (open === null) return client.replyError("ERR RANGE without BEGIN");
  if (query === null) return client.replyError(SYNTAX);
  const answer = replyLater(client);
  open.range(client.bucketName, query, (page) => {
    if (page.kind !== "entries") return answer(errorOf(page), null);
    answer(null, [
      page.isCut ? page.entries.at(-1)!.key : null,
      page.entries.flatMap(({ key, value, keyType }) => [key, keyType === undefined ? value : null]),
    ]);
  });
}

function pageQueryIn(request: RequestArguments): PageQuery | null {
  let after: PageQuery["lower"] = null;
  let limit = Number.POSITIVE_INFINITY;
  let isReverse = false;
  for (let i = 2; i < request.count; i++) {
    const word = request.word(i);
    if (word === "rev") isReverse = true;
    else if (word === "after" && ++i < request.count) after = { key: request.view(i), isInclusive: false };
    else if (word === "limit" && ++i < request.count) limit = Number(request.integer(i));
    else return null;
  }
  const [lower, upper] = isReverse ? [null, after] : [after, null];
  return limit < 1 ? null : { prefix: request.view(1), lower, upper, isReverse, keysOnly: false, limit };
}

/** A user sees the locks of the keys that the user may read. */
function locks(client: ConnectedClient): void {
  replyOutcome(client, visibleLocks(client), (rows) => rows);
}

function* visibleLocks({ coordinator, login }: ConnectedClient): Waiting<ReplyValue> {
  const all = yield* coordinator.interactive.locks();
  if (all.length > 0) yield* catching(coordinator.buckets.refresh());
  const names = new Map(coordinator.buckets.list().map(({ id, name }) => [id, name]));
  return all.flatMap((one) => {
    const bucket = names.get(one.bucket) ?? "";
    return login.principal.may(keyRights("metadata"), bucket, rangeOf(one.key)) ? [rowOf(one, bucket)] : [];
  });
}

function rowOf(
  { transaction, kind, shard, key, isExclusive, waitsFor, ageMs }: ListedLock,
  bucket: string,
): ReplyValue {
  const mode = isExclusive ? "exclusive" : "shared";
  const state = waitsFor === null ? "held" : "waiting";
  return { transaction, kind, bucket, key, shard, mode, state, waits_for: waitsFor ?? [], age_ms: ageMs };
}
