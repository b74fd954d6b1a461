/**
 * MULTI, EXEC, DISCARD, WATCH, UNWATCH. Queued commands become one transaction: all or nothing, and isolated. A
 * failing command has its error in its place, as in Redis.
 */
import type { Result } from "../../../record/result.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN, READ_KEYS } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { ALL_KEYS, command, type CommandEntry } from "../../command-api/command-table.ts";
import { errorOf, OUT_OF_MEMORY } from "../../command-api/texts.ts";
import { WatchList } from "../../command-api/watch-list.ts";
import { NULL_ARRAY, reply, replyWhenDone } from "../../command-api/replies.ts";
import { gather } from "../../../core/waiting.ts";
import { addsData } from "../../command-api/command-info.ts";

// biome-ignore format: a table
export const TRANSACTION_COMMANDS: readonly CommandEntry[] = [
  command("multi", 1, "Begins a transaction: commands are queued until EXEC", multi,
    { rights: LOGIN, flags: "noscript loading stale fast allow_busy @transaction", immediate: true,
      order: "local", docs: "transactions 1.2.0 O(1)" }),
  command("exec", 1, "Carries out what is queued, all or nothing", exec,
    { rights: LOGIN, flags: "noscript loading stale skip_slowlog @transaction", exclusive: true, immediate: true,
      timedAs: "write", docs: "transactions 1.2.0" }),
  command("discard", 1, "Forgets what is queued", discard,
    { rights: LOGIN, flags: "noscript loading stale fast allow_busy @transaction", immediate: true,
      order: "local", docs: "transactions 2.0.0 O(N)" }),
  command("watch <key> [<key> ...]", -2, "EXEC does nothing if one of these keys has changed", watch,
    { rights: READ_KEYS, flags: "noscript loading stale fast allow_busy @transaction", keys: ALL_KEYS, immediate: true,
      docs: "transactions 2.2.0 O(1)", keySpecs: "RO" }),
  command("unwatch", 1, "Watches no key any more",
    (client) => {
      client.transactions.watches = null;
      client.replyOk();
    },
    { rights: LOGIN, flags: "noscript loading stale fast allow_busy @transaction", docs: "transactions 2.2.0 O(1)" }),
];

const ABORTED = "EXECABORT Transaction discarded because of previous errors.";

function multi(client: ConnectedClient): void {
  if (client.transactions.isQueueing) client.replyError("ERR MULTI calls can not be nested");
  else {
    client.transactions.beginQueue();
    client.replyOk();
  }
}

function exec(client: ConnectedClient): void {
  const { watches } = client.transactions;
  const queue = client.transactions.endQueue();
  if (queue === null) return client.replyError("ERR EXEC without MULTI");
  client.transactions.watches = null;
  if (queue.isSpoiled) return client.replyError(ABORTED);
  const { commands, maxMemoryBytes } = client.port;
  if (maxMemoryBytes !== 0 && queue.requests().some((request) => addsData(commands.at(request)!)))
    return client.replyError(`EXECABORT Transaction discarded because of: ${OUT_OF_MEMORY}`);
  const conditions = watches === null ? [] : watches.conditions;
  if (conditions !== null) return client.transactions.run(queue, conditions);
  reply(client, NULL_ARRAY);
}

function discard(client: ConnectedClient): void {
  if (client.transactions.endQueue() === null) return client.replyError("ERR DISCARD without MULTI");
  client.transactions.watches = null;
  client.replyOk();
}

function watch(client: ConnectedClient, request: RequestArguments): void {
  if (client.transactions.isQueueing) return client.replyError("ERR WATCH inside MULTI is not allowed");
  const { bucket } = client.session;
  client.transactions.watches ??= new WatchList();
  const { watches } = client.transactions;
  if (watches.isFullWith(request.count - 1)) return client.replyError("ERR too many keys are watched");
  const keys = request.copies(1).filter((key) => watches.add(bucket.name, key));
  const done = replyWhenDone(client);
  const ask = (place: number, answer: (error: string | null) => void): void => {
    const resolve = (_: number, result: Result): void => {
      // After an error the transaction fails too, in case the client ignores this reply.
      watches.found(bucket.name, keys[place]!, result);
      answer(errorOf(result));
    };
    client.coordinator.keysOf(bucket).watch(client.session.ordering, bucket, keys[place]!, { resolve }, 0);
  };
  gather(keys.length, ask, (errors) => done(errors.find((error) => error !== null) ?? null));
}
