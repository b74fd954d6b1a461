/**
 * The leader's list of the other members, and majorities over the voters. The leader itself counts only if it is a
 * voter: after the append of its own removal it does not.
 */
import type { NodeId } from "../core/ids.ts";
import type { Configuration } from "./configuration.ts";
import { Inflight } from "./inflight.ts";
import { Progress } from "./progress.ts";
import { majorityReached } from "./quorum.ts";
import type { RaftOptions } from "./ready.ts";

export class Roster {
  readonly #options: RaftOptions;
  /** All other members. */
  peers: readonly Progress[] = [];
  /** The other voters. */
  voters: readonly Progress[] = [];
  isVoter = false;
  /** Whether the leader is the only voter. */
  isAlone = false;
  /** One number per voter; the leader's comes last, if it is one. */
  #reached = new Float64Array(0);

  constructor(options: RaftOptions) {
    this.#options = options;
  }

  /** Existing members keep their state. For new ones nothing is known, and probing begins at `nextIndex`. */
  configure({ voters, learners }: Configuration, nextIndex: number): void {
    const { id: self, inflightCountMax, inflightBytesMax } = this.#options;
    const isOther = (id: NodeId): boolean => id !== self;
    const progressOf = (id: NodeId): Progress =>
      this.find(id) ?? new Progress(id, nextIndex, new Inflight(inflightCountMax, inflightBytesMax));
    const others = voters.filter(isOther).map(progressOf);
    this.peers = [...others, ...learners.filter(isOther).map(progressOf)];
    this.voters = others;
    this.isVoter = voters.includes(self);
    this.isAlone = this.isVoter && others.length === 0;
    this.#reached = new Float64Array(voters.length);
  }

  find(id: NodeId): Progress | undefined {
    return this.peers.find((peer) => peer.id === id);
  }

  isOtherVoter(id: NodeId): boolean {
    return this.voters.some((voter) => voter.id === id);
  }

  /** The largest index that every other member has on disk. */
  get leastMatch(): number {
    let least = Number.POSITIVE_INFINITY;
    for (const peer of this.peers) least = Math.min(least, peer.matchIndex);
    return least;
  }

  /** The largest index that a majority has on disk. */
  matchReached(own: number): number {
    const reached = this.#reached;
    for (let i = 0; i < this.voters.length; i++) reached[i] = this.voters[i]!.matchIndex;
    if (this.isVoter) reached[this.voters.length] = own;
    return majorityReached(reached);
  }

  /** The newest read round that a majority has answered. */
  roundReached(own: number): number {
    const reached = this.#reached;
    for (let i = 0; i < this.voters.length; i++) reached[i] = this.voters[i]!.readRound;
    if (this.isVoter) reached[this.voters.length] = own;
    return majorityReached(reached);
  }

  /** Whether a majority has answered since the last call. */
  checkQuorum(): boolean {
    this.#reached.fill(1);
    for (let i = 0; i < this.voters.length; i++) if (!this.voters[i]!.active) this.#reached[i] = 0;
    for (const peer of this.peers) peer.active = false;
    return majorityReached(this.#reached) === 1;
  }

  /** The eligible voter with the most entries on disk; null if there is none. */
  successor(isEligible: (voter: NodeId) => boolean): NodeId | null {
    let best: Progress | null = null;
    for (const voter of this.voters) {
      if (isEligible(voter.id) && (best === null || voter.matchIndex > best.matchIndex)) best = voter;
    }
    return best?.id ?? null;
  }
}
