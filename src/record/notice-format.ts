/**
 * Notices: what the leader of a shard reports about the writes that it has applied, to the nodes that listen. They are
 * not stored. A batch is a run of
 *
 *   u8 kind, u32 bucket, blob key, then
 *     1 key event   u8 event (position in KEY_EVENTS, from 1), u8 flags; builds ignore those that they do not know
 *     2 change      u32 epoch, u64 sequence, blob change (feed-format.ts); empty if it has to be read from the feed
 *     3 emptied     nothing; the key is empty
 *     4 moved       the same, for an id that a move has fenced
 */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { list, record, u32, type ValueOf } from "../core/bytes/message-fields.ts";
import { FEED_FILTER } from "./feed-filter-format.ts";
import { type Change, decodeChange } from "./feed-format.ts";

export const NoticeKind = { key: 1, change: 2, emptied: 3, moved: 4 } as const;

/** Named as in Redis's keyspace notifications. */
const KEY_EVENTS = [
  ...(["set", "del", "expire", "persist", "expired", "incrby", "incrbyfloat", "append", "setrange", "setbit"] as const),
  ...(["rename_from", "rename_to", "copy_to"] as const),
  ...(["hset", "hdel", "hincrby", "hincrbyfloat", "lpush", "rpush", "lpop", "rpop", "linsert", "lset"] as const),
  ...(["lrem", "ltrim", "sortstore", "sadd", "srem", "spop", "sinterstore", "sunionstore", "sdiffstore"] as const),
  ...(["zadd", "zincr", "zrem", "zremrangebyscore", "zremrangebyrank", "zremrangebylex", "zpopmin"] as const),
  ...(["zpopmax", "zinterstore", "zunionstore", "zdiffstore", "zrangestore", "georadiusstore"] as const),
  ...(["geosearchstore", "xadd", "xtrim", "xdel", "xsetid", "xgroup-create", "xgroup-setid"] as const),
  ...(["xgroup-destroy", "xgroup-createconsumer", "xgroup-delconsumer", "pfadd", "restore"] as const),
  // A change for which Redis has no event, such as that of XACK. Only tracking uses it.
  "changed" as const,
  ...(["hexpire", "hpersist", "hexpired"] as const),
  "evicted" as const,
];
export type KeyEvent = (typeof KEY_EVENTS)[number];

const EVENT_CODES = new Map(KEY_EVENTS.map((event, i) => [event, String.fromCharCode(i + 1)]));

/** Commands on collections name their events themselves. A list of events is a string of these characters. */
export function eventCode(event: KeyEvent): string {
  return EVENT_CODES.get(event)!;
}

export function eventOfCode(code: string): KeyEvent {
  return KEY_EVENTS[code.charCodeAt(0) - 1] ?? "changed";
}

/** The key had no value. Set only with `Want.newKeys`. */
export const IS_NEW = 1;
/** The write also sets an expiry, or removes one. */
export const SETS_EXPIRY = 2;
export const REMOVES_EXPIRY = 4;
/** A `set` or `del` that is part of a move, or a `set` that is a copy from another bucket. */
export const IS_MOVE = 8;
export const IS_COPY = 16;
/** A further event of a write or an expiry that a neighbouring notice reports. */
export const IS_FURTHER = 32;

/**
 * The cause of a version is the type of its command, or one of the first two. `withExpiry` is added if several commands
 * of a transaction have written the key, and one of them has set or removed its expiry.
 */
export const Cause = { move: 126, copyToBucket: 127, withExpiry: 128 } as const;

/** Bits that select key events. They apply to all buckets, and the others need `writes`. */
export const Want = { writes: 1, expiry: 2, newKeys: 4 } as const;

/** The notices that a listener needs: bits of `Want`, and the buckets whose changes it follows. */
export const INTEREST = record({ wants: u32, feeds: list(FEED_FILTER, 12) });
export type Interest = ValueOf<typeof INTEREST>;

export function joinedInterest(interests: readonly Interest[]): Interest {
  const feeds = interests.flatMap((one) => one.feeds);
  return { wants: interests.reduce((all, { wants }) => all | wants, 0), feeds };
}

export function isEmptyInterest({ wants, feeds }: Interest): boolean {
  return wants === 0 && feeds.length === 0;
}

export function beginNotice(kind: number, bucket: number, key: Uint8Array, into: ByteWriter): void {
  into.u8(kind);
  into.u32(bucket);
  into.blob(key);
}

export function endKeyNotice(event: KeyEvent, flags: number, into: ByteWriter): void {
  into.u8(KEY_EVENTS.indexOf(event) + 1);
  into.u8(flags);
}

export function endChangeNotice(epoch: number, sequence: number, change: Uint8Array, into: ByteWriter): void {
  into.u32(epoch);
  into.u64(sequence);
  if (change.length === 0) into.u32(0);
  else into.blob(change);
}

/** Walks a batch without allocating. The fields describe the current notice. Throws PROTOCOL. */
export class NoticeReader {
  kind = 0;
  bucket = 0;
  keyStart = 0;
  keyEnd = 0;
  event: KeyEvent = "set";
  flags = 0;
  epoch = 0;
  sequence = 0;
  #changeStart = 0;
  readonly #from = new ByteReader("PROTOCOL", "a batch of notices");
  readonly #change = new ByteReader("PROTOCOL", "a change");

  get bytes(): Uint8Array {
    return this.#from.bytes;
  }

  over(batch: Uint8Array): this {
    this.#from.over(batch);
    return this;
  }

  /** False at the end. */
  next(): boolean {
    const from = this.#from;
    if (from.remaining === 0) return false;
    this.kind = from.u8();
    this.bucket = from.u32();
    this.keyStart = from.skip(from.u32());
    this.keyEnd = from.offset;
    if (this.kind === NoticeKind.change) {
      this.epoch = from.u32();
      this.sequence = from.u64();
      this.#changeStart = from.skip(from.u32());
    } else if (this.kind === NoticeKind.key) {
      const event = KEY_EVENTS[from.u8() - 1];
      if (event === undefined) throw from.invalid("an unknown event");
      this.event = event;
      this.flags = from.u8();
    } else if (this.kind !== NoticeKind.emptied && this.kind !== NoticeKind.moved)
      throw from.invalid("a notice of unknown kind");
    return true;
  }

  key(): Uint8Array {
    return this.bytes.subarray(this.keyStart, this.keyEnd);
  }

  /** The change of the current notice; null if it has to be read from the feed. */
  change(): Change | null {
    const { bytes, offset } = this.#from;
    return offset === this.#changeStart ? null : decodeChange(this.#change.over(bytes, this.#changeStart, offset));
  }
}
