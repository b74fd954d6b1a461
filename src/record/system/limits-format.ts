/**
 * The limits that influence results of commands. They are part of the log, so that every replica decides alike, now and
 * during a replay. Each shard stores them in its system bucket under `limits`.
 *
 *   offset  bytes
 *        0      4  the longest value that a computed one (APPEND, SETRANGE, a transaction) may have, u32
 */
import { viewOf } from "../../core/bytes/bytes.ts";

export const LIMITS_KEY = "limits";
const LIMITS_BYTES = 4;

export function encodeLimits(valueBytesMax: number): Uint8Array {
  const bytes = new Uint8Array(LIMITS_BYTES);
  viewOf(bytes).setUint32(0, valueBytesMax, true);
  return bytes;
}

/** The longest value; null if the bytes are invalid. */
export function decodeLimits(bytes: Uint8Array): number | null {
  if (bytes.length !== LIMITS_BYTES) return null;
  const valueBytesMax = viewOf(bytes).getUint32(0, true);
  return valueBytesMax === 0 ? null : valueBytesMax;
}
