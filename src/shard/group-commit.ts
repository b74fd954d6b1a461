/**
 * Makes entries durable. The entries of all gathered requests are staged and written to the log as one group. The group
 * is synced if any answer requires that. Otherwise it is synced in time, and after a quiet period an empty group proves
 * that the last one is durable. An object belongs to one log. When a snapshot replaces the log, there is a new object,
 * and the old one's syncs are not reported any more. Shard thread.
 */
import { at } from "../core/assert.ts";
import { type EnvelopeError, isDiskFull } from "../core/errors.ts";
import type { LogIndex, Term } from "../core/ids.ts";
import { RecentLeast } from "../core/recent-least.ts";
import { RepeatedLine } from "../core/text/repeated-line.ts";
import type { Clock } from "../env/clock.ts";
import type { Logger } from "../env/environment.ts";
import type { Log } from "../engine/wal/log.ts";
import { OS_DECIDES, SYNC } from "../core/durability.ts";
import { entryDurability, entryIndex } from "../record/entry-format.ts";

/** Time between two looks at the free space while the disk is full, or the log is kept for a member. */
const ROOM_RETRY_MS = 100;
/** Time after the last request in which the next one is likely, so that other work waits. */
const BUSY_MS = 20;
/** Time without a write after which spare segments are deleted. */
const SPARES_KEPT_MS = 10_000;

export interface GroupCommitEvents {
  /** The known commit index, for the header of a group. */
  provenCommit(): LogIndex;
  /** A group is durable, or written if no more was promised: its last entry, and whether it has any. */
  written(lastIndex: LogIndex, lastTerm: Term, hasEntries: boolean): void;
  /** The least time that the last few groups have taken until they were `written`. */
  measured(ms: number): void;
  /** A write or sync has failed; nothing is acknowledged any more. */
  failed(failure: EnvelopeError): void;
}

export class GroupCommit {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #idleProofMs: number;
  readonly #events: GroupCommitEvents;
  readonly #persisted: PersistedIndex;
  readonly #groupTime = new RecentLeast();
  #stagedBytes = 0;
  /** The strongest promise among the staged entries (core/durability.ts). */
  #stagedDurability = OS_DECIDES;
  /** Deadline for syncing what was written without a sync. */
  #secureByMs = Number.POSITIVE_INFINITY;
  /** Time of the last request. */
  #lastWorkMs: number;
  #lastGroupMs = 0;
  /** Time of the next attempt while there is no room. Each attempt may fill the rest of the disk. */
  #retryAtMs = 0;
  readonly #fullLine: RepeatedLine;

  constructor(log: Log, clock: Clock, logger: Logger, idleProofMs: number, events: GroupCommitEvents) {
    this.#log = log;
    this.#clock = clock;
    this.#fullLine = new RepeatedLine(clock, logger, "warn", "no room for the log; trying again");
    this.#idleProofMs = idleProofMs;
    this.#events = events;
    this.#persisted = new PersistedIndex(log.lastIndex);
    this.#lastWorkMs = clock.monotonicMs();
  }

  /** The last entry that is durable, or written if no more was promised. */
  get persistedIndex(): LogIndex {
    return this.#persisted.index;
  }

  /** Bytes for the next write. */
  get stagedBytes(): number {
    return this.#stagedBytes;
  }

  /** Milliseconds in which the next request is still likely. */
  get busyMs(): number {
    return Math.max(0, this.#lastWorkMs + BUSY_MS - this.#clock.monotonicMs());
  }

  /** Milliseconds until something must be written without a request. */
  get dueInMs(): number {
    const untilProof = this.#log.idleProofDue ? this.#idleProofMs : Number.POSITIVE_INFINITY;
    // Entries that are still staged after a turn had no room. A kept log must give way when other shards need room.
    const watchesRoom = !this.#log.writable || this.#log.hasStaged || this.#log.isKeeping;
    const untilRoom = watchesRoom ? ROOM_RETRY_MS : Number.POSITIVE_INFINITY;
    return Math.min(untilProof, untilRoom, this.#untilSecureMs);
  }

  /** Milliseconds until the log's spare segments are not worth their space any more; infinite if it has none. */
  get sparesDueInMs(): number {
    if (!this.#log.hasSpares) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.#lastGroupMs + SPARES_KEPT_MS - this.#clock.monotonicMs());
  }

  /** Milliseconds since the last write. */
  get pauseMs(): number {
    return this.#clock.monotonicMs() - this.#lastGroupMs;
  }

  get #untilSecureMs(): number {
    if (!this.#log.isInsecure) return Number.POSITIVE_INFINITY;
    const dueMs = Math.min(this.#secureByMs, this.#lastWorkMs + this.#idleProofMs);
    return Math.max(0, dueMs - this.#clock.monotonicMs());
  }

  /** Adds at least one entry to the next group. Entries with the same indexes are superseded. */
  stage(entries: readonly Uint8Array[]): void {
    this.#log.stage(entries);
    this.#persisted.append(entryIndex(at(entries, 0)));
    for (const entry of entries) {
      this.#stagedBytes += entry.length;
      this.#stagedDurability = Math.min(this.#stagedDurability, entryDurability(entry));
    }
  }

  /** Writes what is due. `isIdle`: no request has come. Throws IO. */
  write(isIdle: boolean): void {
    const log = this.#log;
    const nowMs = this.#clock.monotonicMs();
    if (!isIdle) this.#lastWorkMs = nowMs;
    const isQuiet = isIdle && nowMs - this.#lastWorkMs >= this.#idleProofMs;
    const isSecuringDue = log.isInsecure && (isQuiet || nowMs >= this.#secureByMs);
    if (nowMs < this.#retryAtMs) {
      // The promises of earlier groups do not depend on free space.
      if (isSecuringDue) log.secure();
      return;
    }
    if (!log.hasStaged && !isSecuringDue && !(isQuiet && log.idleProofDue)) return;
    const hasEntries = log.hasStaged;
    const isSync = !hasEntries || isSecuringDue || this.#stagedDurability === SYNC;
    const group = this.#persisted.beginGroup(log.lastIndex);
    try {
      log.write(
        this.#events.provenCommit(),
        (failure, lastIndex, lastTerm) => {
          if (failure !== null) return this.#events.failed(failure);
          this.#persisted.endGroup(group);
          this.#groupTime.add(this.#clock.monotonicMs() - nowMs);
          this.#events.measured(this.#groupTime.ms ?? 0);
          this.#events.written(lastIndex, lastTerm, hasEntries);
        },
        isSync,
      );
      this.#noteGroup(isSync, nowMs);
    } catch (cause) {
      if (!isDiskFull(cause)) throw cause;
      // The entries stay staged.
      this.#stagedBytes = 0;
      this.#persisted.dropGroup(group);
      this.#retryAtMs = nowMs + ROOM_RETRY_MS;
      this.#fullLine.write({ error: cause.message });
    }
  }

  /**
   * Before the end: syncs everything, and writes a proof of it, which tells the next start that nothing was torn. False
   * while a sync is under way; call it again when that has ended. Throws IO.
   */
  finish(): boolean {
    const log = this.#log;
    if (log.unsyncedGroups > 0) return false;
    log.secure();
    if (!log.idleProofDue || !log.writable) return true;
    try {
      log.write(this.#events.provenCommit(), (failure, lastIndex, lastTerm) => {
        if (failure !== null) this.#events.failed(failure);
        else this.#events.written(lastIndex, lastTerm, false);
      });
    } catch (cause) {
      // Without the proof the next start copies the last group.
      if (!isDiskFull(cause)) throw cause;
    }
    return log.unsyncedGroups === 0;
  }

  #noteGroup(isSync: boolean, nowMs: number): void {
    this.#lastGroupMs = nowMs;
    const durability = this.#stagedDurability;
    this.#stagedBytes = 0;
    this.#stagedDurability = OS_DECIDES;
    if (isSync) this.#secureByMs = Number.POSITIVE_INFINITY;
    else if (durability !== OS_DECIDES) this.#secureByMs = Math.min(this.#secureByMs, nowMs + durability);
  }
}

// The last durable entry of the present log. A group in flight may contain entries that a later append has superseded;
// then its sync proves only what lies before them. Syncs end in the order of their starts.

/** A group between its write and its sync. */
export interface GroupInFlight {
  /** The last entry that the sync will prove. */
  throughIndex: LogIndex;
}

class PersistedIndex {
  index: LogIndex;
  readonly #inFlight: GroupInFlight[] = [];

  constructor(index: LogIndex) {
    this.index = index;
  }

  /** Entries from `firstIndex` on have been staged and supersede the existing ones. */
  append(firstIndex: LogIndex): void {
    const before = (firstIndex - 1) as LogIndex;
    if (this.index > before) this.index = before;
    for (const group of this.#inFlight) if (group.throughIndex > before) group.throughIndex = before;
  }

  beginGroup(lastIndex: LogIndex): GroupInFlight {
    const group: GroupInFlight = { throughIndex: lastIndex };
    this.#inFlight.push(group);
    return group;
  }

  endGroup(group: GroupInFlight): void {
    this.dropGroup(group);
    if (group.throughIndex > this.index) this.index = group.throughIndex;
  }

  /** The group has not been written. */
  dropGroup(group: GroupInFlight): void {
    this.#inFlight.splice(this.#inFlight.indexOf(group), 1);
  }
}
