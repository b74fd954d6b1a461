/**
 * One leadership, from the won election to the step-down. It is created for each term, so it holds no state of an older
 * one. It replicates (first probing, then pipelined), counts which members have an entry on disk, commits, and confirms
 * to readers that it still leads. It never truncates its log, and counts its own entries only when its own disk has
 * reported them.
 *
 * Proposals only append to the log. `prepare`, called once per Ready, creates the messages, so everything of one turn
 * is sent together. The commit index travels with appends and heartbeats. It gets a message of its own only if the
 * driver asks for that (`announce`).
 */
import { assert } from "../core/assert.ts";
import { type LogIndex, NO_NODE, type NodeId, type Term } from "../core/ids.ts";
import { type Configuration, isSingleChange } from "./configuration.ts";
import type { AppendReply, HeartbeatReply, RaftEntry, Snapshot } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import type { MemberProgress, Progress } from "./progress.ts";
import type { RaftLog } from "./raft-log.ts";
import { ReadRounds } from "./read-rounds.ts";
import type { ConfigurationRefusal, RaftOptions, ReadRefusal, Refusal } from "./ready.ts";
import { Roster } from "./roster.ts";
import { Transfer } from "./transfer.ts";

const NO_ENTRIES: readonly RaftEntry[] = [];

export class Leadership {
  /** Index of this leader's first entry. All later entries have its term. */
  readonly startIndex: LogIndex;
  /** The bytes of all its entries. */
  appendedBytes = 0;
  readonly #options: RaftOptions;
  readonly #term: Term;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  readonly #roster: Roster;
  readonly #rounds = new ReadRounds();
  #uncommittedBytes = 0;
  #ledTicks = 0;
  #heartbeatElapsed = 0;
  #heartbeatDue = false;
  #isRoundDue = false;
  /** Position of the next follower that may read old entries, so that each gets its turn. */
  #nextReader = 0;
  /** The release index before the members last changed, or one of them gave up its log. */
  #releasedBefore: number;
  readonly #transfer: Transfer;
  /** When the newest read round with answers of a majority was sent. */
  #supportedMs = Number.NEGATIVE_INFINITY;
  /** All members learn the commit of the entries up to this one at once. */
  #announcedIndex = 0;

  constructor(options: RaftOptions, term: Term, log: RaftLog, outbox: Outbox, releaseIndex: LogIndex) {
    this.#options = options;
    this.#term = term;
    this.#log = log;
    this.#outbox = outbox;
    this.#releasedBefore = releaseIndex;
    this.#transfer = new Transfer(options.electionTicks);
    this.#roster = new Roster(options);
    this.startIndex = (log.lastIndex + 1) as LogIndex;
    this.#append(options.emptyEntry(this.startIndex, term), null);
    this.#configure();
  }

  /** All entries below this index are committed and on every member's disk. Never falls, even if a member is added. */
  get releaseIndex(): LogIndex {
    const least = Math.min(this.#log.persistedIndex, this.#log.commitIndex, this.#roster.leastMatch);
    return Math.max(this.#releasedBefore, least + 1) as LogIndex;
  }

  propose(byteCount: number, seal: (index: LogIndex, term: Term) => Uint8Array): Refusal | LogIndex {
    if (this.#transfer.isOn) return "transferring";
    const full = this.#uncommittedBytes + byteCount > this.#options.uncommittedBytesMax;
    if (full && this.#uncommittedBytes > 0) return "full";
    const index = (this.#log.lastIndex + 1) as LogIndex;
    const bytes = seal(index, this.#term);
    assert(bytes.length === byteCount, "an entry has the size it was announced with");
    this.#append(bytes, null);
    return index;
  }

  proposeConfiguration(
    configuration: Configuration,
    seal: (index: LogIndex, term: Term) => Uint8Array,
  ): ConfigurationRefusal | LogIndex {
    const { configurations, commitIndex } = this.#log;
    if (this.#transfer.isOn) return "transferring";
    if (commitIndex < this.startIndex) return "notReady";
    if (configurations.currentIndex > commitIndex) return "pending";
    if (!isSingleChange(configurations.current, configuration)) return "invalid";
    const index = (this.#log.lastIndex + 1) as LogIndex;
    if (this.#roster.isAlone) this.#log.decideAlone(index - 1);
    this.#append(seal(index, this.#term), configuration);
    this.#releasedBefore = this.releaseIndex;
    this.#configure();
    return index;
  }

  /**
   * Whether this leader is no voter, and its configuration and first entry are committed. Then it steps down (Raft §6).
   */
  get isRemoved(): boolean {
    return (
      !this.#roster.isVoter && Math.max(this.#log.configurations.currentIndex, this.startIndex) <= this.#log.commitIndex
    );
  }

  readIndex(context: number): true | ReadRefusal {
    if (this.#log.commitIndex < this.startIndex) return "notReady";
    if (this.#roster.isAlone) this.#outbox.confirmRead(context, this.#log.commitIndex);
    else this.#rounds.add(context);
    return true;
  }

  get blockingRoundMs(): number | null {
    return this.#rounds.blockingMs;
  }

  overlapRound(): void {
    this.#isRoundDue = true;
  }

  /** The commit index while no other leader can have been elected; otherwise null. */
  leaseIndex(nowMs: number): LogIndex | null {
    const { leaseMs } = this.#options;
    if (leaseMs === 0 || !this.#transfer.keepsPromises || this.#log.commitIndex < this.startIndex) return null;
    const holds = this.#roster.isAlone || nowMs < this.#supportedMs + leaseMs;
    return holds ? this.#log.commitIndex : null;
  }

  announce(index: number): void {
    this.#announcedIndex = Math.max(this.#announcedIndex, index);
  }

  /** State of another member; null if it is none. */
  progressOf(id: NodeId): MemberProgress | null {
    return this.#roster.find(id) ?? null;
  }

  get progresses(): readonly MemberProgress[] {
    return this.#roster.peers;
  }

  get isTransferring(): boolean {
    return this.#transfer.to !== NO_NODE;
  }

  /** False if `to` is not another voter. */
  transferTo(to: NodeId): boolean {
    if (!this.#roster.isOtherVoter(to)) return false;
    this.#transfer.begin(to);
    return true;
  }

  /** The eligible other voter with the most entries on disk. */
  successor(isEligible: (voter: NodeId) => boolean): NodeId {
    return this.#roster.successor(isEligible) ?? NO_NODE;
  }

  /** True if there is something to send, or a transfer may have timed out. */
  tick(): boolean {
    const wasTransferring = this.#transfer.isOn;
    this.#transfer.tick();
    for (const peer of this.#roster.peers) peer.silentTicks += 1;
    this.#ledTicks += 1;
    this.#heartbeatElapsed += 1;
    if (this.#heartbeatElapsed < this.#options.heartbeatTicks) return wasTransferring;
    return this.beat();
  }

  /** Sends heartbeats with the next Ready. False if they have just been sent. */
  beat(): boolean {
    if (this.#heartbeatElapsed === 0) return false;
    this.#heartbeatElapsed = 0;
    this.#heartbeatDue = true;
    for (const peer of this.#roster.peers) peer.beat(this.#rounds.number);
    return true;
  }

  /** Whether a quorum has answered since the last call. */
  checkQuorum(): boolean {
    return this.#roster.checkQuorum();
  }

  /** Fails all reads that can no longer be confirmed. */
  end(): void {
    this.#rounds.fail(this.#outbox);
  }

  // ---- what the followers answer

  /** Counts only for the quorum check and for the time limit of a transfer. */
  onSignOfLife(from: NodeId, excusedTicks: number): void {
    const peer = this.#roster.find(from);
    if (peer !== undefined && Math.min(peer.silentTicks, this.#ledTicks) <= excusedTicks) this.#noteAlive(peer);
  }

  #noteAlive(peer: Progress): void {
    peer.active = true;
    this.#transfer.onAlive(peer.id, peer.readRound);
  }

  onAppendReply(message: AppendReply): void {
    const peer = this.#heardFrom(message.from, message.readRound);
    if (message.rejected) {
      if (this.#hasGivenUp(peer, message.matchIndex)) {
        this.#releasedBefore = this.releaseIndex;
        peer.forget();
      } else if (!peer.isRefused(message.matchIndex)) return;
      const highest = Math.min(message.hintIndex, message.matchIndex - 1);
      if (highest < this.#log.firstIndex - 1) this.#needSnapshot(peer);
      else peer.probeAt(this.#log.lastAtOrBelow(highest, message.hintTerm) + 1);
      return;
    }
    if (message.matchIndex > this.#log.lastIndex || message.hintIndex > this.#log.lastIndex) return;
    if (peer.acknowledge(message.matchIndex, message.hintIndex)) this.advanceCommit();
    if (peer.state === "snapshot") this.#goOnAfterSnapshot(peer, message.hintIndex);
  }

  /**
   * The reply tells how far the follower's memory matches. Entries beyond that were lost if the heartbeat was sent
   * after them, and are sent again.
   */
  onHeartbeatReply(message: HeartbeatReply): void {
    const peer = this.#heardFrom(message.from, message.readRound);
    peer.isStarved = false;
    if (message.lastIndex > this.#log.lastIndex) return;
    peer.receivedIndex = message.lastIndex;
    const isLater = message.readRound > peer.awaitedRound;
    if (peer.state === "probe") {
      if (!peer.found(message.lastIndex) && isLater && !this.#wouldDrop(peer, peer.nextIndex - 1)) peer.paused = false;
      return;
    }
    if (peer.state === "snapshot") return this.#goOnAfterSnapshot(peer, message.lastIndex);
    if (!peer.stalled || !isLater) return;
    peer.isHeld = message.lastIndex < peer.awaitedIndex && this.#wouldDrop(peer, message.lastIndex);
    if (peer.isHeld) return;
    peer.stalled = false;
    if (message.lastIndex < peer.awaitedIndex) this.#resume(peer, message.lastIndex);
    else this.#sendAppend(peer, NO_ENTRIES);
  }

  noteFull(isFull: (member: NodeId) => boolean): void {
    for (const peer of this.#roster.peers) peer.isFull = isFull(peer.id);
  }

  /**
   * Whether the member has no room for the entries after `received`. It accepts those that cannot wait even then
   * (following.ts): this leader's first entry, a change of members, and entries for which a majority waits.
   */
  #wouldDrop(peer: Progress, received: number): boolean {
    const { commitIndex, configurations } = this.#log;
    const canWait = received >= this.startIndex && received < commitIndex && configurations.currentIndex <= commitIndex;
    return peer.isFull && canWait;
  }

  /** The log now begins later. A member whose next entry is gone needs a snapshot, and one that the log follows. */
  logReleased(): void {
    for (const peer of this.#roster.peers) {
      if (peer.state !== "snapshot" && peer.nextIndex < this.#log.firstIndex) this.#needSnapshot(peer);
      else if (peer.snapshot !== null && peer.snapshot.index + 1 < this.#log.firstIndex) peer.withdrawOffer();
    }
  }

  /** False if the member needs no snapshot. */
  offerSnapshot(to: NodeId, snapshot: Snapshot): boolean {
    assert(snapshot.index <= this.#log.commitIndex, "a snapshot holds what is committed");
    const peer = this.#inNeedOfSnapshot(to);
    peer?.offer(snapshot);
    return peer !== undefined;
  }

  snapshotFailed(to: NodeId): void {
    this.#inNeedOfSnapshot(to)?.withdrawOffer();
  }

  /** Old entries from disk. Entries that have been superseded since are ignored. */
  onEntries(from: LogIndex, entries: readonly RaftEntry[]): void {
    let valid = 0;
    while (valid < entries.length && this.#isOwn(entries[valid]!, from + valid)) valid += 1;
    for (const peer of this.#roster.peers) {
      if (valid === 0 && peer.nextIndex === from) peer.isStarved = true;
      const skip = peer.nextIndex - from;
      if (skip < 0 || skip >= valid || !peer.canSend) continue;
      this.#sendAppend(peer, entries.slice(skip, valid));
    }
  }

  /**
   * Commits entries of this term that a majority has on disk (Raft §5.4.2); older entries are committed with them,
   * never by themselves. Also commits what this node appended as the only voter and has on disk.
   */
  advanceCommit(): void {
    const { persistedIndex, decidedAlone, commitIndex: committed } = this.#log;
    const reached = this.#roster.matchReached(persistedIndex);
    const index = Math.max(reached < this.startIndex ? 0 : reached, decidedAlone);
    if (index <= committed) return;
    if (index >= this.startIndex) {
      this.#uncommittedBytes -= this.#log.bytesOf(Math.max(committed + 1, this.startIndex), index);
    }
    this.#log.commitTo(index);
  }

  /**
   * A learner that was a member before may have given up its log since (`Raft.startGivingUp`), and then refuses entries
   * that it had acknowledged. A delayed refusal looks the same, and then asking again is harmless, because learners do
   * not count.
   */
  #hasGivenUp(peer: Progress, refusedIndex: number): boolean {
    return peer.state !== "snapshot" && refusedIndex <= peer.matchIndex && !this.#roster.isOtherVoter(peer.id);
  }

  // ---- what goes out

  /** Creates the messages for everything that has gathered since the last Ready. */
  prepare(nowMs: number): void {
    const needsRound = this.#heartbeatDue && this.#needsHeartbeatRound;
    const newRound = this.#rounds.begin(
      this.#log.commitIndex,
      nowMs,
      this.#heartbeatDue || this.#isRoundDue,
      needsRound,
    );
    // Reads may have been requested while there were other voters.
    if (this.#roster.isAlone && this.#rounds.waiting) this.#confirmReads();
    if (this.#roster.peers.length > 0) this.#prepareMessages(newRound);
    this.#heartbeatDue = this.#isRoundDue = false;
  }

  /** A heartbeat begins a round to renew the lease, or so that its answers can show what has arrived. */
  get #needsHeartbeatRound(): boolean {
    if (this.#transfer.isOn && this.#transfer.isTold) return true;
    return (this.#options.leaseMs > 0 && !this.#roster.isAlone) || this.#roster.peers.some((peer) => peer.isAwaited);
  }

  #prepareMessages(newRound: boolean): void {
    for (const peer of this.#roster.peers) {
      const sent = this.#replicate(peer);
      if (this.#heartbeatDue || (newRound && !sent)) this.#sendHeartbeat(peer, this.#rounds.number);
      else if (!sent && this.#isCommitDue(peer)) this.#sendHeartbeat(peer, 0);
      if (peer.snapshot !== null && (peer.isOfferDue || this.#heartbeatDue)) this.#sendOffer(peer, peer.snapshot);
    }
    if (this.#transfer.isOn) {
      if (this.#hasAnsweredAll || this.#transfer.isPressing) this.#handOver(this.#transfer.to);
    } else if (this.isRemoved) this.#handOver(this.successor(() => true));
    this.#askForOldEntries();
  }

  /** Whether the member needs a message only for the commit index. A single voter and a transfer delay nothing. */
  #isCommitDue({ toldCommit, matchIndex }: Progress): boolean {
    if (toldCommit >= Math.min(this.#log.commitIndex, matchIndex)) return false;
    return toldCommit < this.#announcedIndex || this.#roster.isAlone || this.#transfer.isOn;
  }

  /** Whether all its writes and reads have been answered. A leader that steps down cannot answer them any more. */
  get #hasAnsweredAll(): boolean {
    return this.#log.commitIndex === this.#log.lastIndex && !this.#rounds.hasReaders;
  }

  /**
   * Tells the successor to campaign once it has all entries: an election that it would lose only costs time (thesis
   * §3.10).
   */
  #handOver(to: NodeId): void {
    const isReady = this.#roster.find(to)?.matchIndex === this.#log.lastIndex;
    if (!isReady || !this.#transfer.tell(this.#heartbeatDue, this.#rounds.number)) return;
    this.#outbox.send({ type: "timeoutNow", from: this.#options.id, to, term: this.#term });
  }

  #sendOffer(peer: Progress, snapshot: Snapshot): void {
    peer.isOfferDue = false;
    const { id: to } = peer;
    this.#outbox.send({ type: "installSnapshot", from: this.#options.id, to, term: this.#term, snapshot });
  }

  #inNeedOfSnapshot(member: NodeId): Progress | undefined {
    const peer = this.#roster.find(member);
    return peer?.state === "snapshot" ? peer : undefined;
  }

  #needSnapshot(peer: Progress): void {
    peer.needSnapshot();
    this.#outbox.wantSnapshot(peer.id);
  }

  /** The member's log matches up to `received`: sends everything after that. */
  #resume(peer: Progress, received: number): void {
    peer.resumeAt(received + 1);
    if (peer.nextIndex < this.#log.firstIndex) this.#needSnapshot(peer);
  }

  /** The member has the snapshot, or the entries it lacked. Continues with entries if that is possible. */
  #goOnAfterSnapshot(peer: Progress, received: number): void {
    const { snapshot, hasSnapshotFailed } = peer;
    const isOver = received >= this.#log.firstIndex - 1 || (snapshot !== null && received >= snapshot.index);
    if (isOver) this.#resume(peer, received);
    else if (hasSnapshotFailed) this.#needSnapshot(peer);
  }

  /** Sends as many entries as the follower's window permits. True if it sent any. */
  #replicate(peer: Progress): boolean {
    let sent = false;
    while (peer.canSend && peer.nextIndex <= this.#log.lastIndex && peer.nextIndex >= this.#log.tailFirstIndex) {
      const bytesMax = Math.min(this.#options.appendBytesMax, peer.inflight.room);
      this.#sendAppend(peer, this.#log.entriesFrom(peer.nextIndex, bytesMax));
      sent = true;
    }
    return sent;
  }

  #askForOldEntries(): void {
    const { peers } = this.#roster;
    for (let i = 0; i < peers.length; i++) {
      const position = (this.#nextReader + i) % peers.length;
      const peer = peers[position]!;
      if (!peer.canSend || peer.isStarved || peer.nextIndex >= this.#log.tailFirstIndex) continue;
      if (this.#outbox.askEntries(peer.nextIndex as LogIndex, this.#options.appendBytesMax)) {
        this.#nextReader = (position + 1) % peers.length;
      }
      return;
    }
  }

  /** An append without entries asks whether the log matches at that place, and how much of it is on disk. */
  #sendAppend(peer: Progress, entries: readonly RaftEntry[]): void {
    const previousIndex = peer.nextIndex - 1;
    const previousTerm = this.#log.termAt(previousIndex);
    assert(previousTerm !== undefined, "an append follows an entry whose term is known");
    this.#outbox.send({
      type: "append",
      from: this.#options.id,
      to: peer.id,
      term: this.#term,
      previousIndex: previousIndex as LogIndex,
      previousTerm,
      entries,
      commitIndex: this.#log.commitIndex,
      readRound: this.#rounds.number,
      releaseIndex: this.releaseIndex,
    });
    peer.toldCommit = Math.min(this.#log.commitIndex, previousIndex + entries.length);
    if (entries.length === 0) return;
    let bytes = 0;
    for (const entry of entries) bytes += entry.bytes.length;
    peer.sent(previousIndex + entries.length, bytes, this.#rounds.number);
  }

  #sendHeartbeat(peer: Progress, readRound: number): void {
    const commitIndex = Math.min(this.#log.commitIndex, peer.matchIndex) as LogIndex;
    this.#outbox.send({
      type: "heartbeat",
      from: this.#options.id,
      to: peer.id,
      term: this.#term,
      commitIndex,
      readRound,
      releaseIndex: this.releaseIndex,
    });
    peer.toldCommit = Math.max(peer.toldCommit, commitIndex);
  }

  /** Applies the configuration of the entry that was just appended. */
  #configure(): void {
    this.#roster.configure(this.#log.configurations.current, this.#log.lastIndex);
    this.#nextReader = 0;
    // Answers of the former voters do not support a lease any more. Rounds in progress count with the new voters.
    this.#supportedMs = Number.NEGATIVE_INFINITY;
  }

  #append(bytes: Uint8Array, configuration: Configuration | null): void {
    const index = (this.#log.lastIndex + 1) as LogIndex;
    this.#log.append({ index, term: this.#term, bytes, configuration });
    this.#uncommittedBytes += bytes.length;
    this.appendedBytes += bytes.length;
  }

  #isOwn(entry: RaftEntry, index: number): boolean {
    return entry.index === index && this.#log.termAt(index) === entry.term;
  }

  #heardFrom(id: NodeId, readRound: number): Progress {
    const peer = this.#roster.find(id);
    assert(peer !== undefined, "a reply comes from a member");
    peer.silentTicks = 0;
    peer.readRound = Math.max(peer.readRound, Math.min(readRound, this.#rounds.number));
    this.#noteAlive(peer);
    if (this.#rounds.waiting) this.#confirmReads();
    return peer;
  }

  #confirmReads(): void {
    const round = this.#roster.roundReached(this.#rounds.number);
    this.#supportedMs = Math.max(this.#supportedMs, this.#rounds.confirm(round, this.#outbox));
  }
}
