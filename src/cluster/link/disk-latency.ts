/**
 * Measures how long this node's disk takes to make a shard's entries durable, as seen by the main thread. A disk that
 * is slower than an election can cost the node its leadership: the others commit without it, or, if the shard is on
 * this thread, hear no heartbeat. So the log and the status report a slow disk. Main thread only.
 */
import { RepeatedLine } from "../../core/text/repeated-line.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";

export type DiskCondition = "well" | "slow" | "full";

const LINE_MS = 10_000;
/** Each hand-over for slowness doubles the limit, up to this factor. It is back to 1 after so many calm periods. */
const LIMIT_FACTOR_MAX = 8;
const CALM_PERIODS = 200;
/** How long the disk counts as slow after a slow write. */
const REMEMBERED_MS = 60_000;

export class DiskLatency {
  readonly #clock: Clock;
  readonly #shard: number;
  readonly #slowMs: number;
  readonly #line: RepeatedLine;
  /** Start of the oldest write under way; null if there is none. */
  #begunMs: number | null = null;
  #slowAtMs = Number.NEGATIVE_INFINITY;

  /** `slowMs`: the duration of a write during which an election may begin. */
  constructor(clock: Clock, log: Logger, shard: number, slowMs: number) {
    this.#clock = clock;
    this.#shard = shard;
    this.#slowMs = slowMs;
    this.#line = new RepeatedLine(clock, log, "warn", "the disk is slow", LINE_MS);
  }

  /** Entries have been sent to the disk. */
  begun(nowMs: number): void {
    this.#begunMs ??= nowMs;
  }

  /** The disk has reported; `isAll`: nothing is under way any more. */
  ended(isAll: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    this.#judge(nowMs);
    this.#begunMs = isAll ? null : nowMs;
  }

  /** Called at every tick, because a write that never ends is slow too. */
  tick(): void {
    if (this.#begunMs !== null) this.#judge(this.#clock.monotonicMs());
  }

  get condition(): Exclude<DiskCondition, "full"> {
    return this.#clock.monotonicMs() - this.#slowAtMs < REMEMBERED_MS ? "slow" : "well";
  }

  #judge(nowMs: number): void {
    const tookMs = nowMs - (this.#begunMs ?? nowMs);
    if (tookMs < this.#slowMs) return;
    this.#slowAtMs = nowMs;
    this.#line.write({ shard: this.#shard, writeMs: Math.round(tookMs) });
  }
}

/**
 * Detects that a leader's own disk is a problem: it is full, or for many ticks it has not had entries that the others
 * have committed without it. No acknowledgement is wrong then, because a majority decides. But writes are refused, or
 * results come late, because they are known only after the entry has been applied, which waits for the disk. Another
 * voter should lead instead. If all disks are slow, the others do not commit first, and the leader stays.
 *
 * Long reads on the shard's thread look like a slow disk, but they follow the leader, and begin again there. So a node
 * that has just handed over is more patient the next time.
 */
export class OwnDisk {
  readonly #limitTicks: number;
  #fullTicks = 0;
  /** The commit index that the disk has to reach; 0: it is not behind. */
  #owedIndex = 0;
  #owedTicks = 0;
  #limitFactor = 1;
  #calmTicks = 0;

  constructor(limitTicks: number) {
    this.#limitTicks = limitTicks;
  }

  /**
   * Returns the reason why another voter should lead, or null. A leader calls it at every tick. After it has returned a
   * reason, the count starts again.
   */
  obstacle(isWritable: boolean, commitIndex: number, persistedIndex: number): Exclude<DiskCondition, "well"> | null {
    this.#fullTicks = isWritable ? 0 : this.#fullTicks + 1;
    if (persistedIndex >= this.#owedIndex) {
      this.#owedIndex = commitIndex > persistedIndex ? commitIndex : 0;
      this.#owedTicks = 0;
    } else this.#owedTicks += 1;
    const isFull = this.#fullTicks >= this.#limitTicks;
    if (!isFull && this.#owedTicks < this.#limitTicks * this.#limitFactor) return null;
    this.forget();
    return isFull ? "full" : "slow";
  }

  /** This node has handed over because it was slow. */
  handedOver(): void {
    this.#limitFactor = Math.min(LIMIT_FACTOR_MAX, 2 * this.#limitFactor);
    this.#calmTicks = 0;
  }

  /** Called at every tick, also while this node does not lead. */
  tick(): void {
    if (++this.#calmTicks >= CALM_PERIODS * this.#limitTicks) this.#limitFactor = 1;
  }

  /** Resets the counts, because this node does not lead. */
  forget(): void {
    this.#fullTicks = 0;
    this.#owedIndex = 0;
    this.#owedTicks = 0;
  }
}
