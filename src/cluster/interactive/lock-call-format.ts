/**
 * The bodies of the leader calls about the locks of interactive transactions, encoded by core/bytes/message-fields.ts.
 *
 *   lockKeys       LOCK_CALL   ok: granted; nil: still waiting, ask again; DEADLOCK
 *   renewKeys      the owner's id as UTF-8   ok
 *   unlockKeys     the same    ok
 *   listKeyLocks   empty       bytes: LOCK_ROWS
 *
 * Any thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { type Field, flag, list, nullable, record, u32, u64, words } from "../../core/bytes/message-fields.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";

/** A leader frees the locks of a transaction whose node has been silent for this long. */
export const LEASE_MS = 3_000;
/** The rest of a longer key is replaced by a hash. A collision causes only a needless wait. */
const NAME_KEY_BYTES_MAX = 128;

const OWNER = record({ id: words, beganMs: u64 });

export const LOCK_CALL = record({
  owner: OWNER,
  isHolding: flag,
  isCommitting: flag,
  /** How long a write from outside a transaction waits for these locks. */
  delayMs: u32,
  keys: list(record({ name: words, isExclusive: flag }), 5),
});

export const LOCK_ROWS = list(
  record({ name: words, owner: OWNER, isExclusive: flag, waitsFor: nullable(list(words, 4)) }),
  18,
);

/** "bucket id:hash:key", with a character for each byte of the key. */
export function lockName(bucket: number, key: Uint8Array): string {
  if (key.length <= NAME_KEY_BYTES_MAX) return `${bucket}::${byteString(key)}`;
  return `${bucket}:${murmur3(key, 0, key.length, 0)}:${byteString(key.subarray(0, NAME_KEY_BYTES_MAX))}`;
}

export function keyIn(name: string): { readonly bucket: number; readonly key: Uint8Array } {
  const [bucket, , ...key] = name.split(":");
  return { bucket: Number(bucket), key: Uint8Array.from(key.join(":"), (character) => character.charCodeAt(0)) };
}

/** Throws PROTOCOL. */
export function decodeBody<Value>(field: Field<Value>, bytes: Uint8Array): Value {
  return field.read(new ByteReader("PROTOCOL", "a call about locks").over(bytes));
}
