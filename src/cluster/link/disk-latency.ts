/**
 * Measures how long this node's disk takes to make a shard's entries durable, as seen by the main thread. A disk that
 * is slower than an election can cost the node its leadership: the others commit without it, or, if the shard is on
 * this thread, hear no heartbeat. So the log and the status report a slow disk. Main thread only.
 */
import { RepeatedLine } from "../../core/text/repeated-line.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";

const LINE_MS = 10_000;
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

  get condition(): "well" | "slow" {
    return this.#clock.monotonicMs() - this.#slowAtMs < REMEMBERED_MS ? "slow" : "well";
  }

  #judge(nowMs: number): void {
    const tookMs = nowMs - (this.#begunMs ?? nowMs);
    if (tookMs < this.#slowMs) return;
    this.#slowAtMs = nowMs;
    this.#line.write({ shard: this.#shard, writeMs: Math.round(tookMs) });
  }
}
