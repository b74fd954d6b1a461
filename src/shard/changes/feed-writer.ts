/**
 * Records what a command changes in the feeds of its buckets (record/feed-format.ts).
 *
 * For each bucket it writes the changes, then the head, then the timers. After a crash it writes the same changes
 * again, unless the head has the command's stamp. Writing timers is idempotent.
 *
 * A compaction drops an expired value at different times on different replicas. A timer keeps it until its expiry is
 * recorded: by the next write of the key, or by the command `noteExpiry` (due-timers.ts). Shard thread.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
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
  FEED_END,
  HEAD_KEY,
  timerKey,
} from "../../record/feed-format.ts";
import { isCollection, isVisible, keyTypeOf, VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import type { Companion, CompanionSteps, CompanionWrites } from "../companion-writes.ts";
import type { ShardVersion } from "../store/open-versions.ts";
import type { DueTimers } from "./due-timers.ts";
import { epochOf, findInFeed, headOf } from "./feed-store.ts";
import type { Tap } from "./tap.ts";

/** Longer values are stored apart from their change, so that each part fits into any memtable. */
const TOGETHER_BYTES_MAX = 4096;
/** A timer that is never used, because the feed was switched off, ends this long after its key. */
const TIMER_GRACE_MS = 30 * 86_400_000;
const KEPT_BYTES_MAX = 16 * 1024;

/** A key of the command with its new version; null if the command only notes its expiry. */
interface TouchedKey {
  readonly key: Uint8Array;
  readonly version: ShardVersion | null;
  /** The command's own version that this one replaces. */
  readonly earlier?: ShardVersion | undefined;
  /** False once it is known to have none. */
  mayHaveTimer: boolean;
}

type OldValue = Pick<Change, "previous" | "keyType">;

export class FeedWriter implements Companion {
  readonly kind = COMPANIONS.feed;
  readonly bounds = [HEAD_KEY, FEED_END] as const;
  readonly buckets = new Map<number, ShardSettings>();
  readonly #context: CommandContext;
  readonly #writes: CompanionWrites;
  readonly #tap: Tap;
  readonly #timers: DueTimers;
  readonly #bytes = new ByteWriter();

  constructor(context: CommandContext, writes: CompanionWrites, tap: Tap, timers: DueTimers) {
    this.#context = context;
    this.#writes = writes;
    this.#tap = tap;
    this.#timers = timers;
  }

  *follow(bucket: number, versions: readonly ShardVersion[]): CompanionSteps {
    const { store, command } = this.#context;
    const isExpiry = command.type === CommandType.noteExpiry;
    const earlier = this.#writes.earlierVersions(versions);
    const keys: readonly TouchedKey[] = isExpiry
      ? [{ key: command.key(), version: null, mayHaveTimer: true }]
      : versions.map((version) => ({
          key: version.keyBytes,
          version,
          earlier: earlier.get(version),
          mayHaveTimer: true,
        }));
    if (keys.length === 0) return;
    const head = headOf(store, bucket);
    const isRecorded = head > 0 && store.stampHigh === command.stampHigh && store.stampLow === command.stampLow;
    if (!isRecorded) yield* this.#writeChanges(bucket, this.buckets.get(bucket)!, head, keys);
    const replaced = earlier.size === 0 ? null : new Set<ShardVersion | null>(earlier.values());
    for (const touched of keys) {
      if (replaced?.has(touched.version) === true) continue;
      if (touched.mayHaveTimer || (touched.version?.expiryMs ?? 0) !== 0) yield* this.#writeTimer(bucket, touched);
    }
  }

  forget(bucket: number): void {
    this.#timers.forget(bucket);
  }

  *#writeChanges(bucket: number, setting: ShardSettings, head: number, keys: readonly TouchedKey[]): CompanionSteps {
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
      this.#writes.damaged(bucket, cause);
      // Without another replica the changes are lost. The gap ends the watches with an error.
      sequence += 1;
    }
    if (sequence === head) return;
    bytes.reset(KEPT_BYTES_MAX);
    bytes.u64(sequence);
    while (!this.#put(bucket, HEAD_KEY, bytes.written(), 0)) yield;
  }

  *#writeApart(bucket: number, sequence: number, { value, previous }: Change, endMs: number): CompanionSteps {
    while (value !== null && !this.#put(bucket, changeKey(sequence, ChangePart.value), value, endMs)) yield;
    while (previous !== null && !this.#put(bucket, changeKey(sequence, ChangePart.previous), previous, endMs)) yield;
  }

  /** The expiry of the key's last value, if that is not recorded yet, and the write itself. */
  #changesOf(bucket: number, setting: ShardSettings, touched: TouchedKey): Change[] {
    const { command } = this.#context;
    const { key, version, earlier } = touched;
    const { stampHigh, stampLow } = version ?? command;
    let old = earlier === undefined ? this.#storedValue(bucket, touched) : oldValueOf(earlier);
    const expired = old === null && earlier === undefined ? this.#expiredValue(bucket, setting, touched) : null;
    const changes: Change[] = [];
    const common = { isApart: false, stampHigh, stampLow, key };
    // A two-phase commit takes effect before it is applied. A value that has expired in between was replaced in time.
    if (expired !== null && isAtLocks(command) && expired.expiryMs > stampMilliseconds(stampHigh, stampLow)) {
      old = expired;
    } else if (expired !== null) changes.push({ type: "expire", ...common, value: null, ...expired });
    if (version === null) return changes;
    if (version.kind !== VersionKind.tombstone) {
      const [value, previous, keyType] = [shownValue(version), old?.previous ?? null, keyTypeOf(version.kind)];
      changes.push({ type: "put", ...common, expiryMs: version.expiryMs, value, previous, keyType });
    } else if (old !== null) changes.push({ type: "delete", ...common, ...old, expiryMs: 0, value: null });
    return changes;
  }

  #storedValue(bucket: number, touched: TouchedKey): OldValue | null {
    const { store, nowMs } = this.#context;
    const { key, version } = touched;
    const isFound = version !== null && store.find(bucket, key, 0, key.length, version.keyHash);
    if (!isFound || !isVisible(store.kind, store.expiryMs, nowMs)) return null;
    touched.mayHaveTimer = store.expiryMs !== 0;
    const keyType = keyTypeOf(store.kind);
    return { keyType, previous: keyType === undefined ? this.#context.presentValue() : null };
  }

  /** The key's last value, if it has expired and its timer still keeps it. */
  #expiredValue(
    bucket: number,
    { changesSince: since }: ShardSettings,
    touched: TouchedKey,
  ): (OldValue & Pick<Change, "expiryMs">) | null {
    const { store, nowMs } = this.#context;
    const timer = findInFeed(store, bucket, timerKey(touched.key), nowMs);
    touched.mayHaveTimer = timer !== null;
    // The key of an older timer may have been written while the feed was off.
    if (timer === null || compareStamps(store.stampHigh, store.stampLow, since.high, since.low) < 0) return null;
    const expiryMs = timer.u64();
    const keyType = keyTypeOf(store.kind);
    const previous = (): Uint8Array | null => (keyType === undefined ? timer.raw(timer.remaining).slice() : null);
    return expiryMs > nowMs ? null : { expiryMs, keyType, previous: previous() };
  }

  /** The timer itself is written last, because a replay finds the old entry of the order through it. */
  *#writeTimer(bucket: number, { key, version }: TouchedKey): CompanionSteps {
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
    this.#bytes.raw(shownValue(version));
    while (!this.#put(bucket, name, this.#bytes.written(), endMs, version.kind)) yield;
    this.#bytes.reset(KEPT_BYTES_MAX);
  }

  #put(bucket: number, key: Uint8Array, value: Uint8Array | null, expiryMs: number, kind?: VersionKind): boolean {
    return this.#writes.writeAhead(companionId(this.kind, bucket), key, value, expiryMs, kind);
  }
}

function shownValue({ kind, valueBytes }: ShardVersion): Uint8Array {
  return isCollection(kind) ? EMPTY_BYTES : valueBytes;
}

function oldValueOf({ kind, valueBytes }: ShardVersion): OldValue | null {
  if (kind === VersionKind.tombstone) return null;
  const keyType = keyTypeOf(kind);
  return { keyType, previous: keyType === undefined ? valueBytes : null };
}

function withoutValues(change: Change): Change {
  return { ...change, isApart: true, value: change.value && EMPTY_BYTES, previous: change.previous && EMPTY_BYTES };
}
