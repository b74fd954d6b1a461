/**
 * Virtual time. Every event of a simulation is in this one queue, ordered by time and then by the order of scheduling,
 * and all random numbers come from one seeded generator. So a seed replays a run exactly.
 *
 * A process is one life of a node. When it ends, by a crash or a stop, all its waiting events are void.
 *
 * A process may be paused in the middle of an event. No other event can affect it meanwhile, so the rest of the event
 * runs at once, but with a later time: `nowMs` returns that time, and new events are scheduled after it. Effects on
 * others that are not scheduled must be delayed by their sender as long as `isAhead`.
 */
import { Random } from "../../core/random.ts";
import type { Timer } from "../../env/clock.ts";
import { type Deadline, DeadlineHeap, NOT_IN_HEAP } from "../../core/deadline-heap.ts";

interface Event extends Deadline {
  readonly sequence: number;
  readonly process: SimProcess | null;
  run: (() => void) | null;
}

export class SimProcess {
  readonly name: string;
  alive = true;
  #pausedUntilMs = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** The process is paused (SIGSTOP) until then, and its events wait. */
  get pausedUntilMs(): number {
    return this.#pausedUntilMs;
  }

  /** Never shortens a pause, because new events would overtake the waiting ones. */
  pauseUntil(ms: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, ms);
  }

  end(): void {
    this.alive = false;
  }
}

export class Scheduler {
  readonly seed: number;
  readonly random: Random;
  readonly #heap = new DeadlineHeap<Event>((a, b) => (a.dueMs - b.dueMs || a.sequence - b.sequence) < 0);
  #nowMs = 0;
  /** How long the running event has been paused. */
  #stalledMs = 0;
  #sequence = 0;
  #running: SimProcess | null = null;

  constructor(seed: number) {
    this.seed = seed;
    this.random = new Random(seed);
  }

  get nowMs(): number {
    return this.#nowMs + this.#stalledMs;
  }

  /** Whether the running process has a later time than all others. */
  get isAhead(): boolean {
    return this.#stalledMs > 0;
  }

  /** Pauses the running process at this place for this time. */
  stall(ms: number): void {
    this.#stalledMs += ms;
    this.#running?.pauseUntil(this.nowMs);
  }

  /** The process of the running or last event, to which an exception belongs. Null if it had none, or was void. */
  get running(): SimProcess | null {
    return this.#running;
  }

  /** Runs `run` after `delayMs` of virtual time, unless it is cancelled or its process has ended. */
  schedule(delayMs: number, process: SimProcess | null, run: () => void): Timer {
    const dueMs = this.nowMs + Math.max(0, delayMs);
    const event: Event = { dueMs, place: NOT_IN_HEAP, sequence: this.#sequence++, process, run };
    this.#heap.add(event);
    return {
      cancel: () => {
        event.run = null;
      },
    };
  }

  /** Runs the next event. False if there is none up to `limitMs`. */
  step(limitMs: number): boolean {
    const next = this.#heap.first;
    if (next === undefined || next.dueMs > limitMs) return false;
    this.#heap.delete(next);
    this.#nowMs = next.dueMs;
    const { run, process } = next;
    this.#running = null;
    if (run === null || process?.alive === false) return true;
    if (process !== null && process.pausedUntilMs > this.#nowMs) {
      next.dueMs = process.pausedUntilMs;
      this.#heap.add(next);
      return true;
    }
    this.#running = process;
    try {
      run();
    } finally {
      this.#stalledMs = 0;
    }
    return true;
  }

  /** Runs all events up to `limitMs`, or until `done` is true after an event. */
  runUntil(limitMs: number, done: () => boolean): void {
    while (!done() && this.step(limitMs));
    if (!done()) this.#nowMs = Math.max(this.#nowMs, limitMs);
  }

  /** A random duration with a uniform distribution. */
  duration(range: Range): number {
    return drawn(this.random, range);
  }
}

/** In milliseconds. */
export interface Range {
  readonly min: number;
  readonly max: number;
}

/** A uniform number in the range. */
export function drawn(random: Random, range: Range): number {
  return range.min + random.fraction() * (range.max - range.min);
}
