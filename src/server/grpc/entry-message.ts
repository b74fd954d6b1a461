/** The message Entry of envelopedb.proto, and the size of pages. Modules load it before the library of gRPC. */
import type { ScanReplyEntry } from "../../wire/binary-messages.ts";
import { LongValue } from "../http/calls/long-values.ts";

/** Generated clients refuse a longer message. */
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
/** The most bytes that a field takes besides its text or bytes. */
const FIELD_BYTES_MAX = 11;

/** Cuts a page into one or more parts that fit into a message, which may repeat the token of its last item. */
export function* fittingParts<Item extends object>(items: readonly Item[]): Generator<Item[]> {
  let part: Item[] = [];
  let byteCount = 0;
  for (const item of items) {
    let itemBytes = FIELD_BYTES_MAX;
    for (const field of Object.values(item)) itemBytes += FIELD_BYTES_MAX + lengthOf(field);
    const endBytes = 2 * FIELD_BYTES_MAX + ("token" in item ? String(item.token).length : 0);
    if (part.length > 0 && byteCount + itemBytes + endBytes > MESSAGE_BYTES_MAX) {
      yield part;
      part = [];
      byteCount = 0;
    }
    part.push(item);
    byteCount += itemBytes;
  }
  yield part;
}

function lengthOf(field: unknown): number {
  if (typeof field === "string") return Buffer.byteLength(field);
  return field instanceof Uint8Array ? (LongValue.of(field)?.bytes ?? field).length : 0;
}

export function entryMessage({ key, value, expiryMs, keyType }: ScanReplyEntry) {
  return { key, value, expiresAtMs: BigInt(expiryMs), keyType: keyType ?? "" };
}
