/**
 * Reserves memory for the keys of state buckets at the leader of a shard. Their tries share `stateBytes`, and the shard
 * publishes how many more keys fit. A write is admitted if it fits together with all admitted writes that are not
 * applied yet. Each of their keys counts as a new one.
 *
 * A write that does not fit first waits for a command that changes nothing. After that command the earlier writes are
 * counted exactly, and its stamp lets the shard remove the keys that have expired. Main thread only.
 */
import type { SharedState } from "../../bridge/shared-state.ts";
import type { Clock } from "../../env/clock.ts";
import { bytesIn, type Command, CommandType } from "../../record/command-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { decodeLock } from "../../record/system/commit-format.ts";
import { WriteGrowth } from "./write-growth.ts";

/** While the shard is full, expired keys are looked for at this interval. */
const RECOUNT_MS = 250;
const FULL = errorResult(
  "QUOTA_EXCEEDED",
  "the state buckets of the shard have as many keys as fit into stateBytes; delete some, or raise the setting",
);

export interface RoomGroup {
  /** The ids of the state buckets. */
  readonly states: ReadonlySet<number>;
  appliedIndex(): number;
  /** The index of the entry that takes the next write. */
  nextIndex(): number;
  /** Proposes the command that changes nothing, and returns its index; 0 if it is refused. */
  proposeRecount(): number;
}

export class StateRoom {
  readonly #group: RoomGroup;
  readonly #state: SharedState;
  readonly #clock: Clock;
  readonly #growth = new WriteGrowth();
  /** The keys of the entries that are not applied yet, oldest first, and their sum. */
  #entries: { readonly index: number; keyCount: number }[] = [];
  #reservedCount = 0;
  #recountIndex = 0;
  #nextRecountMs = 0;

  constructor(group: RoomGroup, state: SharedState, clock: Clock) {
    this.#group = group;
    this.#state = state;
    this.#clock = clock;
  }

  mustWait(write: Command): boolean {
    if (this.#group.states.size === 0 || this.#fits(this.#keysOf(write))) return false;
    if (this.#recountIndex > this.#group.appliedIndex()) return true;
    const nowMs = this.#clock.monotonicMs();
    if (this.#reservedCount === 0 && nowMs < this.#nextRecountMs) return false;
    this.#nextRecountMs = nowMs + RECOUNT_MS;
    this.#recountIndex = this.#group.proposeRecount();
    return this.#recountIndex > 0;
  }

  /** Returns the error that refuses a write. If it returns null, the room for its keys is reserved. */
  refusal(write: Command): Result | null {
    const keyCount = this.#group.states.size === 0 ? 0 : this.#keysOf(write);
    if (keyCount === 0) return null;
    if (!this.#fits(keyCount)) return FULL;
    const index = this.#group.nextIndex();
    const last = this.#entries.at(-1);
    if (last?.index === index) last.keyCount += keyCount;
    else this.#entries.push({ index, keyCount });
    this.#reservedCount += keyCount;
    return null;
  }

  /** This node has lost the leadership. */
  forget(): void {
    this.#entries = [];
    this.#reservedCount = 0;
    this.#recountIndex = 0;
  }

  /** The most keys that a write adds to state buckets. A two-phase commit is checked when it takes its lock. */
  #keysOf(write: Command): number {
    const { states } = this.#group;
    if (write.type !== CommandType.lockPart) return states.has(write.bucket) ? this.#growth.of(write).keyCount : 0;
    const { keys } = decodeLock(bytesIn(write.value));
    return keys.filter(({ bucket, addedBytes }) => addedBytes > 0 && states.has(bucket)).length;
  }

  #fits(keyCount: number): boolean {
    if (keyCount === 0) return true;
    const appliedIndex = this.#group.appliedIndex();
    while (this.#entries.length > 0 && this.#entries[0]!.index <= appliedIndex)
      this.#reservedCount -= this.#entries.shift()!.keyCount;
    return this.#reservedCount + keyCount <= this.#state.stateRoom;
  }
}
