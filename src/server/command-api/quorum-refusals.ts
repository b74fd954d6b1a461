/**
 * Refuses by name the RESP commands that a quorum bucket cannot execute. The coordinator refuses their operations too,
 * but it does not know the command from which they came.
 */
import { kindRefusal, type Capability } from "../../core/bucket-kinds.ts";
import type { BucketRef } from "../../cluster/api/request.ts";
import { text } from "../../core/bytes/bytes.ts";
import { COLLECTION_ROWS } from "../../keys/collections/commands.ts";
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import { selectedName } from "../access/bucket-name.ts";
import type { Subscriber } from "../messages/push.ts";
import type { ConnectedClient } from "./command-client.ts";
import type { CommandInfo } from "./command-info.ts";

/** The writes that need no earlier value. The coordinator refuses those of their options that do. */
// biome-ignore format: a list
const PLAIN_WRITES: ReadonlySet<string> = new Set([
  "set", "setex", "psetex", "mset", "msetex", "del", "unlink", "expire", "pexpire", "expireat", "pexpireat", "persist",
  "getex",
]);
const NOTIFICATION_CHANNEL = /^__key(?:space|event)@(.*?)__:/s;

/** The error with which the bucket refuses a capability, or null. */
export function refusalIn(
  { settings }: Pick<BucketRef, "settings">,
  capability: Capability,
  what?: string,
): string | null {
  const refusal = kindRefusal(settings, capability, what);
  return refusal === null ? null : `ERR ${refusal}`;
}

/**
 * The error for a command in a quorum bucket, or null. MULTI itself is accepted, because a client may have sent the
 * commands behind it already. They would otherwise run one by one.
 */
export function quorumRefusal(
  { transactions, tracker }: ConnectedClient,
  bucket: BucketRef,
  entry: CommandInfo,
): string | null {
  const { name } = entry;
  if (entry.isScript === true) return refusalIn(bucket, "scripts", `a script (${name.toUpperCase()})`);
  if (entry.keys[0] === 0) return null;
  if (transactions.isQueueing) return refusalIn(bucket, "transactions", "MULTI");
  if (transactions.open !== null) return refusalIn(bucket, "transactions", "BEGIN");
  if (entry.isOnKeys && entry.isWrite && !PLAIN_WRITES.has(name))
    return refusalIn(bucket, COLLECTION_ROWS.has(name) ? "collections" : "computedWrites", name.toUpperCase());
  return tracker !== null && entry.isRead ? refusalIn(bucket, "tracking") : null;
}

/** The error for a channel or pattern of the keyspace notifications of a quorum bucket, or null. */
export function notificationRefusal(
  client: Pick<Subscriber, "login" | "session"> & Pick<ConnectedClient, "coordinator">,
  channel: Uint8Array,
): string | null {
  const label = channel[0] === 0x5f ? NOTIFICATION_CHANNEL.exec(text(channel))?.[1] : undefined;
  if (label === undefined) return null;
  const { coordinator, login, session } = client;
  const name = NUMBERED_BUCKETS.includes(label) ? selectedName(coordinator, label) : label;
  const bucket: BucketRef = label === "*" ? session.bucket : coordinator.buckets.ref(name);
  return login.principal.sees(bucket.name) ? refusalIn(bucket, "notifications") : null;
}
