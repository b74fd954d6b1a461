/** SUBSCRIBE, PUBLISH and their relatives. The sharded forms have channels of their own, and also work on any node. */
import type { SubscriberCounts } from "../../../cluster/coordinator.ts";
import { bytesOfString, byteString } from "../../../core/bytes/bytes.ts";
import { globMatches } from "../../../core/text/glob.ts";
import { Right } from "../../../record/system/access-format.ts";
import { rangeOf } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { mayKnowOf } from "../../access/operation-rights.ts";
import { LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient, ReportingClient } from "../../command-api/command-client.ts";
import {
  command,
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
} from "../../command-api/command-table.ts";
import {
  CHANNEL_BYTES_MAX,
  countProblem,
  nameProblem,
  Subscriptions,
  subscriptionBytes,
  type Topic,
  type TopicKind,
  wildBytes,
} from "../../messages/channels.ts";
import { Push } from "../../messages/push.ts";
import { notificationRefusal } from "../../command-api/quorum-refusals.ts";
import { unknownForm } from "../../command-api/texts.ts";
import { reply, replyLater } from "../../command-api/replies.ts";

/** Microseconds for a name of a list. */
const NAME_COST = 2;
const WILD_BYTES_MAX = 8192;
const TOO_WILD = `ERR the patterns of a connection have at most ${WILD_BYTES_MAX} bytes after their first wildcards`;

/** Scripts call the subcommands of PUBSUB too. */
type ReportHandler = (client: ReportingClient, request: RequestArguments) => void;

// biome-ignore format: a table
export const PUBSUB_COMMANDS: readonly CommandEntry[] = [
  command("subscribe <channel> [<channel> ...]", -2, "Listens to channels", subscribe("channel"),
    { rights: { kind: "subscribe" }, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 2.0.0 O(N)" }),
  command("psubscribe <pattern> [<pattern> ...]", -2, "Listens to all channels that match", subscribe("pattern"),
    { rights: { kind: "psubscribe" }, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 2.0.0 O(N)" }),
  command("ssubscribe <channel> [<channel> ...]", -2, "Listens to sharded channels", subscribe("sharded"),
    { rights: { kind: "subscribe" }, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 7.0.0 O(N)", keySpecs: "not_key" }),
  command("unsubscribe [<channel> ...]", -1, "Stops listening to channels", unsubscribe("channel"),
    { rights: LOGIN, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 2.0.0 O(N)" }),
  command("punsubscribe [<pattern> ...]", -1, "Stops listening to patterns", unsubscribe("pattern"),
    { rights: LOGIN, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 2.0.0 O(N)" }),
  command("sunsubscribe [<channel> ...]", -1, "Stops listening to sharded channels", unsubscribe("sharded"),
    { rights: LOGIN, flags: "pubsub noscript loading stale", takesList: true, whileSubscribed: true,
      docs: "pubsub 7.0.0 O(N)", keySpecs: "not_key" }),
  command("publish <channel> <message>", 3, "Sends a message to subscribers on all nodes", publish(false),
    { rights: { kind: "publish" }, flags: "pubsub loading stale fast", order: "message", docs: "pubsub 2.0.0 O(N)" }),
  command("spublish <channel> <message>", 3, "The same for a sharded channel", publish(true),
    { rights: { kind: "publish" }, flags: "pubsub loading stale fast", order: "message", docs: "pubsub 7.0.0 O(N)",
      keySpecs: "not_key" }),
  containerCommand("pubsub", "The subscriptions on this node",
    { rights: LOGIN, flags: "", docs: "pubsub 2.8.0", help: { flags: "loading stale", docs: "pubsub 6.2.0 O(1)" } }, [
    subcommand("channels [<pattern>]", -2, "Channels with subscribers.", listChannels("channel"),
      { flags: "pubsub loading stale", docs: "pubsub 2.8.0 O(N)" }),
    subcommand("numsub [<channel> ...]", -2, "The subscribers of each channel, on all nodes.", countSubscribers("channel"),
      { flags: "pubsub loading stale", takesList: true, docs: "pubsub 2.8.0 O(N)" }),
    subcommand("numpat", 2, "The number of patterns.", (client) => reply(client, seenTopics(client, "pattern").length),
      { flags: "pubsub loading stale", docs: "pubsub 2.8.0 O(N)" }),
    subcommand("shardchannels [<pattern>]", -2, "Sharded channels with subscribers.", listChannels("sharded"),
      { flags: "pubsub loading stale", docs: "pubsub 7.0.0 O(N)" }),
    subcommand("shardnumsub [<channel> ...]", -2, "The subscribers of each.", countSubscribers("sharded"),
      { flags: "pubsub loading stale", takesList: true, docs: "pubsub 7.0.0 O(N)" }),
  ]),
];

function subscribe(kind: TopicKind): CommandHandler {
  return (client, request) => {
    const word = request.word(0);
    if (client.transactions.isGathering) return client.replyError(notInTransaction(word));
    const names = request.copies(1);
    let problem = lengthProblem(kind, names);
    for (const name of names) problem ??= notificationRefusal(client, name);
    if (problem !== null) return client.replyError(problem);
    const subscriptions = subscriptionsOf(client);
    client.share.worked(NAME_COST * names.length);
    const added = names.filter((name) => !subscriptions.has(kind, name));
    const heldBytes = added.reduce((sum, name) => sum + subscriptionBytes(name), subscriptions.heldBytes);
    const excess = countProblem(subscriptions.count + added.length, heldBytes, client.port.settings.clientMemoryBytes);
    if (excess !== null) return client.replyError(`ERR ${excess}`);
    const addedWildBytes = kind === "pattern" ? added.reduce((sum, name) => sum + wildBytes(name), 0) : 0;
    if (subscriptions.wildBytes + addedWildBytes > WILD_BYTES_MAX) return client.replyError(TOO_WILD);
    for (const name of names) {
      if (client.isGone) return;
      subscriptions.add(kind, name);
      client.push(new Push(word, name, subscriptions.countFor(kind)));
    }
  };
}

function unsubscribe(kind: TopicKind): CommandHandler {
  return (client, request) => {
    const word = request.word(0);
    if (client.transactions.isGathering) return client.replyError(notInTransaction(word));
    const subscriptions = subscriptionsOf(client);
    const names = request.count > 1 ? request.copies(1) : [...subscriptions.topics[kind]].map(({ name }) => name);
    if (names.length === 0) client.push(new Push(word, null, subscriptions.countFor(kind)));
    for (const name of names) {
      subscriptions.delete(kind, name);
      client.push(new Push(word, name, subscriptions.countFor(kind)));
    }
  };
}

function publish(isSharded: boolean): CommandHandler {
  return (client, request) => {
    const message = { bucket: client.bucketName, channel: request.view(1), payload: request.view(2), isSharded };
    const problem = lengthProblem("channel", [message.channel]);
    if (problem !== null) return client.replyError(problem);
    client.transactions.publish(message);
  };
}

function listChannels(kind: TopicKind): ReportHandler {
  return (client, request) => {
    if (request.count > 3) return client.replyError(unknownForm(request, "PUBSUB"));
    const patterns = request.copies(2);
    const problem = lengthProblem("pattern", patterns);
    if (problem !== null) return client.replyError(problem);
    const names = seenTopics(client, kind).map(({ name }) => name);
    const matching = names.filter((name) => patterns.every((pattern) => globMatches(pattern, name)));
    reply(client, matching);
  };
}

function countSubscribers(kind: TopicKind): ReportHandler {
  return (client, request) => {
    client.share.worked(NAME_COST * request.count);
    const { login, coordinator, port } = client;
    const names = request.copies(2);
    const known = names.filter(
      (name) => name.length <= CHANNEL_BYTES_MAX && mayKnowOf(login.principal, name, coordinator),
    );
    const answer = replyLater(client);
    const channels = [...new Set(known.map((name) => byteString(name)))];
    const finish = (counts: SubscriberCounts): void => {
      const sums = new Map<string, number>();
      for (const [channel, bucket, count] of counts)
        if (login.principal.may(Right.read, bucket, rangeOf(bytesOfString(channel))))
          sums.set(channel, (sums.get(channel) ?? 0) + count);
      answer(
        null,
        names.flatMap((name) => [name, sums.get(byteString(name)) ?? 0]),
      );
    };
    // Socket.IO waits for as many answers as there are subscribers on all nodes. Clients of Redis Cluster add them up.
    if (client.isClusterClient) finish(port.messaging.channels.countHere(kind === "sharded", channels));
    else port.messaging.channels.countEverywhere(kind === "sharded", channels, finish);
  };
}

function seenTopics(client: ReportingClient, kind: TopicKind): Topic[] {
  return [...client.port.messaging.channels.topics[kind].values()].filter((topic) => seenCount(client, topic) > 0);
}

/** A user sees the subscriptions that it could make itself. */
function seenCount({ login, coordinator }: ReportingClient, { receivers, prefix }: Topic): number {
  if (!mayKnowOf(login.principal, prefix, coordinator)) return 0;
  const key = rangeOf(prefix);
  return [...receivers].filter(({ session }) => login.principal.may(Right.read, session.bucket.name, key)).length;
}

function subscriptionsOf(client: ConnectedClient): Subscriptions {
  client.subscriptions ??= new Subscriptions(client.port.messaging.channels, client);
  return client.subscriptions;
}

export function lengthProblem(kind: TopicKind, names: readonly Uint8Array[]): string | null {
  const problem = nameProblem(kind, names);
  return problem === null ? null : `ERR ${problem}`;
}

function notInTransaction(word: string): string {
  return `ERR ${word.toUpperCase()} is not allowed inside a transaction`;
}
