/**
 * Records what a command changes in the feeds of its buckets (record/feed-format.ts).
 *
 * The records may need many memtables: a transaction can delete a thousand values of the largest size. So room for them cannot be
 * reserved. Instead the store *stages* the command's versions, and they are inserted last:
 *
 *   for each bucket: changes → head → timers        then all staged versions together
 *
 * A memtable may be frozen between any two steps. The flushed position is then before the command, so after a crash the command
 * runs again, on unchanged keys. It writes the same changes again, unless the head has its stamp. Writing timers is idempotent.
 *
 * A compaction drops an expired value at different times on different replicas. A timer keeps it until its expiry is recorded: by
 * the next write of the key, or by the command `noteExpiry` (due-timers.ts). Shard thread.
 */
import { NewVersion } from "../../bridge/memtable/new-version.ts";
import { assert } from "../../core/assert.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { feedBucket } from "../../core/ids.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { compareStamps, stampMilliseconds } from "../../core/stamp.ts";
import type { ShardSettings } from "../../record/system/bucket-settings-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { isAtLocks } from "../../record/system/commit-format.ts";
import {
  type Change,
  ChangePart,
  changeKey,
  dueKey,
  encodeChange,
  HEAD_KEY,
  timerKey,
} from "../../record/feed-format.ts";
import { isVisible, VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import type { ShardVersion } from "../store/open-versions.ts";
import type { DueTimers } from "./due-timers.ts";
import { epochOf, findInFeed, headOf } from "./feed-store.ts";
import type { Tap } from "./tap.ts";

/** Longer values are stored apart from their change, so that each part fits into any memtable. */
const TOGETHER_BYTES_MAX = 4096;
/** A timer that is never used, because the feed was switched off, ends this long after its key. */
const TIMER_GRACE_MS = 30 * 86_400_000;
const KEPT_BYTES_MAX = 16 * 1024;

/** Pauses whenever the memtable is full. */
type Steps = Generator<void, void, undefined>;

/** A key of the command with its new version; null if the command only notes its expiry. */
interface TouchedKey {
  readonly key: Uint8Array;
  readonly version: ShardVersion | null;
  /** False once it is known to have none. */
  mayHaveTimer: boolean;
}

export class FeedWriter {
  readonly #context: CommandContext;
  readonly #settings: ReadonlyMap<number, ShardSettings>;
  readonly #tap: Tap;
  readonly #timers: DueTimers;
  readonly #onDamage: (bucket: number, cause: EnvelopeError) => void;
  readonly #version: ShardVersion = new NewVersion();
  readonly #bytes = new ByteWriter();
  #steps: Steps | null = null;

  /** `onDamage`: this replica cannot tell what the command has changed in the bucket. It may throw to end the shard. */
  constructor(
    context: CommandContext,
    settings: ReadonlyMap<number, ShardSettings>,
    tap: Tap,
    timers: DueTimers,
    onDamage: (bucket: number, cause: EnvelopeError) => void,
  ) {
    this.#context = context;
    this.#settings = settings;
    this.#tap = tap;
    this.#timers = timers;
    this.#onDamage = onDamage;
  }

  /** Runs the command by `execute`, and records it. False if the memtable is full: the next call continues. */
  apply(execute: () => boolean): boolean {
    if (this.#steps === null) {
      const staged = this.#context.store.stage(execute);
      if (staged === null) return false;
      this.#steps = this.#write(staged);
    }
    if (this.#steps.next().done !== true) return false;
    this.#steps = null;
    return true;
  }

  *#write(staged: readonly ShardVersion[]): Steps {
    const { store, command } = this.#context;
    if (command.type === CommandType.noteExpiry) {
      yield* this.#record(command.bucket, [{ key: command.key(), version: null, mayHaveTimer: true }]);
    } else if (staged.length === 1) yield* this.#record(staged[0]!.bucket, staged.map(touchedKey));
    else {
      for (const [bucket, versions] of Map.groupBy(staged, (version) => version.bucket)) {
        yield* this.#record(bucket, versions.map(touchedKey));
      }
    }
    const byteCount = staged.reduce((sum, version) => sum + version.byteCount, 0);
    while (!store.hasRoom(byteCount, staged.length)) yield;
    const insert = (): void => {
      for (const version of staged) assert(store.write(version), "staged versions have room");
    };
    if (staged.length > 1) store.insertTogether(insert);
    else insert();
  }

  *#record(bucket: number, keys: readonly TouchedKey[]): Steps {
    const setting = this.#settings.get(bucket);
    if (setting === undefined) return;
    const { store, command } = this.#context;
    try {
      const head = headOf(store, bucket);
      const isRecorded = head > 0 && store.stampHigh === command.stampHigh && store.stampLow === command.stampLow;
      if (!isRecorded) yield* this.#writeChanges(bucket, setting, head, keys);
      for (const touched of keys) {
        if (touched.mayHaveTimer || (touched.version?.expiryMs ?? 0) !== 0) yield* this.#writeTimer(bucket, touched);
      }
    } catch (cause) {
      this.#damaged(bucket, cause);
    }
  }

  *#writeChanges(bucket: number, setting: ShardSettings, head: number, keys: readonly TouchedKey[]): Steps {
    const endMs = this.#context.nowMs + setting.changesMs;
    const bytes = this.#bytes;
    let sequence = head;
    try {
      for (const touched of keys) {
        for (const whole of this.#changesOf(bucket, setting, touched)) {
          sequence += 1;
          const isApart = (whole.value?.length ?? 0) + (whole.previous?.length ?? 0) > TOGETHER_BYTES_MAX;
          if (isApart) yield* this.#writeApart(bucket, sequence, whole, endMs);
          bytes.reset(KEPT_BYTES_MAX);
          encodeChange(isApart ? withoutValues(whole) : whole, bytes);
          const record = bytes.written();
          while (!this.#put(bucket, changeKey(sequence, ChangePart.record), record, endMs)) yield;
          this.#tap.recorded(
            bucket,
            whole.key,
            epochOf(setting.changesSince),
            sequence,
            isApart ? EMPTY_BYTES : record,
          );
        }
      }
    } catch (cause) {
      this.#damaged(bucket, cause);
      // Without another replica the changes are lost. The gap ends the watches with an error.
      sequence += 1;
    }
    if (sequence === head) return;
    bytes.reset(KEPT_BYTES_MAX);
    bytes.u64(sequence);
    while (!this.#put(bucket, HEAD_KEY, bytes.written(), 0)) yield;
  }

  *#writeApart(bucket: number, sequence: number, { value, previous }: Change, endMs: number): Steps {
    while (value !== null && !this.#put(bucket, changeKey(sequence, ChangePart.value), value, endMs)) yield;
    while (previous !== null && !this.#put(bucket, changeKey(sequence, ChangePart.previous), previous, endMs)) yield;
  }

  /** The expiry of the key's last value, if that is not recorded yet, and the write itself. */
  #changesOf(bucket: number, setting: ShardSettings, touched: TouchedKey): Change[] {
    const { store, command, nowMs } = this.#context;
    const { key, version } = touched;
    const { stampHigh, stampLow } = version ?? command;
    const isFound = version !== null && store.find(bucket, key, 0, key.length, version.keyHash);
    let previous = isFound && isVisible(store.kind, store.expiryMs, nowMs) ? this.#context.presentValue() : null;
    touched.mayHaveTimer = previous === null || store.expiryMs !== 0;
    const expired = previous === null ? this.#expiredValue(bucket, setting, touched) : null;
    const changes: Change[] = [];
    // A two-phase commit takes effect before it is applied. A value that has expired in between was replaced in time.
    if (expired !== null && isAtLocks(command) && expired.expiryMs > stampMilliseconds(stampHigh, stampLow)) {
      previous = expired.previous;
    } else if (expired !== null) {
      changes.push({ type: "expire", isApart: false, stampHigh, stampLow, key, value: null, ...expired });
    }
    const value = version === null || version.kind === VersionKind.tombstone ? null : version.valueBytes;
    if (version === null || (value === null && previous === null)) return changes;
    const type = value === null ? "delete" : "put";
    changes.push({ type, isApart: false, stampHigh, stampLow, expiryMs: version.expiryMs, key, value, previous });
    return changes;
  }

  /** The key's last value, if it has expired and its timer still keeps it. */
  #expiredValue(
    bucket: number,
    { changesSince: since }: ShardSettings,
    touched: TouchedKey,
  ): Pick<Change, "expiryMs" | "previous"> | null {
    const { store, nowMs } = this.#context;
    const timer = findInFeed(store, bucket, timerKey(touched.key), nowMs);
    touched.mayHaveTimer = timer !== null;
    // The key of an older timer may have been written while the feed was off.
    if (timer === null || compareStamps(store.stampHigh, store.stampLow, since.high, since.low) < 0) return null;
    const expiryMs = timer.u64();
    return expiryMs > nowMs ? null : { expiryMs, previous: timer.raw(timer.remaining).slice() };
  }

  /** The timer itself is written last, because a replay finds the old entry of the order through it. */
  *#writeTimer(bucket: number, { key, version }: TouchedKey): Steps {
    const { store, nowMs } = this.#context;
    const name = timerKey(key);
    const oldMs = findInFeed(store, bucket, name, nowMs)?.u64() ?? 0;
    const newMs = version?.expiryMs ?? 0;
    if (version === null && oldMs > nowMs) return;
    while (oldMs !== 0 && oldMs !== newMs && !this.#put(bucket, dueKey(oldMs, key), null, 0)) yield;
    if (version === null || newMs === 0) {
      while (oldMs !== 0 && !this.#put(bucket, name, null, 0)) yield;
      return;
    }
    const endMs = Math.min(Math.max(newMs, nowMs) + TIMER_GRACE_MS, Number.MAX_SAFE_INTEGER);
    const due = dueKey(newMs, key);
    while (!this.#put(bucket, due, EMPTY_BYTES, endMs)) yield;
    this.#timers.added(bucket, due);
    this.#bytes.reset();
    this.#bytes.u64(newMs);
    this.#bytes.raw(version.valueBytes);
    while (!this.#put(bucket, name, this.#bytes.written(), endMs)) yield;
    this.#bytes.reset(KEPT_BYTES_MAX);
  }

  #put(bucket: number, key: Uint8Array, value: Uint8Array | null, expiryMs: number): boolean {
    const { store, command } = this.#context;
    const feed = feedBucket(bucket);
    const version = this.#version.setKey(feed, key, 0, key.length, murmur3(key, 0, key.length, feed));
    version.setStamp(command.stampHigh, command.stampLow, command.origin);
    return store.write(value === null ? version.setTombstone() : version.setValue(value, 0, value.length, expiryMs));
  }

  #damaged(bucket: number, cause: unknown): void {
    if (!(cause instanceof EnvelopeError)) throw cause;
    this.#onDamage(bucket, cause);
  }
}

function touchedKey(version: ShardVersion): TouchedKey {
  return { key: version.keyBytes, version, mayHaveTimer: true };
}

function withoutValues(change: Change): Change {
  return { ...change, isApart: true, value: change.value && EMPTY_BYTES, previous: change.previous && EMPTY_BYTES };
}
