/**
 * Judges whether this node's disk makes it unfit to lead a shard. No acknowledgement is wrong then, because a majority
 * decides, but another voter would serve the clients better.
 *
 *   full   Writes are refused.
 *   slow   For many ticks the disk has lacked entries that the others have committed without it. Results come late,
 *          because an entry is applied only after its sync. If all disks are slow, the others do not commit first.
 *   hung   The shard's thread has been in one wait for many ticks. This also shows if the clients only read.
 *
 * Long reads on the shard's thread look like a slow disk, but they follow the leader, and begin again there. So a node
 * that has just handed over is more patient the next time. It is also on probation: it probes its disk, and the others
 * hand it no shard until several probes in a row were answered promptly.
 *
 * All times are ticks, so a pause of the whole process does not count. Main thread only.
 */
import type { DiskCondition } from "../../core/reports/node-figures.ts";

/** Each hand-over for slowness doubles the limit, up to this factor. It is back to 1 after so many calm periods. */
const LIMIT_FACTOR_MAX = 8;
const CALM_PERIODS = 200;
/** A probation takes so many prompt probes, times that factor. */
const PROMPT_PROBES = 2;

export class OwnDisk {
  readonly #limitTicks: number;
  readonly #hungTicks: number;
  #fullTicks = 0;
  /** The commit index that the disk has to reach; 0: it is not behind. */
  #owedIndex = 0;
  #owedTicks = 0;
  #blockedTicks = 0;
  #limitFactor = 1;
  #calmTicks = 0;
  /** The prompt probes that the probation still needs. */
  #owedProbes = 0;
  #ticksSinceProbe = 0;
  #isProbing = false;

  constructor(limitTicks: number, hungTicks: number) {
    this.#limitTicks = limitTicks;
    this.#hungTicks = hungTicks;
  }

  get isHung(): boolean {
    return this.#blockedTicks >= this.#hungTicks;
  }

  get isOnProbation(): boolean {
    return this.#owedProbes > 0;
  }

  /** Called at every tick, also while this node does not lead. `isBlocked`: see bridge/pulse.ts. */
  tick(isBlocked: boolean): void {
    this.#blockedTicks = isBlocked ? this.#blockedTicks + 1 : 0;
    this.#ticksSinceProbe += 1;
    this.#calmTicks = this.isOnProbation ? 0 : this.#calmTicks + 1;
    if (this.#calmTicks >= CALM_PERIODS * this.#limitTicks) this.#limitFactor = 1;
  }

  /**
   * Returns the reason why another voter should lead, or null. A leader calls it at every tick. After it has returned a
   * reason, the count starts again.
   */
  obstacle(isWritable: boolean, commitIndex: number, persistedIndex: number): Exclude<DiskCondition, "well"> | null {
    this.#fullTicks = isWritable ? 0 : this.#fullTicks + 1;
    if (persistedIndex >= this.#owedIndex && !this.isHung) {
      this.#owedIndex = commitIndex > persistedIndex ? commitIndex : 0;
      this.#owedTicks = 0;
    } else this.#owedTicks += 1;
    const isFull = this.#fullTicks >= this.#limitTicks;
    if (!isFull && this.#owedTicks < this.#limitTicks * this.#limitFactor) return null;
    this.forget();
    if (this.isHung) return "hung";
    return isFull ? "full" : "slow";
  }

  /** Resets the counts, because this node does not lead. */
  forget(): void {
    this.#fullTicks = 0;
    this.#owedIndex = 0;
    this.#owedTicks = 0;
  }

  /** This node has handed over because its disk was slow or hung. */
  handedOver(): void {
    this.#limitFactor = Math.min(LIMIT_FACTOR_MAX, 2 * this.#limitFactor);
    this.#beginProbation();
  }

  /** True if the caller must send a probe now, and pass its answer to `endProbe`. */
  beginProbe(): boolean {
    if (!this.isOnProbation || this.#isProbing || this.#ticksSinceProbe < this.#limitTicks) return false;
    this.#isProbing = true;
    this.#ticksSinceProbe = 0;
    return true;
  }

  endProbe(): void {
    this.#isProbing = false;
    if (this.#ticksSinceProbe < this.#limitTicks) this.#owedProbes -= 1;
    else this.#beginProbation();
    this.#ticksSinceProbe = 0;
  }

  #beginProbation(): void {
    this.#owedProbes = PROMPT_PROBES * this.#limitFactor;
  }
}
