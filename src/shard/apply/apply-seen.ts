/**
 * Stores the time of a consumer's poll in its seen page (record/collections/stream-format.ts). The head stays as it is,
 * so the stream gets no version, change or notification, and no transaction conflicts. Shard thread.
 */
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { callKeys, rowOfCall } from "../../keys/collections/commands.ts";
import { readCollection } from "../../keys/collections/reading.ts";
import { SEEN_PAGE_READ } from "../../keys/collections/streams/group-commands.ts";
import { SEEN_NOTE } from "../../record/collections/garbage-format.ts";
import { encodePage, pageKey } from "../../record/collections/page-format.ts";
import { encodeSeen } from "../../record/collections/stream-format.ts";
import { rangeOf } from "../../record/command-format.ts";
import { errorResult, NIL, OK, type Result } from "../../record/result.ts";
import { isVisible, VersionKind } from "../../record/version.ts";
import { pageReader } from "../collection-versions.ts";
import type { CommandContext } from "../command-context.ts";

const INVALID = errorResult("INVALID_ARGUMENT", "this names no consumer");

/** Result: ok, or nil if the consumer cannot have a seen page. */
export function applySeen(context: CommandContext): Result | null {
  const note = decodeWhole(SEEN_NOTE, context.command.value());
  if (note === null || rowOfCall(rangeOf(note.call)) !== SEEN_PAGE_READ) return INVALID;
  const place = context.fences.has(note.bucket) ? NIL : locate(context, note.bucket, note.call);
  if (place.kind !== "reply" || place.reply === null) return NIL;
  const key = pageKey(...(place.reply as [id: string, number: number]));
  const page = encodePage(encodeSeen(context.nowMs));
  if (!context.hasRoom(key.length + page.length, 1)) return null;
  context.set(pageSpaceOf(note.bucket), key, page, 0);
  return OK;
}

function locate({ store, nowMs, valueBytesMax, damage }: CommandContext, bucket: number, query: Uint8Array): Result {
  const [key] = callKeys(rangeOf(query));
  try {
    if (key === undefined || !store.findKey(bucket, key) || store.kind !== VersionKind.stream) return NIL;
    if (!isVisible(store.kind, store.expiryMs, nowMs)) return NIL;
    return readCollection(store, { metadataOnly: false, query }, pageReader(store, bucket, nowMs, valueBytesMax));
  } catch (cause) {
    // No write depends on a seen page, so a damaged replica may keep the earlier time until the next poll.
    if (cause instanceof EnvelopeError && damage.onDamage(cause)) return NIL;
    throw cause;
  }
}
