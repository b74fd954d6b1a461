/**
 * The runs of open requests, by request id. Most clients count their ids up, so the low bits of an id name a free slot, which is
 * several times faster than a Map. Ids that collide in the largest table go to a Map. Main thread only.
 */
import type { TimedRun } from "./timed-run.ts";

const SLOTS_AT_FIRST = 8;
const SLOTS_MAX = 1024;

export class RunsById {
  #ids = new Int32Array(SLOTS_AT_FIRST);
  #runs = new Array<TimedRun | null>(SLOTS_AT_FIRST).fill(null);
  readonly #collided = new Map<number, TimedRun>();

  add(id: number, run: TimedRun): void {
    const slot = id & (this.#runs.length - 1);
    if (this.#runs[slot] === null) {
      this.#ids[slot] = id;
      this.#runs[slot] = run;
    } else this.#addCollided(id, run);
  }

  /** Removes the id; null if it is not there. */
  take(id: number): TimedRun | null {
    const slot = id & (this.#runs.length - 1);
    const run = this.#runs[slot]!;
    if (run === null || this.#ids[slot] !== (id | 0)) return this.#takeCollided(id);
    this.#runs[slot] = null;
    return run;
  }

  #addCollided(id: number, run: TimedRun): void {
    if (this.#runs.length === SLOTS_MAX) this.#collided.set(id, run);
    else {
      this.#grow();
      this.add(id, run);
    }
  }

  #takeCollided(id: number): TimedRun | null {
    const run = this.#collided.get(id) ?? null;
    this.#collided.delete(id);
    return run;
  }

  #grow(): void {
    const [ids, runs] = [this.#ids, this.#runs];
    this.#ids = new Int32Array(2 * runs.length);
    this.#runs = new Array<TimedRun | null>(2 * runs.length).fill(null);
    for (const [slot, run] of runs.entries()) if (run !== null) this.add(ids[slot]!, run);
  }
}
