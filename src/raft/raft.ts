/**
 * The core of one member of a Raft group (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm",
 * 2014; Ongaro's thesis for pre-vote, check-quorum and transfer; the event-driven form of etcd-io/raft). It uses no
 * socket, file or clock. Its input is ticks, messages and reports of the disk; `ready` returns the work to do. `ready`
 * gets the time for leases only. The same calls in the same order return the same work.
 *
 *   tick · step · propose · readIndex ──► state in memory ──► ready() ──► save, append, send, answer
 *                                              ▲                              │
 *                                              └── hardStateSaved · persisted ┘
 *
 * Messages that depend on the disk wait for it: a vote and all messages of a new term for the hard state; an
 * acknowledgement, and the leader's own part of a majority, for the entries. So a driver may send all messages of a
 * Ready at once.
 *
 * This class filters messages and delegates: elections to `elections.ts`, the work of a leader to `leadership.ts`, that
 * of a follower to `following.ts`.
 */
import { assert, unreachable } from "../core/assert.ts";
import { type LogIndex, NO_NODE, type NodeId, type Term } from "../core/ids.ts";
import type { Random } from "../core/random.ts";
import { type Configuration, isMember } from "./configuration.ts";
import { Elections } from "./elections.ts";
import { Following } from "./following.ts";
import { HardState } from "./hard-state.ts";
import { Leadership } from "./leadership.ts";
import { isReply, isWellFormed, isWithinReach, type RaftEntry, type RaftMessage, type Snapshot } from "./messages.ts";
import { NOTHING_GATHERED, Outbox } from "./outbox.ts";
import type { MemberProgress } from "./progress.ts";
import { RaftLog } from "./raft-log.ts";
import type {
  ConfigurationRefusal,
  RaftBoot,
  RaftOptions,
  ReadRefusal,
  Ready,
  Refusal,
  Restraint,
  Role,
} from "./ready.ts";

const NO_ENTRIES: readonly RaftEntry[] = [];
const NO_PROGRESSES: readonly MemberProgress[] = [];

export class Raft {
  readonly #options: RaftOptions;
  readonly #log: RaftLog;
  readonly #hardState: HardState;
  readonly #outbox: Outbox;
  readonly #following: Following;
  readonly #elections: Elections;
  #leadership: Leadership | null = null;
  #reportedCommit = -1;

  constructor(options: RaftOptions, boot: RaftBoot, random: Random) {
    assert(options.heartbeatTicks < options.electionTicks, "a heartbeat comes before an election");
    this.#options = options;
    this.#log = new RaftLog(boot, options.tailBytesMax);
    this.#hardState = new HardState(boot.term, boot.vote);
    // Entries of a term are written after that term was entered. A vote in that term would have been saved before them.
    if (boot.lastTerm > boot.term) this.#hardState.enterTerm(boot.lastTerm, NO_NODE);
    this.#outbox = new Outbox(this.#hardState);
    this.#following = new Following(options.id, this.#hardState, this.#log, this.#outbox);
    const isNew = boot.term === 0 && boot.lastIndex === 0;
    this.#elections = new Elections(
      options,
      { hardState: this.#hardState, log: this.#log, outbox: this.#outbox, following: this.#following },
      random,
      isNew || this.isAlone ? 0 : options.electionTicks,
    );
  }

  get id(): NodeId {
    return this.#options.id;
  }

  get role(): Role {
    return this.#elections.role;
  }
  get term(): Term {
    return this.#hardState.term;
  }
  get vote(): NodeId {
    return this.#hardState.vote;
  }
  /** The leader of this term, or NO_NODE if unknown. */
  get leader(): NodeId {
    return this.#elections.leader;
  }
  get commitIndex(): LogIndex {
    return this.#log.commitIndex;
  }
  /** Whether this member leads, or has recently heard a leader. */
  get isLed(): boolean {
    return this.#elections.isLoyal;
  }
  /** The first entry in the log; lastIndex + 1 if there is none. */
  get firstIndex(): LogIndex {
    return this.#log.firstIndex;
  }
  get lastIndex(): LogIndex {
    return this.#log.lastIndex;
  }
  /** Bytes of the entries in memory. */
  get heldBytes(): number {
    return this.#log.heldBytes;
  }
  /** The last entry that is durable on this member's disk. */
  get persistedIndex(): LogIndex {
    return this.#log.persistedIndex;
  }
  /** Whether the disk has reported all entries. */
  get isAllPersisted(): boolean {
    return this.#log.persistedIndex === this.#log.lastIndex;
  }
  /** The members of the group by this member's log, committed or not. */
  get configuration(): Configuration {
    return this.#log.configurations.current;
  }
  /** The newest configuration that is known to be committed. */
  get committedConfiguration(): Configuration {
    const { current, currentIndex, previous } = this.#log.configurations;
    return currentIndex <= this.#log.commitIndex ? current : previous;
  }
  /** Log index of the present configuration; 0 for the initial members. */
  get configurationIndex(): LogIndex {
    return this.#log.configurations.currentIndex;
  }
  /** Whether this member is the only voter, so that its own disk commits entries. */
  get isAlone(): boolean {
    return this.#log.configurations.isAlone(this.#options.id);
  }
  /** Whether this member leads, and `appliedIndex` includes its own first entry. */
  leads(appliedIndex: number): boolean {
    return this.#leadership !== null && appliedIndex >= this.#leadership.startIndex;
  }
  /** As `leads`, and no transfer is in progress. */
  accepts(appliedIndex: number): boolean {
    return this.leads(appliedIndex) && this.#leadership?.isTransferring === false;
  }
  /**
   * All entries below this index were on the disk of each member at that time. At most commitIndex + 1, never falls.
   */
  get releaseIndex(): LogIndex {
    return this.#leadership?.releaseIndex ?? this.#following.releaseIndex;
  }

  /** Drops the entries below `releaseIndex` from memory. A member that is added later gets them from disk. */
  evictReleased(): void {
    this.#log.evictBelow(this.releaseIndex);
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#log.termAt(index);
  }

  // ---- time

  /** True if `ready` may have new work. */
  tick(): boolean {
    this.#elections.tick();
    if (this.#leadership === null) {
      if (!this.#elections.isDue) return false;
      this.campaign();
      return true;
    }
    const hasWork = this.#leadership.tick();
    if (!this.#elections.takeTimeout() || this.#leadership.checkQuorum()) return hasWork;
    this.#follow(this.term, NO_NODE);
    return true;
  }

  /**
   * Bytes of this member are arriving, and its messages of the last `excusedTicks` may be waiting behind them. Such a
   * silence causes no election and no step-down. The bytes may be of any age, so they never confirm a read or extend a
   * lease. True if `ready` has new work.
   */
  noteSignOfLife(from: NodeId, excusedTicks: number): boolean {
    this.#leadership?.onSignOfLife(from, excusedTicks);
    if (!this.#elections.onSignOfLife(from, excusedTicks) || this.#following.isInstalling) return false;
    // The sender cannot see that its bytes arrive.
    if (this.role === "candidate") this.#elections.requestVotes(true);
    else this.#following.acknowledge(from);
    return true;
  }

  /**
   * Leader only: sends heartbeats with the next Ready, and then at the usual interval. False if they have just been
   * sent.
   */
  beat(): boolean {
    return this.#leadership?.beat() ?? false;
  }

  /**
   * Starts an election now, if this member may be elected. If leases rely on promises of voters, it waits until a
   * promise to a leader has ended.
   */
  campaign(): void {
    const isBound = this.#options.leaseMs > 0 && this.#elections.isLoyal;
    if (this.#leadership === null && !isBound && this.#mayLead) this.#elections.campaign();
  }

  // ---- requests

  /**
   * Leader only: appends an entry of `byteCount` bytes; `seal` encodes it for its index and term. Refused while too
   * many bytes are uncommitted, and during a transfer: the caller waits.
   */
  propose(
    byteCount: number,
    seal: (index: LogIndex, term: Term) => Uint8Array,
  ): { index: LogIndex; term: Term } | Refusal {
    if (this.#leadership === null) return "notLeader";
    const index = this.#leadership.propose(byteCount, seal);
    return typeof index === "string" ? index : { index, term: this.term };
  }

  /**
   * Leader only: appends an entry, encoded by `seal`, that changes the group to `configuration`. It may add or remove
   * at most one voter. The previous change and an entry of this term must be committed.
   */
  proposeConfiguration(
    configuration: Configuration,
    seal: (index: LogIndex, term: Term) => Uint8Array,
  ): { index: LogIndex; term: Term } | ConfigurationRefusal {
    if (this.#leadership === null) return "notLeader";
    const index = this.#leadership.proposeConfiguration(configuration, seal);
    return typeof index === "string" ? index : { index, term: this.term };
  }

  /**
   * Leader only: transfers the leadership to another voter as soon as that one has all entries. Proposals are refused
   * meanwhile. The attempt ends after the least election timeout, or later behind long frames (transfer.ts).
   */
  transferLeadership(to: NodeId): true | "notLeader" | "notVoter" {
    if (this.#leadership === null) return "notLeader";
    return this.#leadership.transferTo(to) ? true : "notVoter";
  }

  /**
   * Leader only: all members learn the commit of the entries up to `index` at once. Otherwise the commit index waits
   * for the next append or heartbeat. The entries need not exist yet.
   */
  announce(index: number): void {
    this.#leadership?.announce(index);
  }

  /** Leader only: state of another member; null if it is none. */
  progressOf(id: NodeId): MemberProgress | null {
    return this.#leadership?.progressOf(id) ?? null;
  }

  /** Leader only: the states of all other members. Each leadership has its own objects. */
  get progresses(): readonly MemberProgress[] {
    return this.#leadership?.progresses ?? NO_PROGRESSES;
  }

  /** Leader only: the bytes of the entries of its term. */
  get appendedBytes(): number {
    return this.#leadership?.appendedBytes ?? 0;
  }

  /** Leader only: entries that a member with a full disk has dropped are not sent again until it has room. */
  noteFull(isFull: (member: NodeId) => boolean): void {
    this.#leadership?.noteFull(isFull);
  }

  get isTransferring(): boolean {
    return this.#leadership?.isTransferring ?? false;
  }

  /** Leader only: the eligible other voter with the most entries on disk, or NO_NODE. */
  successor(isEligible: (voter: NodeId) => boolean): NodeId {
    return this.#leadership?.successor(isEligible) ?? NO_NODE;
  }

  /**
   * Leader only: requests the index for which a linearizable read must wait. Ready.readStates (or readFailures) returns
   * it under `context`. Refused until an entry of this term is committed, because before that the commit index is
   * unknown.
   */
  readIndex(context: number): true | ReadRefusal {
    return this.#leadership === null ? "notLeader" : this.#leadership.readIndex(context);
  }

  /** When the unanswered round was sent behind which further reads wait; null if none wait. */
  get blockingRoundMs(): number | null {
    return this.#leadership?.blockingRoundMs ?? null;
  }

  /** Leader only: those reads get a round of their own with the next Ready. */
  overlapRound(): void {
    this.#leadership?.overlapRound();
  }

  /**
   * Leader only: the index for which a linearizable read must wait, without a round while a lease holds; otherwise
   * null. Call it again after the read, with the time read after it, before the result is returned.
   */
  leaseIndex(nowMs: number): LogIndex | null {
    return this.#leadership?.leaseIndex(nowMs) ?? null;
  }

  /**
   * Leader only: whether a read forwarded by `requester`, a voter that follows this leader, needs no round. If the two
   * are a majority, the request itself proves what a round would: a later leader would have needed the vote of one of
   * the two, and that one would be in its term, where the requester follows another node and this node does not lead.
   * So everything acknowledged before the request is committed here.
   */
  isConfirmedBy(requester: NodeId): boolean {
    const { id } = this.#options;
    const { voters } = this.#log.configurations.current;
    // Every local read asks this, so that case needs no search.
    if (requester === id) return voters.length === 1 && voters[0] === id;
    const supporters = (voters.includes(id) ? 1 : 0) + (voters.includes(requester) ? 1 : 0);
    return supporters * 2 > voters.length;
  }

  // ---- the disk's word

  /** Everything up to this entry is durable. */
  persisted(lastIndex: LogIndex, lastTerm: Term): void {
    this.#log.persisted(lastIndex, lastTerm);
    if (this.#leadership !== null) return this.#leadership.advanceCommit();
    this.#log.commitTo(this.#log.decidedAlone);
    if (this.leader !== NO_NODE) this.#following.onPersisted(this.leader);
  }

  hardStateSaved(term: Term, vote: NodeId): void {
    const wasSaved = this.#hardState.isSaved;
    if (!this.#hardState.saved(term, vote) || wasSaved) return;
    this.#outbox.releaseHeld();
    if (this.#elections.onSaved()) this.#lead();
  }

  /** Answers Ready.reads; empty if the entries have been released. */
  entriesRead(from: LogIndex, entries: readonly RaftEntry[]): void {
    this.#outbox.entriesArrived();
    this.#leadership?.onEntries(from, entries);
  }

  /** The disk has released all entries below `firstIndex`. The one before it has `previousTerm`. */
  logReleased(firstIndex: LogIndex, previousTerm: Term): void {
    // After a start, a single voter's shard may apply, flush and release old entries before its first sync ends.
    if (this.isAlone) this.#log.commitTo(firstIndex - 1);
    this.#log.release(firstIndex, previousTerm);
    this.#leadership?.logReleased();
  }

  // ---- snapshots

  /** Leader only: offers a snapshot to a member of Ready.snapshotsWanted. False if it is not offered. */
  offerSnapshot(to: NodeId, snapshot: Snapshot): boolean {
    // After a start, a single voter's shard may make a snapshot of old entries before its first sync ends.
    if (this.isAlone && snapshot.index > this.commitIndex) {
      this.snapshotFailed(to);
      return false;
    }
    return this.#leadership?.offerSnapshot(to, snapshot) ?? false;
  }

  /**
   * Leader only: there is no snapshot, or the member could not fetch it. It is wanted again after the member's next
   * message.
   */
  snapshotFailed(to: NodeId): void {
    this.#leadership?.snapshotFailed(to);
  }

  /**
   * The snapshot of the last Ready.install has been received completely: may it replace the log? False if it is not
   * needed any more, or if the next Ready has another one. After true the driver replaces the log. No entries are
   * accepted or written until it calls snapshotInstalled or installAbandoned.
   */
  startInstall(): boolean {
    if (this.#leadership !== null || !this.#following.startInstall()) return false;
    if (this.role !== "follower") this.#follow(this.term, NO_NODE);
    return true;
  }

  /** The snapshot has replaced the log on disk. Term and vote stay. */
  snapshotInstalled(boot: RaftBoot): void {
    assert(this.#following.isInstalling, "an installation was begun");
    assert(boot.lastTerm <= this.term, "a snapshot is of a term that was entered");
    this.#log.restart(boot);
    this.#following.installed(this.leader);
  }

  /** The snapshot of Ready.install could not be fetched or installed. The next offer will be passed on. */
  installAbandoned(): void {
    this.#following.installAbandoned();
  }

  // ---- the end of a membership

  /**
   * The leader of `term` reports that the configuration at `index` is committed and does not contain this member: may
   * it delete its log? After true the driver saves the hard state of the next Ready, then deletes the log for good and
   * durably stores RaftBoot.votesFrom. No entries are accepted or written until it calls gaveUp or installAbandoned.
   * This is safe, because the log does not count for any majority any more. Each leader from that term on has that
   * configuration and does not ask this member for its vote. A candidate without that configuration does not get its
   * vote (`RaftLog.isWhole`). A leader may have added this member again by an entry that is not here yet, and may rely
   * on older acknowledgements. All of those entries were committed without this member.
   */
  startGivingUp(index: LogIndex, term: Term): boolean {
    const isBetterLed = this.#leadership !== null ? term <= this.term : this.isLed;
    if (isBetterLed || !isWithinReach(term, this.term) || !this.#following.startGivingUp(index, term)) return false;
    this.#follow(term, NO_NODE);
    return true;
  }

  /** The log on disk is empty. Term and vote stay. */
  gaveUp(boot: RaftBoot): void {
    assert(this.#following.isInstalling, "a log is given up when that was begun");
    this.#log.giveUp(boot);
    this.#following.gaveUp();
    this.#reportedCommit = -1;
  }

  /**
   * The work gathered since the last call, or null if there is none. `nowMs`: the monotonic clock, read before the
   * call.
   */
  ready(nowMs: number): Ready | null {
    this.#leadership?.prepare(nowMs);
    if (this.#leadership?.isRemoved === true) this.#follow(this.term, NO_NODE);
    const hardState = this.#hardState.take();
    const entries = this.#following.isInstalling ? NO_ENTRIES : this.#log.takeUnwritten();
    const commitIndex = this.#log.tellableCommit;
    const roleChanged = this.#elections.takeChanged();
    const gathered = this.#outbox.take();
    const hasChanged = hardState !== null || entries.length > 0 || commitIndex !== this.#reportedCommit || roleChanged;
    if (!hasChanged && gathered === NOTHING_GATHERED) return null;
    this.#reportedCommit = commitIndex;
    const { messages, readStates, readFailures, reads, snapshotsWanted, install } = gathered;
    return {
      hardState,
      entries,
      commitIndex,
      roleChanged,
      messages,
      readStates,
      readFailures,
      reads,
      snapshotsWanted,
      install,
    };
  }

  // ---- messages

  /** Applies from now on, except that a leader stays leader. */
  restrain(restraint: Restraint): void {
    this.#elections.restrain(restraint);
  }

  /**
   * A message of another member. The leader or candidate may be unknown here if this configuration is old, but replies
   * count only from members. Misaddressed and malformed messages are ignored. With `isDiskFull` it accepts only entries
   * that a new leader needs (following.ts).
   */
  step(message: RaftMessage, isDiskFull = false): void {
    if (message.to !== this.#options.id || message.from === message.to) return;
    if (isReply(message) && !isMember(this.#log.configurations.current, message.from)) return;
    if (!isWellFormed(message) || !isWithinReach(message.term, this.term)) return;
    if (message.term < this.term) this.#answerThePast(message);
    else if (message.term === this.term || this.#entersTermOf(message)) this.#handle(message, isDiskFull);
  }

  /** A message of a higher term. Enters that term if necessary. True if the message is to be handled. */
  #entersTermOf(message: RaftMessage): boolean {
    switch (message.type) {
      case "preVote":
        return true;
      case "preVoteReply":
        if (message.granted) return true;
        break;
      case "vote":
        // A member with a leader, or with a recent promise to one, ignores votes of a partitioned node.
        if (this.#elections.isLoyal && !message.isTransfer) return false;
        break;
      case "voteReply":
      case "append":
      case "appendReply":
      case "heartbeat":
      case "heartbeatReply":
      case "timeoutNow":
      case "installSnapshot":
        break;
      default:
        unreachable(message);
    }
    this.#follow(message.term, NO_NODE);
    return true;
  }

  #handle(message: RaftMessage, isDiskFull: boolean): void {
    switch (message.type) {
      case "preVote":
        this.#elections.onPreVote(message);
        break;
      case "vote":
        this.#elections.onVote(message);
        break;
      case "preVoteReply":
        this.#elections.onPreVoteReply(message);
        break;
      case "voteReply":
        if (this.#elections.onVoteReply(message)) this.#lead();
        break;
      case "append":
        this.#elections.hear(message.from);
        if (!this.#following.isInstalling) this.#following.onAppend(message, isDiskFull);
        break;
      case "installSnapshot":
        this.#elections.hear(message.from);
        if (!this.#following.isInstalling) this.#following.onOffer(message);
        break;
      case "heartbeat":
        this.#elections.hear(message.from);
        this.#following.onHeartbeat(message);
        break;
      case "appendReply":
        this.#leadership?.onAppendReply(message);
        break;
      case "heartbeatReply":
        this.#leadership?.onHeartbeatReply(message);
        break;
      case "timeoutNow":
        this.#takeOver(message.from);
        break;
      default:
        unreachable(message);
    }
  }

  /** Answers a leader or candidate of an older term with the present term. Old replies are ignored. */
  #answerThePast(message: RaftMessage): void {
    if (message.type === "append" || message.type === "heartbeat" || message.type === "installSnapshot")
      this.#following.answerHeartbeat(message.from);
    else if (message.type === "vote") this.#elections.reply("voteReply", message.from, this.term, false);
    else if (message.type === "preVote") this.#elections.reply("preVoteReply", message.from, this.term, false);
    else if (message.type === "timeoutNow") this.#elections.onLateTimeoutNow(message.from);
  }

  get #mayLead(): boolean {
    return this.#elections.isElectable && !this.#following.isInstalling;
  }

  #takeOver(leader: NodeId): void {
    if (this.role === "follower" && this.leader === leader && this.#mayLead) this.#elections.takeOver(leader);
  }

  #lead(): void {
    this.#elections.lead();
    this.#leadership = new Leadership(this.#options, this.term, this.#log, this.#outbox, this.releaseIndex);
  }

  #follow(term: Term, leader: NodeId): void {
    if (this.#leadership !== null) {
      this.#following.noteRelease(this.#leadership.releaseIndex);
      this.#leadership.end();
      this.#leadership = null;
    }
    this.#elections.follow(term, leader);
  }
}
