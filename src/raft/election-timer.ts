/**
 * Decides when a member campaigns and when it must not vote. Time is counted in ticks. Each round draws a new timeout
 * from [least, 2 × least), so that two candidates do not collide for ever (Raft §5.2).
 */
import type { Random } from "../core/random.ts";

export class ElectionTimer {
  readonly #random: Random;
  readonly #leastTicks: number;
  #elapsed = 0;
  #timeout = 0;
  #quietTicks: number;
  #promisedTicks = 0;
  /** Ticks since the last message of a leader. */
  silentTicks = 0;

  constructor(random: Random, leastTicks: number, quietTicks: number) {
    this.#random = random;
    this.#leastTicks = leastTicks;
    this.#quietTicks = quietTicks;
    this.restart();
  }

  tick(): void {
    this.#elapsed += 1;
    this.silentTicks += 1;
    if (this.#quietTicks > 0) this.#quietTicks -= 1;
    if (this.#promisedTicks > 0) this.#promisedTicks -= 1;
  }

  /** Restarts the timeout after a message of a leader. For the least timeout this member then helps in no election. */
  hear(): void {
    this.silentTicks = 0;
    this.prolong();
  }

  /** As `hear`, for a message that is still on its way. A longer promise cannot break a lease. */
  prolong(): void {
    this.reset();
    this.#promisedTicks = this.#leastTicks;
  }

  /** Restarts the timeout after this member has voted. */
  reset(): void {
    this.#elapsed = 0;
  }

  restart(): void {
    this.#elapsed = 0;
    this.#timeout = this.#random.between(this.#leastTicks, 2 * this.#leastTicks - 1);
  }

  get isExpired(): boolean {
    return this.#elapsed >= this.#timeout;
  }

  get isLeastPassed(): boolean {
    return this.#elapsed >= this.#leastTicks;
  }

  /** Whether a leader of this term or an older one was heard within the least timeout. */
  get isPromised(): boolean {
    return this.#promisedTicks > 0;
  }

  /** A restarted voter may have forgotten its last promise to a leader, so it does not vote for a while. */
  get isQuiet(): boolean {
    return this.#quietTicks > 0;
  }
}
