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

const NOT_TOLD = -1;
/** Writes wait during an attempt, so it ends after this many election timeouts in any case. */
const TIMEOUTS_MAX = 16;

export class Transfer {
  readonly #ticksMax: number;
  /** The successor of the current attempt, or NO_NODE. */
  to: NodeId = NO_NODE;
  #elapsedTicks = 0;
  /** The attempt ends when `#elapsedTicks` reaches this. */
  #endTicks = 0;
  /** The newest round when the successor was first told. */
  #toldRound = NOT_TOLD;
  #mayBeOverridden = false;

  constructor(ticksMax: number) {
    this.#ticksMax = ticksMax;
  }

  get isOn(): boolean {
    return this.to !== NO_NODE;
  }

  get isTold(): boolean {
    return this.#toldRound !== NOT_TOLD;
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
    this.#toldRound = NOT_TOLD;
  }

  tick(): void {
    if (!this.isOn) return;
    this.#elapsedTicks += 1;
    if (this.#elapsedTicks >= this.#endTicks) this.to = NO_NODE;
  }

  /**
   * A member is alive, and has answered the rounds up to `readRound`. Until the successor answers a round that began
   * after it was told, that message or its request for a vote may be waiting behind long frames. New entries would make
   * it lose its election, and leave the group without a leader. So the time limit starts again.
   */
  onAlive(member: NodeId, readRound: number): void {
    if (member !== this.to || readRound > this.#toldRound) return;
    this.#prolong();
  }

  #prolong(): void {
    this.#endTicks = Math.min(this.#elapsedTicks + this.#ticksMax, TIMEOUTS_MAX * this.#ticksMax);
  }

  /**
   * The successor has all entries. True if it must be told now: once, and with `again` once more, in case that was
   * lost.
   */
  tell(again: boolean, readRound: number): boolean {
    if (!this.isTold) {
      this.#toldRound = readRound;
      // A successor that has caught up late still needs the time for its election.
      if (this.isPressing) this.#prolong();
    } else if (!again) return false;
    this.#mayBeOverridden = true;
    return true;
  }
}
