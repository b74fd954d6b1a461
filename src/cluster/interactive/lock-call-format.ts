/**
 * The bodies of the leader calls about the locks of interactive transactions, encoded by core/bytes/message-fields.ts.
 *
 *   lockKeys       LOCK_CALL   ok: granted; nil: still waiting, ask again; DEADLOCK
 *   renewKeys      the owner's id as UTF-8   ok
 *   unlockKeys     the same    ok
 *   listKeyLocks   empty       bytes: LOCK_ROWS
 *
 * The name of a lock has a character for each byte of a key:
 *
 *   bucket id:hash:key    a key. Only a long key has a hash, and is cut.
 *   bucket id:<high:low   the keys from `low` on and below `high`, which is hex. Empty: no bound.
 *
 * Any thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { type Field, flag, list, nullable, record, u32, u64, words } from "../../core/bytes/message-fields.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { type KeyRange, successorOf } from "../../core/key-bounds.ts";

/** A leader frees the locks of a transaction whose node has been silent for this long. */
export const LEASE_MS = 3_000;
/** Other writes wait this long for a lock that a program has asked for. */
export const DELAY_MS_MAX = 1_000;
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

export function lockName(bucket: number, key: Uint8Array): string {
  if (key.length <= NAME_KEY_BYTES_MAX) return `${bucket}::${byteString(key)}`;
  return `${bucket}:${murmur3(key, 0, key.length, 0)}:${byteString(key.subarray(0, NAME_KEY_BYTES_MAX))}`;
}

/** Long bounds are cut like long keys, and so that the range does not shrink. */
export function rangeLockName(bucket: number, { low, high }: KeyRange): string {
  const end =
    high !== null && high.length > NAME_KEY_BYTES_MAX ? successorOf(high.subarray(0, NAME_KEY_BYTES_MAX)) : high;
  return `${bucket}:<${end?.toHex() ?? ""}:${byteString(low.subarray(0, NAME_KEY_BYTES_MAX))}`;
}

export function isRangeName(name: string): boolean {
  return name[name.indexOf(":") + 1] === "<";
}

/** For a range, the key is its lower bound. */
export function keyIn(name: string): { readonly bucket: number; readonly key: Uint8Array } {
  const [bucket, , ...key] = name.split(":");
  return { bucket: Number(bucket), key: bytesOfString(key.join(":")) };
}

/** The keys of a lock, as strings that sort by bucket and key: from `low` on, and below `high`. */
export interface Span {
  readonly low: string;
  readonly high: string;
}

export function spanOf(name: string): Span {
  const [bucket, middle = "", ...key] = name.split(":");
  const low = `${bucket}:${key.join(":")}`;
  if (!isRangeName(name)) return { low, high: `${low}\0` };
  const high = middle.slice(1).replace(/../g, (digits) => String.fromCharCode(Number.parseInt(digits, 16)));
  // The semicolon sorts directly after the colon.
  return { low, high: high === "" ? `${bucket};` : `${bucket}:${high}` };
}

/** Throws PROTOCOL. */
export function decodeBody<Value>(field: Field<Value>, bytes: Uint8Array): Value {
  return field.read(new ByteReader("PROTOCOL", "a call about locks").over(bytes));
}
