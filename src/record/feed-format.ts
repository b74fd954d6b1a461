/**
 * The change feed of one bucket in one shard. It is a companion space (core/companions.ts). Numbers in keys are
 * big-endian.
 *
 *   key                          value
 *   1                            head: u64 sequence of the last change
 *   2, u64 sequence, 1           a change; sequences count from 1 without gaps
 *   2, u64 sequence, 2 or 3      its value (2) and previous value (3), if they are stored apart
 *   3, key                       timer of a key that will expire: u64 expiry, then its value. That of a
 *                                collection has no value, and the kind of its version
 *   4, u64 expiry, key           empty: the timers in the order of time
 *
 *   change   u8 type with TYPE_BITS, u8 stored apart, u32 stamp high, u32 stamp low, u64 expiry, blob key,
 *            optional blob value, optional blob previous value; values that are stored apart are empty here
 *   page     u32 bucket, u32 epoch, u64 head, u64 last sequence examined, u32 count, then each: u64 sequence, change
 */
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { type Field, list, record, u32, u64, type ValueOf } from "../core/bytes/message-fields.ts";
import { type CollectionType, keyTypeIn, typeBits, withKeyType } from "../core/key-types.ts";

const KeyKind = { head: 1, change: 2, timer: 3, due: 4 } as const;
export const ChangePart = { record: 1, value: 2, previous: 3 } as const;
/** A type is stored as its position in this list, from 1. */
const TYPES = ["put", "delete", "expire"] as const;
const NUMBER_BYTES = 8;
const TWO_32 = 0x1_0000_0000;
const CHANGE_BYTES_MIN = 24;

export const HEAD_KEY: Uint8Array = Uint8Array.of(KeyKind.head);
/** A key above all keys of a feed. */
export const FEED_END: Uint8Array = Uint8Array.of(0xff);

export interface Change {
  readonly type: (typeof TYPES)[number];
  readonly isApart: boolean;
  readonly stampHigh: number;
  readonly stampLow: number;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly previous: Uint8Array | null;
  /** Only for a collection. The value of its put is empty, and it is never a previous value. */
  readonly keyType?: CollectionType | undefined;
}

export function encodeChange(change: Change, into: ByteWriter): void {
  into.u8((TYPES.indexOf(change.type) + 1) | typeBits(change.keyType));
  into.u8(change.isApart ? 1 : 0);
  into.u32(change.stampHigh);
  into.u32(change.stampLow);
  into.u64(change.expiryMs);
  into.blob(change.key);
  into.optionalBlob(change.value);
  into.optionalBlob(change.previous);
}

/** The bytes of the result are views. Throws the reader's error. */
export function decodeChange(from: ByteReader): Change {
  const bits = from.u8();
  const keyType = keyTypeIn(bits);
  const type = TYPES[bits - typeBits(keyType) - 1];
  if (type === undefined) throw from.invalid("a change of unknown type");
  const change = {
    type,
    isApart: from.flag(),
    stampHigh: from.u32(),
    stampLow: from.u32(),
    expiryMs: from.u64(),
    key: from.blob(),
    value: from.optionalBlob(),
    previous: from.optionalBlob(),
  };
  return withKeyType(change, keyType);
}

export interface NumberedChange {
  readonly sequence: number;
  readonly change: Change;
}

const NUMBERED_CHANGE: Field<NumberedChange> = {
  write({ sequence, change }, into) {
    into.u64(sequence);
    encodeChange(change, into);
  },
  read: (from) => ({ sequence: from.u64(), change: decodeChange(from) }),
};

/** The answer to a read of a feed. `epoch` differs each time the feed is switched on. */
export const FEED_PAGE = record({
  bucket: u32,
  epoch: u32,
  head: u64,
  through: u64,
  changes: list(NUMBERED_CHANGE, NUMBER_BYTES + CHANGE_BYTES_MIN),
});
export type FeedPage = ValueOf<typeof FEED_PAGE>;

export function changeKey(sequence: number, part: number): Uint8Array {
  const key = numberedKey(KeyKind.change, sequence, 1);
  key[1 + NUMBER_BYTES] = part;
  return key;
}

export function timerKey(userKey: Uint8Array): Uint8Array {
  const key = new Uint8Array(1 + userKey.length);
  key[0] = KeyKind.timer;
  key.set(userKey, 1);
  return key;
}

export function dueKey(expiryMs: number, userKey: Uint8Array): Uint8Array {
  const key = numberedKey(KeyKind.due, expiryMs, userKey.length);
  key.set(userKey, 1 + NUMBER_BYTES);
  return key;
}

export function userKeyOfDue(key: Uint8Array): Uint8Array {
  return key.slice(1 + NUMBER_BYTES);
}

function numberedKey(kind: number, number: number, moreBytes: number): Uint8Array {
  const key = new Uint8Array(1 + NUMBER_BYTES + moreBytes);
  const high = Math.floor(number / TWO_32);
  key[0] = kind;
  for (let i = 0; i < 4; i++) {
    key[4 - i] = high >>> (8 * i);
    key[8 - i] = number >>> (8 * i);
  }
  return key;
}
