/**
 * Collects the notices (record/notice-format.ts) that main has asked for. Only a leader with listeners has any. The tap
 * never influences what a command does. Shard thread.
 */
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { stampMilliseconds, stampMs } from "../../core/stamp.ts";
import { isCollectionWrite } from "../../keys/collections/writes.ts";
import { writeRow } from "../../keys/command-table.ts";
import { CommandType, FLAG_EXPIRY } from "../../record/command-format.ts";
import { type FeedFilter, passes } from "../../record/feed-filter-format.ts";
import {
  beginNotice,
  Cause,
  endChangeNotice,
  endKeyNotice,
  eventOfCode,
  type Interest,
  IS_COPY,
  IS_FURTHER,
  IS_MOVE,
  IS_NEW,
  isEmptyInterest,
  type KeyEvent,
  NoticeKind,
  REMOVES_EXPIRY,
  SETS_EXPIRY,
  Want,
} from "../../record/notice-format.ts";
import { arrivalKey, isArriving } from "../../record/system/arrival-format.ts";
import { VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import type { WriteObserver } from "../store/write-observer.ts";
import { ExpirySchedule } from "./expiry-schedule.ts";

const BATCH_BYTES = 32 * 1024;
/** Beyond so many waiting batches a notice only names its change, which watches then read from the feed. */
const FULL_BATCHES_MAX = 128;

export class Tap implements WriteObserver {
  needsIsNew = false;
  schedule: ExpirySchedule | null = null;
  readonly #context: CommandContext;
  readonly #batch = new ByteWriter();
  #fullBatches: Uint8Array[] = [];
  /** By bucket, one for each listening node. */
  #filters = new Map<number, FeedFilter[]>();
  #isOpen = false;
  /** The last id that a move has fenced here, and the time of that fence. */
  #movedOut = { bucket: 0, untilMs: 0 };
  /** Whether the buckets that the present sweep has met are still arriving; null between sweeps. */
  #arrivals: Map<number, boolean> | null = null;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  get hasNotices(): boolean {
    return this.#batch.length > 0;
  }

  listen(interest: Interest, nowMs: number): void {
    const { store } = this.#context;
    this.#isOpen = !isEmptyInterest(interest);
    this.#filters = Map.groupBy(interest.feeds, ({ bucket }) => bucket);
    this.needsIsNew = (interest.wants & Want.newKeys) !== 0;
    store.observeAll(interest.wants === 0 ? null : this);
    if ((interest.wants & Want.expiry) === 0) this.schedule = null;
    else this.schedule ??= new ExpirySchedule(store, nowMs, this.#expired.bind(this));
  }

  /** One bounded step that reports expired keys. True if more is to do now. Throws CORRUPTION. */
  sweep(nowMs: number): boolean {
    if (this.schedule === null) return false;
    this.#arrivals = new Map();
    try {
      return this.schedule.step(nowMs);
    } finally {
      this.#arrivals = null;
    }
  }

  /**
   * The old shards of a moved bucket report expiries up to their fence, and the new ones those after the last round's
   * pin. So a key that expires during the switch may be reported twice, but it is not missed.
   */
  #expired(bucket: number, key: Uint8Array, dueMs: number, isOfFields: boolean): boolean {
    const { fences, store } = this.#context;
    if (fences.has(bucket)) {
      if (bucket !== this.#movedOut.bucket || dueMs > this.#movedOut.untilMs) return true;
    } else if (this.#arrivals?.getOrInsertComputed(bucket, () => this.#isArriving(bucket)) === true) return false;
    const movedAt = store.settings.of(bucket)?.more.movedAt;
    if (movedAt !== undefined && dueMs <= stampMs(movedAt)) return true;
    // Tracking must see the event `expired`, because it takes every other for a write.
    if (isOfFields) endKeyNotice("hexpired", IS_FURTHER, this.#begin(NoticeKind.key, bucket, key));
    endKeyNotice("expired", 0, this.#begin(NoticeKind.key, bucket, key));
    return true;
  }

  #isArriving(bucket: number): boolean {
    return isArriving(this.#context.systemValue(arrivalKey(bucket)));
  }

  written(version: NewVersion, wasAbsent: boolean): void {
    const { command } = this.#context;
    // The version of a two-phase commit is older than the command that writes it.
    const nowMs = stampMilliseconds(version.stampHigh, version.stampLow);
    this.schedule?.written(version, nowMs);
    if (version.cause === CommandType.arrive) return;
    const events = eventsOf(version);
    const event = events.at(-1)!;
    const isNew = wasAbsent && version.kind !== VersionKind.tombstone;
    const mayKeepExpiry = command.type === CommandType.conditionalPut || command.type === CommandType.putIfEqual;
    const keepsExpiry = mayKeepExpiry && (command.flags & FLAG_EXPIRY) === 0;
    const setsExpiry = event === "set" && version.expiryMs !== 0 && !keepsExpiry;
    const lastFlags = (setsExpiry ? SETS_EXPIRY : 0) | flagsOf(version, event);
    for (let i = 0; i < events.length; i++) {
      const flags = (i > 0 ? IS_FURTHER : isNew ? IS_NEW : 0) | (i === events.length - 1 ? lastFlags : 0);
      endKeyNotice(events[i]!, flags, this.#begin(NoticeKind.key, version.bucket, version.key()));
    }
  }

  /** A change was added to a feed. */
  recorded(bucket: number, key: Uint8Array, epoch: number, sequence: number, change: Uint8Array): void {
    const filters = this.#filters.get(bucket);
    if (filters === undefined) return;
    let isWanted = false;
    for (const filter of filters) isWanted ||= passes(filter, key);
    const told = isWanted && this.#fullBatches.length < FULL_BATCHES_MAX ? change : EMPTY_BYTES;
    endChangeNotice(epoch, sequence, told, this.#begin(NoticeKind.change, bucket, key));
  }

  fenced(bucket: number): void {
    if (!this.#isOpen) return;
    const { command, nowMs } = this.#context;
    // Only a move fences an id in a step of a commit.
    const isMove = command.type === CommandType.decideCommit || command.type === CommandType.finishPart;
    if (isMove) this.#movedOut = { bucket, untilMs: nowMs };
    this.#begin(isMove ? NoticeKind.moved : NoticeKind.emptied, bucket, EMPTY_BYTES);
  }

  /** Removes and returns the batches. */
  take(): readonly Uint8Array[] {
    this.#closeBatch();
    const batches = this.#fullBatches;
    this.#fullBatches = [];
    return batches;
  }

  #begin(kind: number, bucket: number, key: Uint8Array): ByteWriter {
    if (this.#batch.length >= BATCH_BYTES) this.#closeBatch();
    beginNotice(kind, bucket, key, this.#batch);
    return this.#batch;
  }

  #closeBatch(): void {
    this.#fullBatches.push(this.#batch.copy());
    this.#batch.reset(2 * BATCH_BYTES);
  }
}

/** The events that accompany the main one. */
function flagsOf({ cause, expiryMs }: NewVersion, event: KeyEvent): number {
  const type = cause & ~Cause.withExpiry;
  const transfer = (type === Cause.move ? IS_MOVE : 0) | (type === Cause.copyToBucket ? IS_COPY : 0);
  if (cause === type || event === (expiryMs === 0 ? "persist" : "expire")) return transfer;
  return transfer | (expiryMs === 0 ? REMOVES_EXPIRY : SETS_EXPIRY);
}

/** Commands on collections name their own events. Another command that has written the key last adds its one. */
function eventsOf(version: NewVersion): readonly KeyEvent[] {
  const isNamed = isCollectionWrite(version.cause & ~Cause.withExpiry);
  if (version.events === "") return [isNamed && version.kind !== VersionKind.tombstone ? "changed" : eventOf(version)];
  const events = Array.from(version.events, eventOfCode);
  return isNamed ? events : [...events, eventOf(version)];
}

function eventOf(version: NewVersion): KeyEvent {
  const { kind, expiryMs } = version;
  const cause = version.cause & ~Cause.withExpiry;
  const row = writeRow(cause);
  if (cause === CommandType.evict) return "evicted";
  if (kind === VersionKind.tombstone) return row?.growth === "moves" ? "rename_from" : "del";
  const event = row?.event ?? "set";
  return typeof event === "function" ? event(expiryMs) : event;
}
