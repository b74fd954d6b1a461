/**
 * One leader's attempts to transfer its leadership (thesis §3.10). One attempt at a time; it ends after the least
 * election timeout, or later behind a long frame. Meanwhile the leader accepts no proposals. It tells the successor to
 * campaign when that one has all entries and all open writes and reads are answered, or when half of the time has
 * passed.
 *
 * A successor may campaign whenever the message reaches it, even after the attempt has ended, and its vote requests
 * override the promises of voters. So after an attempt this leader never relies on those promises again.
 */
import { NO_NODE, type NodeId } from "../core/ids.ts";

export class Transfer {
  readonly #ticksMax: number;
  /** The successor of the current attempt, or NO_NODE. */
  to: NodeId = NO_NODE;
  #elapsedTicks = 0;
  /** The attempt ends when `#elapsedTicks` reaches this. */
  #endTicks = 0;
  #isTold = false;
  #mayBeOverridden = false;

  constructor(ticksMax: number) {
    this.#ticksMax = ticksMax;
  }

  get isOn(): boolean {
    return this.to !== NO_NODE;
  }

  /** Whether this leader can rely on the promises of voters. */
  get keepsPromises(): boolean {
    return !this.isOn && !this.#mayBeOverridden;
  }

  /** Half of the time has passed: the successor must be told now if it is to take over at all. */
  get isPressing(): boolean {
    return this.#elapsedTicks * 2 >= this.#ticksMax;
  }

  begin(to: NodeId): void {
    if (this.to === to) return;
    this.to = to;
    this.#elapsedTicks = 0;
    this.#endTicks = this.#ticksMax;
    this.#isTold = false;
  }

  tick(): void {
    if (!this.isOn) return;
    this.#elapsedTicks += 1;
    if (this.#elapsedTicks >= this.#endTicks) this.to = NO_NODE;
  }

  /**
   * The successor's request for a vote may be waiting behind a long frame. New entries would make it lose its election,
   * and leave the group without a leader.
   */
  onSignOfLife(from: NodeId, excusedTicks: number): void {
    if (from !== this.to || !this.#isTold || this.#elapsedTicks > excusedTicks) return;
    this.#endTicks = Math.max(this.#endTicks, this.#elapsedTicks + this.#ticksMax / 2);
  }

  /**
   * The successor has all entries. True if it must be told now: once, and with `again` once more, in case that was
   * lost.
   */
  tell(again: boolean): boolean {
    if (this.#isTold && !again) return false;
    this.#isTold = true;
    this.#mayBeOverridden = true;
    return true;
  }
}
