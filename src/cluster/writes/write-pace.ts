/**
 * Slows the writes of a shard whose compactions are behind. The shard publishes a delay per MiB, and after each entry
 * the next one waits in proportion to its size. The open entry gathers more meanwhile, and clients are paused only once
 * it is full. So writers slow down gradually, long before the shard would stall. Main thread only.
 */
import type { SharedState } from "../../engine/memtable/shared-state.ts";
import type { Clock } from "../../env/clock.ts";

const MIB = 1024 * 1024;
/** Waits that are too short for a timer are accumulated. */
const WAIT_MS_MIN = 1;

export class WritePace {
  readonly #state: SharedState;
  readonly #clock: Clock;
  readonly #wake: () => void;
  #openAtMs = 0;
  #isWaking = false;

  /** `wake` is called when a delayed entry may be proposed. */
  constructor(state: SharedState, clock: Clock, wake: () => void) {
    this.#state = state;
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Whether the next entry has to wait. */
  get isHolding(): boolean {
    if (this.#openAtMs === 0) return false;
    const waitMs = this.#openAtMs - this.#clock.monotonicMs();
    if (waitMs < WAIT_MS_MIN) return false;
    this.#wakeAfter(waitMs);
    return true;
  }

  /** An entry of so many bytes has been proposed. */
  proposed(byteCount: number): void {
    const micros = this.#state.writeDelayMicros;
    if (micros === 0) return;
    const nowMs = this.#clock.monotonicMs();
    this.#openAtMs = Math.max(nowMs, this.#openAtMs) + ((byteCount / MIB) * micros) / 1000;
  }

  #wakeAfter(waitMs: number): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#clock.after(waitMs, () => {
      this.#isWaking = false;
      this.#wake();
    });
  }
}
