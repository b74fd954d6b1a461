/**
 * CLIENT TRACKING: tells clients when a value that they may have cached has changed, on any node. An invalidation may
 * be needless, but none is missing:
 *
 *   - a key is registered before it is read, and an invalidation follows the replies to all earlier reads
 *   - when notices may have been lost, everything is invalidated; until they flow again, so is every key that is read
 *   - a put is answered before it is applied, so a client's own write is reported directly after its reply
 *
 * Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Waiter } from "../../cluster/api/request.ts";
import type { Write } from "../../cluster/api/write.ts";
import { hasPrefix, PrefixIndex } from "../../core/prefix-index.ts";
import type { Clock } from "../../env/clock.ts";
import { decodeCall } from "../../keys/collections/commands.ts";
import { isCollectionWrite } from "../../keys/collections/writes.ts";
import { writeRow } from "../../keys/command-table.ts";
import { Right } from "../../record/system/access-format.ts";
import { copyOf, rangeOf } from "../../record/command-format.ts";
import { IS_FURTHER, type NoticeReader, Want } from "../../record/notice-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { type KeyEventSink, KeyEvents } from "./key-events.ts";
import { TrackedKeys, trackedName } from "./tracked-keys.ts";
import type { TrackedPrefix, Tracker } from "./tracker.ts";

/** The facts that tracking reads from the row of a command. */
interface TrackedCommand {
  readonly keys: readonly [first: number, last: number, step: number];
  readonly findKeys?: (request: RequestArguments) => readonly number[];
  readonly isRead: boolean;
  readonly isWrite: boolean;
  readonly isScript?: boolean;
}

/** CLIENT TRACKING ON waits this long for the leaders. */
const START_MS_MAX = 1000;
/** A command with more keys invalidates everything instead. */
const COMMAND_KEYS_MAX = 16_384;
/** For NOLOOP: the commands on collections that write their key unless they fail. */
const ALWAYS_WRITING = new Set(["hset", "hmset", "hincrby", "hincrbyfloat", "lpush", "rpush", "lset"]);

export class Tracking implements KeyEventSink {
  readonly trackers = new Set<Tracker>();
  readonly keys: TrackedKeys;
  prefixCount = 0;
  readonly #clock: Clock;
  readonly #events: KeyEvents;
  readonly #prefixes = new PrefixIndex<TrackedPrefix>();
  /** The changed keys of this batch, for each prefix. */
  readonly #broadcasts = new Map<TrackedPrefix, Uint8Array[]>();
  readonly #starting = new Set<() => void>();
  /** Clients in broadcast mode may have cached values while no notices came. */
  #hasGap = false;
  #emptiedId = 0;

  constructor(coordinator: Coordinator, clock: Clock) {
    this.#clock = clock;
    this.#events = new KeyEvents(coordinator, this);
    this.keys = new TrackedKeys(coordinator, clock);
  }

  /** Adds a tracker, or prefixes to it. `started` runs when writes are reported, or after waiting in vain. */
  add(tracker: Tracker, prefixes: readonly Uint8Array[], started: () => void): void {
    this.trackers.add(tracker);
    for (const prefix of prefixes) {
      const tracked = { prefix, tracker };
      tracker.prefixes.push(tracked);
      this.#prefixes.add(tracked);
    }
    this.prefixCount += prefixes.length;
    this.#listen();
    if (!this.#events.isAsking) return started();
    this.#starting.add(started);
    this.#clock.after(START_MS_MAX, () => {
      if (!this.#starting.delete(started)) return;
      this.#hasGap = true;
      started();
    });
  }

  delete(tracker: Tracker): void {
    this.trackers.delete(tracker);
    this.#forget(tracker);
    for (const prefix of tracker.prefixes) this.#prefixes.delete(prefix);
    this.prefixCount -= tracker.prefixes.length;
    this.#listen();
  }

  /** Runs a command of a tracking client. */
  run(tracker: Tracker, entry: TrackedCommand, request: RequestArguments, execute: () => void): void {
    const isScript = entry.isScript === true;
    const isRead = (isScript || entry.isRead) && tracker.isCaching;
    const isWrite = !isScript && entry.isWrite && !tracker.options.noLoop && tracker.names.size > 0;
    const keys = isRead || isWrite ? keysOf(entry, request, isScript) : [];
    if (keys.length === 0) return execute();
    const bucket = tracker.client.session.bucket.name;
    if (isRead && tracker.client.transactions.open !== null) {
      // The value may be older than the registration, or an own write that is never committed.
      execute();
      return keys.length > COMMAND_KEYS_MAX ? this.#invalidateAll(tracker) : tracker.invalidate(keys);
    }
    const isReported = this.#events.isCovered && keys.length <= COMMAND_KEYS_MAX;
    if (isRead) tracker.readBuckets.add(bucket);
    if (isRead && isReported && tracker.options.mode !== "bcast") for (const key of keys) this.keys.add(tracker, key);
    execute();
    if (!isReported) this.#invalidateAll(tracker);
    else if (isRead) this.keys.evict();
    else for (const key of keys) if (this.keys.delete(tracker, trackedName(bucket, key))) tracker.invalidate([key]);
  }

  /**
   * For NOLOOP. Notices do not name the writer, so one notice of the key is left out for each write of the client. If
   * that is the notice of another write, the client's own one is reported in its place.
   */
  ownWrite(tracker: Tracker, write: Write, waiter: Waiter): Waiter {
    const { type, modifiers } = write;
    const key = copyOf(write.key);
    const name = trackedName(tracker.client.session.bucket.name, key);
    const isTracked = tracker.names.has(name) || tracker.prefixes.some(({ prefix }) => hasPrefix(key, prefix));
    if (!isTracked || !this.#events.isCovered) return waiter;
    const alwaysWrites = isCollectionWrite(type) && ALWAYS_WRITING.has(decodeCall(write.value)?.args[0] ?? "");
    tracker.ownWrites.set(name, (tracker.ownWrites.get(name) ?? 0) + 1);
    return {
      resolve: (tag, result) => {
        waiter.resolve(tag, result);
        const hasWritten = result.kind !== "error" && (alwaysWrites || writeRow(type)?.provesWrite(result, modifiers));
        if (hasWritten !== true && !tracker.takeOwnWrite(name)) tracker.invalidate([key]);
      },
    };
  }

  changed(bucket: string, notice: NoticeReader): void {
    if ((notice.flags & IS_FURTHER) !== 0) return;
    const key = notice.key();
    const isWrite = notice.event !== "expired";
    if (this.keys.count > 0) this.keys.invalidate(trackedName(bucket, key), isWrite);
    if (this.prefixCount === 0) return;
    this.#prefixes.visitMatches(key, 0, key.length, (prefix) => {
      const { tracker } = prefix;
      if (isWrite && tracker.ownWrites.size > 0 && tracker.takeOwnWrite(trackedName(bucket, key))) return;
      if (!tracker.client.login.principal.may(Right.read, bucket, rangeOf(key))) return;
      const keys = this.#broadcasts.get(prefix);
      if (keys === undefined) this.#broadcasts.set(prefix, [key]);
      else keys.push(key);
    });
  }

  batchEnded(): void {
    for (const [{ tracker }, keys] of this.#broadcasts) tracker.invalidate(keys);
    this.#broadcasts.clear();
  }

  /** Shards are emptied one after the other, so a client that reads in between gets another invalidation. */
  emptied(bucket: string | null, id: number): void {
    const isFirst = id !== this.#emptiedId;
    this.#emptiedId = id;
    for (const tracker of this.trackers) {
      const { readBuckets, client, options } = tracker;
      const hasRead = bucket === null ? readBuckets.size > 0 : readBuckets.has(bucket);
      const isSelected = bucket === client.session.bucket.name;
      // Other connections may fill the cache of a client in broadcast mode.
      const isBroadcast = options.mode === "bcast" && (bucket === null || client.login.principal.sees(bucket));
      if (hasRead || isBroadcast || (isFirst && isSelected)) this.#invalidateAll(tracker);
    }
  }

  lost(): void {
    this.#hasGap = true;
    for (const tracker of this.trackers) this.#invalidateAll(tracker);
  }

  covered(): void {
    if (this.#hasGap)
      for (const tracker of this.trackers) if (tracker.prefixes.length > 0) this.#invalidateAll(tracker);
    this.#hasGap = false;
    for (const started of this.#starting) started();
    this.#starting.clear();
  }

  #invalidateAll(tracker: Tracker): void {
    this.#forget(tracker);
    tracker.invalidate(null);
  }

  #forget(tracker: Tracker): void {
    for (const name of tracker.names) this.keys.delete(tracker, name);
    tracker.readBuckets.clear();
    tracker.ownWrites.clear();
  }

  #listen(): void {
    this.#events.want(this.trackers.size === 0 ? 0 : Want.writes | (this.prefixCount > 0 ? Want.expiry : 0));
  }
}

/** Views of the command's keys, or of those that a script declares. It stops at one more than the limit. */
function keysOf(entry: TrackedCommand, request: RequestArguments, isScript: boolean): Uint8Array[] {
  if (entry.findKeys !== undefined)
    return entry
      .findKeys(request)
      .slice(0, COMMAND_KEYS_MAX + 1)
      .map((at) => request.view(at));
  const [first, end, step] = isScript ? [3, 2 + Math.max(0, Number(request.integer(2) ?? 0)), 1] : entry.keys;
  const last = end < 0 ? request.count + end : Math.min(end, request.count - 1);
  const keys: Uint8Array[] = [];
  for (let i = first; first > 0 && i <= last && keys.length <= COMMAND_KEYS_MAX; i += step) keys.push(request.view(i));
  return keys;
}
