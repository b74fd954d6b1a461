/**
 * A *mark* names the scripts whose writes a transaction commits. Only members without Feature.receipts send one, and
 * then look for it in their own log. It is the key of the transaction's first condition, `absent`. No such key exists.
 *
 *   8 bytes   MAGIC
 *   u16       shard
 *   u64       term: no other leader may propose the transaction
 *   for each script: 10 bytes that only the sender reads
 *
 * Little-endian. Any thread.
 */
import { getU64, viewOf } from "../../core/bytes/bytes.ts";
import type { ByteRange } from "../command-format.ts";
import { firstAbsentKey } from "../transaction-format.ts";

const MAGIC = Uint8Array.of(0xff, 0x00, 0x9c, 0xe1, 0x6d, 0x61, 0x72, 0x6b);
const HEADER_BYTES = MAGIC.length + 10;
const SCRIPT_BYTES = 10;

export interface Mark {
  readonly shard: number;
  readonly term: number;
}

/** The mark of an encoded transaction, or null. */
export function markIn(transaction: ByteRange): Mark | null {
  const key = firstAbsentKey(transaction);
  if (key === null || MAGIC.some((byte, at) => key[at] !== byte)) return null;
  if (key.length < HEADER_BYTES || (key.length - HEADER_BYTES) % SCRIPT_BYTES !== 0) return null;
  const view = viewOf(key);
  return { shard: view.getUint16(MAGIC.length, true), term: getU64(view, MAGIC.length + 2) };
}
