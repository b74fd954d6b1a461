/**
 * Refuses by name the RESP commands that a quorum bucket cannot execute. The coordinator refuses their operations too,
 * but it does not know the command from which they came.
 */
import type { BucketRef } from "../../cluster/api/request.ts";
import { text } from "../../core/bytes/bytes.ts";
import { needsOneOrder } from "../../core/levels.ts";
import { COLLECTION_ROWS } from "../../keys/collections/commands.ts";
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import { selectedName } from "../access/bucket-name.ts";
import type { ConnectedClient } from "./command-client.ts";
import type { CommandInfo } from "./command-info.ts";

/** The writes that need no earlier value. The coordinator refuses those of their options that do. */
// biome-ignore format: a list
const PLAIN_WRITES: ReadonlySet<string> = new Set([
  "set", "setex", "psetex", "mset", "del", "unlink", "expire", "pexpire", "expireat", "pexpireat", "persist", "getex",
]);
const NOTIFICATION_CHANNEL = /^__key(?:space|event)@(.*?)__:/s;

/** `instead` is what a program can do in the same bucket. */
export function notInQuorumBucket(what: string, instead?: string): string {
  return `ERR ${needsOneOrder(what, instead && `${instead}, or a bucket with the consistency raft`)}`;
}

export const NO_TRACKING = notInQuorumBucket("CLIENT TRACKING", "a connection without a cache");

/**
 * The error for a command in a quorum bucket, or null. MULTI itself is accepted, because a client may have sent the
 * commands behind it already. They would otherwise run one by one.
 */
export function quorumRefusal({ transactions, tracker }: ConnectedClient, entry: CommandInfo): string | null {
  const { name } = entry;
  if (entry.isScript === true) return notInQuorumBucket(`a script (${name.toUpperCase()})`, "single commands");
  if (entry.keys[0] === 0) return null;
  if (transactions.isQueueing) return notInQuorumBucket("MULTI", "a pipeline without MULTI");
  if (transactions.open !== null) return notInQuorumBucket("BEGIN", "single commands");
  if (entry.isOnKeys && entry.isWrite && !PLAIN_WRITES.has(name)) {
    const instead = COLLECTION_ROWS.has(name) ? "strings only" : "GET, SET and DEL if a concurrent write may be lost";
    return notInQuorumBucket(name.toUpperCase(), instead);
  }
  return tracker !== null && entry.isRead ? NO_TRACKING : null;
}

/** The error for a channel or pattern of the keyspace notifications of a quorum bucket, or null. */
export function notificationRefusal(client: ConnectedClient, channel: Uint8Array): string | null {
  const label = channel[0] === 0x5f ? NOTIFICATION_CHANNEL.exec(text(channel))?.[1] : undefined;
  if (label === undefined) return null;
  const { coordinator, login, session } = client;
  const name = NUMBERED_BUCKETS.includes(label) ? selectedName(coordinator, label) : label;
  const bucket: BucketRef = label === "*" ? session.bucket : coordinator.buckets.ref(name);
  const isQuorum = bucket.settings.consistency === "quorum" && login.principal.sees(bucket.name);
  return isQuorum ? notInQuorumBucket("a keyspace notification", "PUBLISH after each write") : null;
}
