/**
 * Chooses the voter that gets its entries in groups, and is not asked in read rounds. The leader and one other voter
 * are a majority of three, so no commit and no read needs the third. If all three share one machine, its syncs and
 * wake-ups only take processor and disk from the other two.
 *
 * The spare voter is the one that has less on disk, or else has answered the older round. So a voter that is slow or
 * dead becomes the spare one as soon as the other has answered a later message. The driver sends that message when a
 * commit or a round is late (`Raft.announce`, `Raft.askSpare`).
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

  /** The one of the two other voters whose messages can wait; null if both need them now. */
  choose(one: Progress, other: Progress): Progress | null {
    const lead = one.matchIndex - other.matchIndex || one.readRound - other.readRound;
    const losesTie = other.id === this.forwarder || (one.id !== this.forwarder && this.#spare === one);
    const spare = (lead === 0 ? losesTie : lead < 0) ? one : other;
    const quick = spare === one ? other : one;
    this.#spare = spare;
    const { persistedIndex, commitIndex, lastIndex, heldBytes } = this.#log;
    // If the leader's own disk is behind, the two others commit without it.
    const isMajorityReady = persistedIndex >= commitIndex && quick.state === "replicate" && !quick.inflight.full;
    const isGroupFull = lastIndex - spare.nextIndex + 1 >= GROUP_ENTRIES_MAX || heldBytes >= this.#groupBytesMax;
    return isMajorityReady && spare.state === "replicate" && !isGroupFull ? spare : null;
  }
}
