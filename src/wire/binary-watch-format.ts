/**
 * The bodies of a watch in the binary protocol.
 *
 *   watch     [deadlineMs, bucket str, key bin, isPrefix bool, since str or nil, withPrevious bool, credits]
 *   changes   [token str, [change…]]
 *             change: [type: place in TYPES from 1, key bin, value bin or nil, previous bin or nil, expiryMs, version uint,
 *                      token str]
 */
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import type { ChangesReply, WatchReplyChange, WatchRequest } from "./binary-messages.ts";
import { closeFields, openFields, placeIn } from "./binary-operation-format.ts";
import {
  type PackReader,
  packArray,
  packBoolean,
  packBytes,
  packInteger,
  packNil,
  packText,
  packWide,
} from "./message-pack.ts";

const U32_MAX = 0xffff_ffff;
const NAME_BYTES_MAX = 1024;
const TOKEN_BYTES_MAX = 1024 * 1024;
const TYPES = ["put", "delete", "expire"] as const;

export function encodeWatch(watch: WatchRequest, into: ByteWriter): void {
  packArray(into, 7);
  packInteger(into, watch.deadlineMs);
  packText(into, watch.bucket);
  packBytes(into, watch.key);
  packBoolean(into, watch.isPrefix);
  if (watch.since === null) packNil(into);
  else packText(into, watch.since);
  packBoolean(into, watch.withPrevious);
  packInteger(into, watch.credits);
}

export function decodeWatch(deadlineMs: number, from: PackReader): WatchRequest {
  return {
    type: "watch",
    deadlineMs,
    bucket: from.text(NAME_BYTES_MAX),
    key: from.bytes(),
    isPrefix: from.boolean(),
    since: from.nil() ? null : from.text(TOKEN_BYTES_MAX),
    withPrevious: from.boolean(),
    credits: from.count(U32_MAX),
  };
}

export function encodeChanges({ token, changes }: ChangesReply, into: ByteWriter): void {
  packArray(into, 2);
  packText(into, token);
  packArray(into, changes.length);
  for (const change of changes) {
    packArray(into, 7);
    packInteger(into, TYPES.indexOf(change.type) + 1);
    packBytes(into, change.key);
    packOptional(into, change.value);
    packOptional(into, change.previous);
    packInteger(into, change.expiryMs);
    packWide(into, change.version);
    packText(into, change.token);
  }
}

export function decodeChanges(from: PackReader): ChangesReply {
  const token = from.text(TOKEN_BYTES_MAX);
  const changes: WatchReplyChange[] = [];
  for (let left = from.array(U32_MAX); left > 0; left--) {
    const extra = openFields(from, 7);
    changes.push({
      type: placeIn(TYPES, from),
      key: from.bytes(),
      value: from.nil() ? null : from.bytes(),
      previous: from.nil() ? null : from.bytes(),
      expiryMs: from.count(),
      version: from.unsigned(),
      token: from.text(TOKEN_BYTES_MAX),
    });
    closeFields(from, extra);
  }
  return { type: "changes", token, changes };
}

function packOptional(into: ByteWriter, bytes: Uint8Array | null): void {
  if (bytes === null) packNil(into);
  else packBytes(into, bytes);
}
