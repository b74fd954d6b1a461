/** The message Entry of envelopedb.proto. Modules load it before the library of gRPC. */
import type { ScanReplyEntry } from "../../wire/binary-messages.ts";

export function entryMessage({ key, value, expiryMs, keyType }: ScanReplyEntry) {
  return { key, value, expiresAtMs: BigInt(expiryMs), keyType: keyType ?? "" };
}
