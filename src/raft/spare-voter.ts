/**
 * Chooses the voter that gets its entries in groups. The leader and one other voter are a majority of three, so no
 * commit needs the third. If all three share one machine, its syncs and wake-ups only take processor and disk from the
 * other two.
 *
 * The spare voter is the one that has less on disk. So a voter that is slow or dead becomes the spare one as soon as
 * the other has acknowledged a later entry. The driver sends that entry when a commit is late (`Raft.announce`).
 */
import { NO_NODE, type NodeId } from "../core/ids.ts";
import type { Progress } from "./progress.ts";
import type { RaftLog } from "./raft-log.ts";
import type { RaftOptions } from "./ready.ts";

/** A group of delayed entries ends at either limit, so that writing or applying it takes little time. */
export const GROUP_ENTRIES_MAX = 16;
export const GROUP_BYTES_MAX = 128 * 1024;

export class SpareVoter {
  readonly #log: RaftLog;
  /** A group must still be in memory when it is sent. */
  readonly #groupBytesMax: number;
  #spare: Progress | null = null;
  /** The voter that last forwarded operations. Its threads are awake anyway, so it wins a tie. */
  forwarder: NodeId = NO_NODE;

  constructor({ tailBytesMax }: RaftOptions, log: RaftLog) {
    this.#log = log;
    this.#groupBytesMax = Math.min(GROUP_BYTES_MAX, tailBytesMax / 2);
  }

  /** The one of the two other voters whose new entries can wait; null if both need them now. */
  choose(one: Progress, other: Progress): Progress | null {
    const isTie = one.matchIndex === other.matchIndex;
    const losesTie = other.id === this.forwarder || (one.id !== this.forwarder && this.#spare === one);
    const spare = (isTie ? losesTie : one.matchIndex < other.matchIndex) ? one : other;
    const quick = spare === one ? other : one;
    this.#spare = spare;
    const { persistedIndex, commitIndex, lastIndex, heldBytes } = this.#log;
    // If the leader's own disk is behind, the two others commit without it.
    const isMajorityReady = persistedIndex >= commitIndex && quick.state === "replicate" && !quick.inflight.full;
    const isGroupFull = lastIndex - spare.nextIndex + 1 >= GROUP_ENTRIES_MAX || heldBytes >= this.#groupBytesMax;
    return isMajorityReady && spare.state === "replicate" && !isGroupFull ? spare : null;
  }
}
