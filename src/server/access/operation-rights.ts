/**
 * The rights that each operation needs, in any protocol. Those of a write stand in its row in keys/. The node that
 * holds the connection checks them, once; nodes trust each other's forwarded operations.
 */
import { writeRow } from "../../keys/command-table.ts";
import { NamedKeyCommand, rangeOf } from "../../record/command-format.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { byteString, text } from "../../core/bytes/bytes.ts";
import { globPrefix } from "../../core/text/glob.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { Principal } from "./principal.ts";
import { selectedName } from "./bucket-name.ts";

const { read, write, admin } = Right;

/** The rights on the key, for operations without a row. A shared lock delays writers too, so it needs `write`. */
const KEY_RIGHTS = { get: read, getField: read, metadata: read, lock: write } as const;

/** The rights on the bucket as a whole. `scan` needs its right only on the scanned prefix. */
const BUCKET_RIGHTS = {
  scan: read,
  countKeys: read,
  createBucket: admin,
  configureBucket: admin,
  dropBucket: admin,
  emptyBucket: admin,
} as const;

const RIGHTS_BY_NAME = new Map<string, number>([
  ...Object.entries(KEY_RIGHTS),
  ...Object.entries(NamedKeyCommand).map(([name, type]) => [name, writeRow(type)!.rights] as const),
]);

export type KeyOperationName = keyof typeof KEY_RIGHTS | keyof typeof NamedKeyCommand;
export type BucketOperationName = keyof typeof BUCKET_RIGHTS;

/** `tellsValue`: it also returns the old value, or is done only if the old value equals a given one. */
export function keyRights(operation: KeyOperationName, tellsValue = false): number {
  return RIGHTS_BY_NAME.get(operation)! | (tellsValue ? read : 0);
}

export function bucketRights(operation: BucketOperationName): number {
  return BUCKET_RIGHTS[operation];
}

// The right to subscribe. Each message is checked again when it is delivered (messages/channels.ts).

/** The server's own channels and those of Sentinels. A login is enough for them. */
const OWN_CHANNEL = /^(?:__key|__redis__|[+-])/;
const OWN_CHANNEL_BYTES = 9;
/** A channel of keyspace notifications, up to its key or event. */
const KEYSPACE_CHANNEL = /^(__key(?:space|event)@)(.+?)__:/s;

export function isOwnChannel(name: Uint8Array): boolean {
  return OWN_CHANNEL.test(text(name.subarray(0, OWN_CHANNEL_BYTES)));
}

export function maySubscribe(
  principal: Principal,
  bucket: string,
  request: RequestArguments,
  arePatterns: boolean,
): boolean {
  for (let i = 1; i < request.count; i++) {
    const name = arePatterns ? globPrefix(request.view(i)) : request.view(i);
    if (!isOwnChannel(name) && !principal.may(Right.read, bucket, rangeOf(name))) return false;
  }
  return principal.isLoggedIn;
}

/** False if the channel's name holds a bucket or a key that the user may not read. */
export function mayKnowOf(principal: Principal, channel: Uint8Array, numbers: Pick<Coordinator, "buckets">): boolean {
  const [head, kind = "", label = ""] = KEYSPACE_CHANNEL.exec(byteString(channel)) ?? [];
  if (head === undefined) return true;
  const name = text(channel.subarray(kind.length, kind.length + label.length));
  const bucket = selectedName(numbers, name);
  if (kind === "__keyevent@") return principal.sees(bucket);
  return principal.may(Right.read, bucket, rangeOf(channel.subarray(head.length)));
}

/** Needed on the whole bucket, because paths and blocks show the hashes of other keys. `trust` needs only a login. */
export const INTEGRITY_RIGHTS: number = Right.read;
