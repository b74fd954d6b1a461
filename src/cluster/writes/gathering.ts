/**
 * Decides how long the open entry of a group with several voters gathers commands. An entry costs a frame and a sync on
 * every voter, whatever it contains, so fewer and larger entries are faster and cheaper, as long as waiting brings more
 * commands:
 *
 *   an entry is being replicated   the next one gathers, because a majority's answer takes longer than filling an entry
 *   it has committed               its writers will probably write again at once, so the open entry waits until it has
 *                                  about as many commands as before, at most as long as that commit took; longer for
 *                                  many writers
 *   the wait was in vain           the next entries skip the wait; their number doubles each time
 *
 * Without the second rule the writers divide into two halves, each of which always waits for the other's entry.
 */
import type { Clock } from "../../env/clock.ts";

/** With this many entries being replicated, a new one gathers. */
const ENTRIES_UNDERWAY = 1;
const HOLD_MS_MAX = 2;
/**
 * From this many writers on, the wait may be longer: the clients of followers need two more hops, and the nodes are
 * busy.
 */
const CROWD_MIN = 24;
const CROWD_HOLD_FACTOR = 3;
const LOOK_MS = 1;
/** The part of the expected commands with which an entry is sent. */
const EXPECTED_SHARE = 0.9;
/** The part of the answered writers that must write again to make a wait worthwhile. */
const WORTHWHILE_SHARE = 0.25;
const SKIPS_MAX = 64;

export class Gathering {
  #expected = 0;
  /** Number of commands that makes the wait worthwhile. */
  #worthwhile = 0;
  #untilMs = 0;
  #hasWaited = false;
  /** Commits before the next wait. */
  #skips = 0;
  #skipsNext = 1;
  #isLookSet = false;
  readonly #clock: Clock;
  readonly #wake: () => void;

  /** `wake` requests a turn, in which `waits` is asked again. */
  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** An entry proposed at `proposedMs` has answered this many commands; `open` have gathered meanwhile. */
  committed(answered: number, open: number, proposedMs: number): void {
    this.#untilMs = 0;
    this.#hasWaited = false;
    if (this.#skips > 0) {
      this.#skips -= 1;
      return;
    }
    this.#expected = (answered + open) * EXPECTED_SHARE;
    this.#worthwhile = open + answered * WORTHWHILE_SHARE;
    const nowMs = this.#clock.monotonicMs();
    const factor = answered + open >= CROWD_MIN ? CROWD_HOLD_FACTOR : 1;
    this.#untilMs = nowMs + factor * Math.min(nowMs - proposedMs, HOLD_MS_MAX);
  }

  /** The open entry has been proposed. */
  proposed(): void {
    this.#untilMs = 0;
  }

  /** Whether the open entry with this many commands waits for more. */
  waits(open: number, underway: number): boolean {
    if (underway >= ENTRIES_UNDERWAY) return true;
    if (this.#untilMs === 0 || open === 0) return false;
    if (open < this.#expected && this.#clock.monotonicMs() < this.#untilMs) {
      this.#hasWaited = true;
      this.#lookAgain();
      return true;
    }
    this.#untilMs = 0;
    if (!this.#hasWaited) return false;
    if (open >= this.#worthwhile) this.#skipsNext = 1;
    else {
      this.#skips = this.#skipsNext;
      this.#skipsNext = Math.min(this.#skipsNext * 2, SKIPS_MAX);
    }
    return false;
  }

  /** Ensures a turn when only time can end the wait. */
  #lookAgain(): void {
    if (this.#isLookSet) return;
    this.#isLookSet = true;
    this.#clock.after(LOOK_MS, () => {
      this.#isLookSet = false;
      this.#wake();
    });
  }
}
