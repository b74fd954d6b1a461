/**
 * Keeps the moment of a direct scan between its pages (direct-reads.ts), by a snapshot in memory on every shard. All shards run on
 * this thread, so they are taken in one instant. Without snapshots the scan continues in the present. Shard thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Recovered } from "../recovery.ts";
import type { ReadPoint, HeldReadPoint } from "../store/read-points.ts";

type Parts = Pick<Recovered, "store" | "applier" | "quarantine">;

export class DirectMoment {
  /** The shards and where each is read; empty while no moment is held. */
  shards: readonly Parts[] = [];
  points: readonly ReadPoint[] = [];
  readonly #held: HeldReadPoint[] = [];
  #bucket = 0;

  /** Call it directly after the first page, which was read at `present`. */
  take(shards: readonly Parts[], bucket: number, present: readonly ReadPoint[]): void {
    this.release();
    this.shards = shards;
    this.#bucket = bucket;
    this.#orRelease(() => {
      for (const { store } of shards) this.#held.push(store.holdReadPoint());
      this.points = this.#held.map(({ stamp }, i) => ({ stamp, nowMs: present[i]!.nowMs }));
    });
  }

  /** Releases the moment if it is too old or its bucket has been emptied. Returns whether it is held. */
  check(bucket: number): boolean {
    if (bucket !== this.#bucket) this.release();
    this.#orRelease(() => {
      for (const [i, { store }] of this.shards.entries()) store.readPoints.check(this.#held[i]!.stamp, store.lastStamp);
    });
    return this.shards.length > 0;
  }

  release(): void {
    this.shards = [];
    for (const point of this.#held.splice(0)) point.release();
  }

  #orRelease(run: () => void): void {
    try {
      run();
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.release();
    }
  }
}
