/**
 * Decides whether this member should lead its group: when it may campaign, and when it hands the leadership to another
 * voter.
 *
 * A member with damaged files, or one that is about to stop, lets others lead. It still votes, because the end of its
 * log was verified at its start. A damaged member does campaign if it is the only voter, or if no other has been
 * elected for a long time. A member that has lost a part of its log never campaigns until it has the part again, and
 * votes for no candidate that may lack it. Main thread only.
 */
import type { LostEnd } from "../../bridge/shard-protocol.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import { majorityOf } from "../../raft/quorum.ts";
import type { GroupCore } from "./group-core.ts";
import type { GroupContext } from "./group-events.ts";
import type { GroupState } from "./group-state.ts";

/**
 * A damaged member campaigns after this many election timeouts without a leader. By then the others have tried more
 * than once.
 */
const WAIT_ELECTIONS_MAX = 5;

type VoterFilter = (voter: NodeId) => boolean;

/** What this node knows of the other nodes. */
export interface PeerHealth {
  /** Whether the node is fit to lead. */
  isWell(node: NodeId): boolean;
  /** Whether it is connected, and its disk does not hang. */
  canVote(node: NodeId): boolean;
}

export class Succession {
  /** Set if this member's log has lost entries that the member may have acknowledged. */
  lostEnd: LostEnd | null = null;
  readonly #group: GroupState;
  readonly #core: GroupCore;
  readonly #context: GroupContext;
  /** The last restraint given to the core; null if that included a lost end. */
  #mayCampaign: boolean | null = true;
  #leaderlessTicks = 0;

  constructor(group: GroupState, core: GroupCore, context: GroupContext) {
    this.#group = group;
    this.#core = core;
    this.#context = context;
  }

  tick(): void {
    this.#leaderlessTicks = this.#core.raft.leader === NO_NODE ? this.#leaderlessTicks + 1 : 0;
    this.restrain();
  }

  /** Hands over to a healthy voter if this node's disk has been full, slow or hung for long. Called at every tick. */
  relieve(peers: PeerHealth): void {
    const { accepting, hasRoom, ownDisk, shard } = this.#group;
    if (!accepting) return ownDisk.forget();
    const { commitIndex, persistedIndex } = this.#core.raft;
    const disk = ownDisk.obstacle(hasRoom, commitIndex, persistedIndex);
    if (disk === null || (disk === "hung" && !this.isReplaceable(peers))) return;
    if (!this.handOver((voter) => peers.isWell(voter))) return;
    if (disk !== "full") ownDisk.handedOver();
    this.#context.log.warn("handing the shard over because of this node's disk", { shard, disk });
  }

  /**
   * Whether the others can elect a healthy leader without this node. A hung disk cannot store a vote, so otherwise a
   * hand-over would only end the reads from memory too.
   */
  isReplaceable(peers: PeerHealth): boolean {
    const { voters } = this.#group.configuration;
    const others = voters.filter((voter) => voter !== this.#group.self && peers.canVote(voter));
    return others.length >= majorityOf(voters.length) && others.some((voter) => peers.isWell(voter));
  }

  /** Hands over to the eligible voter that has most of the log. False if there is none. */
  handOver(isEligible: VoterFilter): boolean {
    const { raft, proposer } = this.#core;
    const successor = this.#group.isLeading ? raft.successor(isEligible) : NO_NODE;
    if (successor === NO_NODE) return false;
    proposer.propose(this.#context.clock.monotonicMs());
    raft.transferLeadership(successor);
    this.#context.events.wake();
    return true;
  }

  handOverTo(successor: NodeId): boolean {
    return this.handOver((voter) => voter === successor);
  }

  /** Hands over from this damaged member to an undamaged voter. */
  handToWhole(voter: NodeId): void {
    const { isHandingOver, shard } = this.#group;
    if (isHandingOver || !this.handOverTo(voter)) return;
    this.#context.log.info("a voter without damage takes over", { shard, voter });
  }

  /** Tells the core whether it may campaign and vote. */
  restrain(): void {
    const { raft } = this.#core;
    const { lostEnd } = this;
    if (lostEnd !== null) {
      this.#mayCampaign = null;
      return raft.restrain({ mayCampaign: false, mayVote: lostEnd.lastIndex > 0, lostEnd });
    }
    const isNeeded = this.#leaderlessTicks >= this.#context.options.electionTicks * WAIT_ELECTIONS_MAX;
    const isFit = this.#group.quarantinedCount === 0 && !this.#group.ownDisk.isHung;
    const mayCampaign = raft.isAlone || ((isFit || isNeeded) && !this.#group.isLeaving);
    // Check a candidate again, because its configuration also decides whether it may be elected.
    const campaigns = raft.role === "candidate" || raft.role === "preCandidate";
    if (mayCampaign === this.#mayCampaign && !campaigns) return;
    this.#mayCampaign = mayCampaign;
    raft.restrain({ mayCampaign, mayVote: true });
  }
}
