/**
 * The role of this member, the leader it knows, and elections: votes (Raft §5.2, §5.4.1) with pre-votes before them
 * (thesis §9.6). A voter that hears a leader promises not to help in replacing it for the least election timeout
 * (thesis §4.2.3, §6.4.1). The promise outlives its term, because the leader's lease may. Only a leader that transfers
 * its leadership releases voters from it, by a flag in the vote request.
 *
 * The work of a leader is in `leadership.ts`. Calls of this class that may make the member a leader return true if they
 * do.
 */
import { assert } from "../core/assert.ts";
import { NO_NODE, type NodeId, type Term } from "../core/ids.ts";
import type { Random } from "../core/random.ts";
import { ElectionTimer } from "./election-timer.ts";
import type { Following } from "./following.ts";
import type { HardState } from "./hard-state.ts";
import type { PreVoteRequest, VoteReply, VoteRequest } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import { VoteTally } from "./quorum.ts";
import type { RaftLog } from "./raft-log.ts";
import type { RaftOptions, Restraint, Role } from "./ready.ts";

interface ElectionParts {
  readonly hardState: HardState;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  readonly following: Following;
}

export class Elections {
  readonly #options: RaftOptions;
  readonly #hardState: HardState;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  readonly #following: Following;
  readonly #tally = new VoteTally();
  readonly #timer: ElectionTimer;
  role: Role = "follower";
  /** The leader of this term, or NO_NODE if unknown. */
  leader: NodeId = NO_NODE;
  /**
   * The member whose messages restart the election timeout. That is the leader. Until a transfer has produced one, it
   * is the successor for a member that has voted for it, and the former leader for the successor.
   */
  #awaited: NodeId = NO_NODE;
  #changed = true;
  /** Whether this member has refused a pre-vote for its older log, and has heard no leader since. */
  #hasRefusedOlder = false;
  #restraint: Restraint = { mayCampaign: true, mayVote: true };

  constructor(
    options: RaftOptions,
    { hardState, log, outbox, following }: ElectionParts,
    random: Random,
    quietTicks: number,
  ) {
    this.#options = options;
    this.#hardState = hardState;
    this.#log = log;
    this.#outbox = outbox;
    this.#following = following;
    this.#timer = new ElectionTimer(random, options.electionTicks, quietTicks);
  }

  /** Whether role, leader or term have changed since the last call. */
  takeChanged(): boolean {
    const changed = this.#changed;
    this.#changed = false;
    return changed;
  }

  // ---- time

  tick(): void {
    this.#timer.tick();
  }

  /** For a leader: true once every least election timeout. */
  takeTimeout(): boolean {
    if (!this.#timer.isLeastPassed) return false;
    this.#timer.reset();
    return true;
  }

  /** Whether it is time to campaign. */
  get isDue(): boolean {
    // A candidate waits until its own vote is on disk. Otherwise a slow disk would fall behind by ever more terms.
    const waitsForDisk = this.role === "candidate" && !this.#hardState.isSaved;
    return this.#timer.isExpired && !waitsForDisk;
  }

  // ---- roles

  /**
   * Whether this member may become leader. One that a change has removed may do so until it knows that the change is
   * committed: it can be the only one whose log contains it (thesis §4.2.2).
   *
   * So may a learner that blocks an election: a candidate whose log promotes it needs its vote, but the learner has
   * entries of a later leader, which is gone. It needs a majority of the voters without itself, and leads only until
   * they have its log.
   */
  get isElectable(): boolean {
    const { mayCampaign, mayVote } = this.#restraint;
    const { current, currentIndex, previous } = this.#log.configurations;
    const { id } = this.#options;
    if (!mayCampaign || !mayVote || !this.#log.isWhole) return false;
    if (this.#hasRefusedOlder && current.learners.includes(id)) return true;
    return current.voters.includes(id) || (currentIndex > this.#log.commitIndex && previous.voters.includes(id));
  }

  restrain(restraint: Restraint): void {
    this.#restraint = restraint;
    const campaigns = this.role === "preCandidate" || this.role === "candidate";
    if (campaigns && !this.isElectable) this.follow(this.#hardState.term, NO_NODE);
  }

  campaign(): void {
    this.#timer.restart();
    if (this.#options.preVote && !this.#log.configurations.isAlone(this.#options.id)) this.#becomePreCandidate();
    else this.#becomeCandidate(false);
  }

  /** The leader transfers its leadership to this voter: campaign at once, whatever voters have promised. */
  takeOver(leader: NodeId): void {
    this.#timer.restart();
    this.#becomeCandidate(true);
    this.#await(leader);
  }

  /** A former leader repeats its `timeoutNow`, so the request for its vote is still on its way. */
  onLateTimeoutNow(from: NodeId): void {
    if (this.role === "candidate" && from === this.#awaited) this.#timer.hear();
  }

  #await(member: NodeId): void {
    this.#awaited = member;
    this.#timer.hear();
  }

  lead(): void {
    assert(this.#hardState.isSaved && this.#hardState.vote === this.#options.id, "a leader's own vote is on disk");
    this.#timer.reset();
    this.#hasRefusedOlder = false;
    this.#enterRole("leader", this.#options.id);
  }

  /** Enters a term as a follower of `leader`, or of NO_NODE if it is unknown. */
  follow(term: Term, leader: NodeId): void {
    if (this.role === "leader") this.#timer.restart();
    if (term > this.#hardState.term) this.#enterTerm(term, NO_NODE);
    this.#enterRole("follower", leader);
  }

  /** A message of the leader of this term has arrived. */
  hear(leader: NodeId): void {
    assert(this.role !== "leader", "one leader a term");
    assert(this.leader === NO_NODE || this.leader === leader, "one leader a term");
    this.#hasRefusedOlder = false;
    if (this.role !== "follower" || this.leader !== leader) this.follow(this.#hardState.term, leader);
    this.#await(leader);
  }

  /** See `Raft.noteSignOfLife`. True if the sign takes the place of an overdue message. */
  onSignOfLife(from: NodeId, excusedTicks: number): boolean {
    const { silentTicks } = this.#timer;
    const isExcused = silentTicks >= this.#options.heartbeatTicks && silentTicks <= excusedTicks;
    if (from !== this.#awaited || !isExcused) return false;
    this.#timer.prolong();
    return true;
  }

  get #mayVote(): boolean {
    return this.#restraint.mayVote && this.#log.isWhole;
  }

  /** Whether this voter must not help to replace a leader now. */
  get isLoyal(): boolean {
    return this.role === "leader" || this.#timer.isQuiet || this.#timer.isPromised;
  }

  // ---- votes

  onPreVote(message: PreVoteRequest): void {
    const { term } = this.#hardState;
    const granted = message.term > term && this.#mayVote && !this.isLoyal && this.#isWorthy(message);
    const isOlder = !this.#log.isUpToDate(message.lastIndex, message.lastTerm);
    if (isOlder && !this.isLoyal) this.#hasRefusedOlder = true;
    this.reply("preVoteReply", message.from, granted ? message.term : term, granted);
  }

  onVote(message: VoteRequest): void {
    const { vote } = this.#hardState;
    if (this.#timer.isQuiet && !message.isTransfer) return;
    const isFree = vote === message.from || (vote === NO_NODE && this.leader === NO_NODE);
    const granted = isFree && this.#mayVote && (message.isTransfer || !this.isLoyal) && this.#isWorthy(message);
    if (granted) {
      this.#hardState.voteFor(message.from);
      this.#timer.reset();
      if (this.role === "preCandidate") this.#enterRole("follower", NO_NODE);
      if (message.isTransfer) this.#await(message.from);
    }
    this.reply("voteReply", message.from, this.#hardState.term, granted);
  }

  /** Whether the candidate's log has everything that this member's log has, or ever had. */
  #isWorthy({ lastIndex, lastTerm }: PreVoteRequest | VoteRequest): boolean {
    const { lostEnd } = this.#restraint;
    const isBehindLost =
      lostEnd !== undefined &&
      (lastTerm < lostEnd.lastTerm || (lastTerm === lostEnd.lastTerm && lastIndex < lostEnd.lastIndex));
    return !isBehindLost && this.#log.isUpToDate(lastIndex, lastTerm);
  }

  onPreVoteReply(message: VoteReply): void {
    const { term } = this.#hardState;
    const isAnswer = message.term === (message.granted ? term + 1 : term);
    if (this.role === "preCandidate" && isAnswer) this.#countPreVote(message.from, message.granted);
  }

  onVoteReply(message: VoteReply): boolean {
    return this.role === "candidate" && this.#countVote(message.from, message.granted);
  }

  /** The hard state is on disk, and with it a candidate's vote for itself. */
  onSaved(): boolean {
    return this.role === "candidate" && this.#countVote(this.#options.id, true);
  }

  reply(type: "preVoteReply" | "voteReply", to: NodeId, term: Term, granted: boolean): void {
    this.#outbox.send({ type, from: this.#options.id, to, term, granted });
  }

  #becomePreCandidate(): void {
    const term = (this.#hardState.term + 1) as Term;
    this.#enterRole("preCandidate", NO_NODE);
    this.#tally.reset(this.#log.configurations.current.voters);
    for (const to of this.#others()) this.#outbox.send({ type: "preVote", to, ...this.#request(term) });
    this.#countPreVote(this.#options.id, true);
  }

  #becomeCandidate(isTransfer: boolean): void {
    const term = (this.#hardState.term + 1) as Term;
    this.#enterTerm(term, this.#options.id);
    this.#enterRole("candidate", NO_NODE);
    this.#tally.reset(this.#log.configurations.current.voters);
    this.requestVotes(isTransfer);
  }

  /** A repeated request restarts the timeout of a member that has granted its vote. */
  requestVotes(isTransfer: boolean): void {
    const request = { ...this.#request(this.#hardState.term), isTransfer };
    for (const to of this.#others()) this.#outbox.send({ type: "vote", to, ...request });
  }

  #others(): readonly NodeId[] {
    return this.#log.configurations.current.voters.filter((voter) => voter !== this.#options.id);
  }

  #request(term: Term) {
    return { from: this.#options.id, term, lastIndex: this.#log.lastIndex, lastTerm: this.#log.lastTerm };
  }

  #countPreVote(voter: NodeId, granted: boolean): void {
    const outcome = this.#tally.record(voter, granted);
    if (outcome === "lost") this.follow(this.#hardState.term, NO_NODE);
    else if (outcome === "won") this.#becomeCandidate(false);
  }

  #countVote(voter: NodeId, granted: boolean): boolean {
    const outcome = this.#tally.record(voter, granted);
    if (outcome === "lost") this.follow(this.#hardState.term, NO_NODE);
    return outcome === "won";
  }

  #enterTerm(term: Term, vote: NodeId): void {
    this.#hardState.enterTerm(term, vote);
    this.#following.enterTerm();
    this.#awaited = NO_NODE;
    this.#changed = true;
  }

  #enterRole(role: Role, leader: NodeId): void {
    if (role === this.role && leader === this.leader) return;
    this.role = role;
    this.leader = leader;
    this.#awaited = NO_NODE;
    this.#changed = true;
  }
}
