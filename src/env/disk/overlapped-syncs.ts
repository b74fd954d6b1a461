/**
 * Overlaps the syncs of the files of one thread. The recent duration of a sync decides how:
 *
 *   very fast   The thread syncs the files one after the other.
 *   fast        It syncs the first file while the others are synced in the background, and then waits for them.
 *   slow        All files are synced in the background, and the thread continues with other work.
 *
 * A file has one sync at a time, because the kernel would report a failure to only one of two. Any thread; objects are
 * not shared.
 */
import { assert } from "../../core/assert.ts";
import { caught, type EnvelopeError } from "../../core/errors.ts";
import { RecentLeast } from "../../core/recent-least.ts";
import type { SyncOverlap } from "../disk.ts";
import type { BackgroundSync } from "./background-sync.ts";

/** The way to another thread and back takes about this long. */
const HANDOFF_MS = 0.05;
/** From this duration on, that way adds little to a sync. */
const SLOW_MS = 30 * HANDOFF_MS;
/**
 * A thread cannot wait for a sync and for other work at once. For this share of the usual duration it waits for other
 * work, and then for the sync. A sync that ends earlier shortens the usual duration.
 */
const EARLY_SHARE = 0.75;
/** In the early part it looks at the sync so often, and afterwards it looks for other work at this interval. */
const LOOKS_PER_SYNC = 4;
const LATE_LOOK_MS = 0.15;
/** After this time the thread blocks, so that a hung disk shows as a hung thread (bridge/pulse.ts). */
const BACKGROUND_MS_MAX = 100;

export interface SyncedFile {
  sync(): void;
  /** Null if the file can only be synced on this thread. */
  startSync(): BackgroundSync | null;
}

type SyncDone = (failure: EnvelopeError | null) => void;

interface RunningSync {
  readonly background: BackgroundSync;
  readonly begunMs: number;
  readonly callbacks: readonly SyncDone[];
}

export class OverlappedSyncs implements SyncOverlap {
  readonly #monotonicMs: () => number;
  readonly #duration = new RecentLeast();
  /** The syncs that the present `run` has been asked for. */
  readonly #gathered = new Map<SyncedFile, SyncDone[]>();
  /** The oldest sync is the first. */
  #running: RunningSync[] = [];
  #isGathering = false;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  get isRunning(): boolean {
    return this.#running.length > 0;
  }

  /** Outside of `run`, the sync ends within this call. */
  begin(file: SyncedFile, done: SyncDone): void {
    if (this.#isGathering) this.#gathered.getOrInsert(file, []).push(done);
    else done(caught(() => file.sync()) ?? null);
  }

  run(work: () => void): void {
    assert(!this.#isGathering, "overlapped work is not nested");
    this.#isGathering = true;
    work();
    this.#isGathering = false;
    const isSlow = this.#syncMs >= SLOW_MS;
    if (this.#gathered.size > 0) this.#startGathered(isSlow);
    if (!this.isRunning) return;
    const running = this.#running;
    this.#running = [];
    for (const sync of running) {
      if (isSlow && !this.#isDue(sync)) this.#running.push(sync);
      else this.#end(() => sync.background.finish(), sync.begunMs, sync.callbacks);
    }
  }

  wait(sleep: (timeoutMs: number) => void): boolean {
    const oldest = this.#running[0];
    if (oldest === undefined) return false;
    const usualMs = Math.min(this.#syncMs, BACKGROUND_MS_MAX);
    const earlyMs = oldest.begunMs + EARLY_SHARE * usualMs - this.#monotonicMs();
    if (earlyMs > LATE_LOOK_MS) sleep(Math.min(earlyMs, usualMs / LOOKS_PER_SYNC));
    else oldest.background.wait(LATE_LOOK_MS);
    return this.#running.some((sync) => this.#isDue(sync));
  }

  /** A disk counts as fast until it has been measured. */
  get #syncMs(): number {
    return this.#duration.ms ?? HANDOFF_MS;
  }

  #startGathered(isSlow: boolean): void {
    const own: [SyncedFile, SyncDone[]][] = [];
    for (const [file, callbacks] of this.#gathered) {
      const isOwn = this.#syncMs < HANDOFF_MS || (!isSlow && own.length === 0);
      const background = isOwn ? null : file.startSync();
      if (background === null) own.push([file, callbacks]);
      else this.#running.push({ background, begunMs: this.#monotonicMs(), callbacks });
    }
    this.#gathered.clear();
    for (const [file, callbacks] of own) this.#end(() => file.sync(), this.#monotonicMs(), callbacks);
  }

  #isDue({ background, begunMs }: RunningSync): boolean {
    return background.hasEnded() || this.#monotonicMs() - begunMs >= BACKGROUND_MS_MAX;
  }

  #end(finish: () => void, begunMs: number, callbacks: readonly SyncDone[]): void {
    const failure = caught(finish) ?? null;
    this.#duration.add(this.#monotonicMs() - begunMs);
    for (const done of callbacks) done(failure);
  }
}
