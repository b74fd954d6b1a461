/**
 * This member's part in the changes of its group's leader: it hands over, ignores a leader that is to be replaced, and
 * decides when it may campaign. members/leader-choice.ts decides which voter should lead.
 *
 * A member with damaged files, or one that is about to stop, lets others lead. It still votes, because the end of its
 * log was verified at its start. A damaged member does campaign if it is the only voter, or if no other has been
 * elected for a long time. A member that has lost a part of its log never campaigns until it has the part again, and
 * votes for no candidate that may lack it. Main thread only.
 */
import type { LostEnd } from "../../bridge/shard-protocol.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import type { HandOver, Obstacle } from "../members/leader-choice.ts";
import type { GroupCore } from "./group-core.ts";
import type { GroupContext } from "./group-events.ts";
import type { GroupState } from "./group-state.ts";

/**
 * A damaged member campaigns after this many election timeouts without a leader. By then the others have tried more
 * than once.
 */
const WAIT_ELECTIONS_MAX = 5;
/**
 * A leader is ignored for at most so many election timeouts in each cycle. If no other voter can be elected, a slow
 * leader is better than none.
 */
const IGNORED_ELECTIONS = 10;
const IGNORED_CYCLE_ELECTIONS = 60;

type VoterFilter = (voter: NodeId) => boolean;

export class Succession {
  /** Set if this member's log has lost entries that the member may have acknowledged. */
  lostEnd: LostEnd | null = null;
  /** The reason to hand over that the last tick has found in this node's disk. */
  obstacle: Obstacle | null = null;
  /** The leader that this member wants to replace, or NO_NODE. */
  deposed: NodeId = NO_NODE;
  /** The member whose messages this one ignores now, or NO_NODE. */
  ignored: NodeId = NO_NODE;
  #deposingTicks = 0;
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
    const { accepting, hasRoom, ownDisk } = this.#group;
    const { commitIndex, persistedIndex } = this.#core.raft;
    if (!accepting) ownDisk.forget();
    this.obstacle = accepting ? ownDisk.obstacle(hasRoom, commitIndex, persistedIndex) : null;
  }

  get hasObstacle(): boolean {
    return this.obstacle !== null;
  }

  carryOut({ shard, to, reason }: HandOver): void {
    if (!this.handOver((voter) => to.includes(voter)) || reason === "balance" || reason === "stopping") return;
    const { log } = this.#context;
    if (reason === "links") return log.warn("handing the shard over because of this node's links", { shard });
    if (reason !== "full") this.#group.ownDisk.handedOver();
    log.warn("handing the shard over because of this node's disk", { shard, disk: reason });
  }

  /**
   * Called at every tick, with NO_NODE unless the leader is to be replaced. Its messages are then ignored, so that the
   * election timeout ends. Raft tolerates the loss of any message.
   */
  depose(leader: NodeId): void {
    const { options, log } = this.#context;
    this.#deposingTicks = leader === this.deposed ? this.#deposingTicks + 1 : 0;
    this.deposed = leader;
    const elections = (this.#deposingTicks / options.electionTicks) % IGNORED_CYCLE_ELECTIONS;
    this.ignored = elections < IGNORED_ELECTIONS ? leader : NO_NODE;
    if (leader !== NO_NODE && elections === 0)
      log.warn("replacing a leader whose links are too slow", { shard: options.shard, leader });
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
