/**
 * Redis's keyspace notifications: the writes of the whole cluster as messages for the subscribers of this node.
 * Channels name a bucket by its number if it has one, and otherwise by its name. Main thread only.
 */
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { concatBytes, utf8 } from "../../core/bytes/bytes.ts";
import {
  IS_COPY,
  IS_MOVE,
  IS_NEW,
  type KeyEvent,
  type NoticeReader,
  REMOVES_EXPIRY,
  SETS_EXPIRY,
  Want,
} from "../../record/notice-format.ts";
import type { Channels } from "./channels.ts";
import { type KeyEventSink, KeyEvents } from "./key-events.ts";
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";

type Event = KeyEvent | "new" | "move_from" | "move_to";

const CLASSES = {
  $: ["set", "incrby", "incrbyfloat", "append", "setrange", "setbit", "pfadd"],
  g: ["del", "expire", "persist", "rename_from", "rename_to", "copy_to", "move_from", "move_to", "restore"],
  // Redis counts hexpired among the events of hashes, and Valkey among those of expiry.
  x: ["expired", "hexpired"],
  e: ["evicted"],
  n: ["new"],
  h: ["hset", "hdel", "hincrby", "hincrbyfloat", "hexpire", "hpersist", "hexpired"],
  l: ["lpush", "rpush", "lpop", "rpop", "linsert", "lset", "lrem", "ltrim", "sortstore"],
  s: ["sadd", "srem", "spop", "sinterstore", "sunionstore", "sdiffstore"],
  z: [
    ...["zadd", "zincr", "zrem", "zremrangebyscore", "zremrangebyrank", "zremrangebylex", "zpopmin", "zpopmax"],
    ...["zinterstore", "zunionstore", "zdiffstore", "zrangestore", "georadiusstore", "geosearchstore"],
  ],
  t: [
    ...["xadd", "xtrim", "xdel", "xsetid", "xgroup-create", "xgroup-setid", "xgroup-destroy"],
    ...["xgroup-createconsumer", "xgroup-delconsumer"],
  ],
};

/** Whether the setting asks for events other than those of expiry. */
export function notifiesOfWrites(setting: string): boolean {
  return setting !== "" && /[KE]/.test(setting) && /[g$nlshzt]/.test(expandedFlags(setting));
}

export class KeyspaceNotifications implements KeyEventSink {
  readonly #channels: Channels;
  readonly #events: KeyEvents;
  /** The numbered databases, each of which may select another bucket. */
  readonly #numbered: readonly BucketRef[];
  #flags = "";
  #wanted: ReadonlySet<string> = new Set();

  constructor(coordinator: Coordinator, channels: Channels) {
    this.#channels = channels;
    this.#events = new KeyEvents(coordinator, this);
    this.#numbered = NUMBERED_BUCKETS.map((number) => coordinator.buckets.ref(number));
  }

  configure(setting: string): void {
    const flags = expandedFlags(setting);
    const isOn = /[KE]/.test(flags) && /[g$xenlshzt]/.test(flags);
    const wants = Want.writes | (/[xh]/.test(flags) ? Want.expiry : 0) | (flags.includes("n") ? Want.newKeys : 0);
    this.#flags = flags;
    this.#wanted = new Set(
      Object.entries(CLASSES).flatMap(([letter, events]) => (flags.includes(letter) ? events : [])),
    );
    this.#events.want(isOn ? wants : 0);
  }

  changed(bucket: string, notice: NoticeReader): void {
    const { channel, pattern } = this.#channels.topics;
    if (channel.size === 0 && pattern.size === 0) return;
    const key = notice.key();
    if ((notice.flags & IS_NEW) !== 0) this.#notify(bucket, key, "new");
    this.#notify(bucket, key, notice.event);
    if ((notice.flags & SETS_EXPIRY) !== 0) this.#notify(bucket, key, "expire");
    if ((notice.flags & REMOVES_EXPIRY) !== 0) this.#notify(bucket, key, "persist");
    if ((notice.flags & IS_MOVE) !== 0) this.#notify(bucket, key, notice.event === "del" ? "move_from" : "move_to");
    if ((notice.flags & IS_COPY) !== 0) this.#notify(bucket, key, "copy_to");
  }

  #notify(bucket: string, key: Uint8Array, event: Event): void {
    if (!this.#wanted.has(event)) return;
    const label = this.#numbered.find(({ selects }) => selects === bucket)?.name ?? bucket;
    const send = (channel: Uint8Array, payload: Uint8Array): void =>
      void this.#channels.deliver({ bucket, channel, payload, isSharded: false }, key, true);
    if (this.#flags.includes("K")) send(concatBytes([utf8(`__keyspace@${label}__:`), key]), utf8(event));
    if (this.#flags.includes("E")) send(utf8(`__keyevent@${label}__:${event}`), key);
  }
}

// The value of Redis's setting `notify-keyspace-events`: one letter for each class of events.

/** The classes that `A` stands for, and the other letters, in the order in which Redis shows them. */
const ALL_CLASSES = "g$lshzxetd";
const OTHERS = "nKEm";

/** Each letter once and in order, with `A` expanded. */
function expandedFlags(flags: string): string {
  const given = flags.includes("A") ? flags + ALL_CLASSES : flags;
  return [...(ALL_CLASSES + OTHERS)].filter((letter) => given.includes(letter)).join("");
}

export function shownFlags(flags: string): string {
  return expandedFlags(flags).replace(ALL_CLASSES, "A");
}
