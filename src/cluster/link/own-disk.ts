/**
 * Detects that a leader's own disk is a problem: it is full, or for many ticks it has not had entries that the others have
 * committed without it. No acknowledgement is wrong then, because a majority decides. But writes are refused, or results come
 * late, because they are known only after the entry has been applied, which waits for the disk. Another voter should lead
 * instead. If all disks are slow, the others do not commit first, and the leader stays. Main thread only.
 */
import type { DiskCondition } from "./disk-latency.ts";

export class OwnDisk {
  readonly #patienceTicks: number;
  #fullTicks = 0;
  /** The commit index that the disk has to reach; 0: it is not behind. */
  #owedIndex = 0;
  #owedTicks = 0;

  constructor(patienceTicks: number) {
    this.#patienceTicks = patienceTicks;
  }

  /** The reason why another voter should lead, or null. Call it at every tick of a leader; after a reason it begins anew. */
  obstacle(isWritable: boolean, commitIndex: number, persistedIndex: number): Exclude<DiskCondition, "well"> | null {
    this.#fullTicks = isWritable ? 0 : this.#fullTicks + 1;
    if (persistedIndex >= this.#owedIndex) {
      this.#owedIndex = commitIndex > persistedIndex ? commitIndex : 0;
      this.#owedTicks = 0;
    } else this.#owedTicks += 1;
    if (Math.max(this.#fullTicks, this.#owedTicks) < this.#patienceTicks) return null;
    const why = this.#fullTicks >= this.#patienceTicks ? "full" : "slow";
    this.forget();
    return why;
  }

  /** This node does not lead. */
  forget(): void {
    this.#fullTicks = 0;
    this.#owedIndex = 0;
    this.#owedTicks = 0;
  }
}
