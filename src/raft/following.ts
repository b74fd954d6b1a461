/**
 * A follower: accepts a leader's entries and acknowledges them. Up to `verifiedIndex` this log is known to equal that
 * of the leader of the current term. It starts at the commit index (a leader has everything committed, Raft §5.4.3),
 * grows with every accepted append, and is never truncated within the term. An acknowledgement covers what is verified
 * *and* on disk. It is sent when the disk reports, or at once when the leader asks.
 *
 * A snapshot replaces the whole log. It is installed only if this log does not contain the snapshot's last entry.
 * Everything else in the log is then either in the snapshot or was never committed, so no committed entry is lost.
 */
import { type LogIndex, NO_NODE, type NodeId, type Term } from "../core/ids.ts";
import { isMember } from "./configuration.ts";
import type { HardState } from "./hard-state.ts";
import type { Append, Heartbeat, InstallSnapshot, RaftEntry, Snapshot } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import type { RaftLog } from "./raft-log.ts";
import type { SnapshotOffer } from "./ready.ts";

export class Following {
  readonly #id: NodeId;
  readonly #hardState: HardState;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  #verifiedIndex: number;
  #acknowledgedIndex = 0;
  /** The newest read round of this term; every reply contains it. */
  #readRound = 0;
  #releaseIndex = 1;
  /** The last snapshot offer that was passed to the driver. */
  #offer: SnapshotOffer | null = null;
  /** Between startInstall and its end no entries are accepted, because they would be lost with the log. */
  isInstalling = false;
  /** The entry that was last refused, or accepted, while the disk was full. */
  #refusedIndex = 0;

  constructor(id: NodeId, hardState: HardState, log: RaftLog, outbox: Outbox) {
    this.#id = id;
    this.#hardState = hardState;
    this.#log = log;
    this.#outbox = outbox;
    this.#verifiedIndex = log.commitIndex;
  }

  /** As far as known here, all entries below this index are committed and on every voter's disk. Never falls. */
  get releaseIndex(): LogIndex {
    return this.#releaseIndex as LogIndex;
  }

  /** Resets what was learned from the leader of the last term. */
  enterTerm(): void {
    this.#verifiedIndex = this.#log.commitIndex;
    this.#acknowledgedIndex = 0;
    this.#readRound = 0;
  }

  /** Accepts the entries of an append. With `isDiskFull` only those that cannot wait for room. */
  onAppend(sent: Append, isDiskFull: boolean): void {
    if (this.#contradicts(sent)) return;
    const isNewRound = this.#noteRound(sent.readRound);
    const message = isDiskFull && !this.#isAwaited(sent) ? { ...sent, entries: neededEntries(sent) } : sent;
    if (message.entries.length === 0 && sent.entries.length > 0) {
      // Treat the entries as lost: the leader sends them again later. Its readers need not wait for that.
      if (isNewRound) this.answerHeartbeat(sent.from);
      return;
    }
    if (!this.#fits(message)) {
      this.#refuse(message);
      return;
    }
    const lastNew = message.previousIndex + message.entries.length;
    this.#log.merge(message.entries, this.#verified());
    this.#verifiedIndex = Math.max(this.#verified(), lastNew);
    this.#log.commitTo(Math.min(message.commitIndex, lastNew));
    this.noteRelease(message.releaseIndex);
    // Otherwise this member replies when the disk reports.
    const isOnDisk = this.#log.persistedIndex >= this.#verifiedIndex;
    if (isOnDisk || isNewRound || message.entries.length === 0) this.acknowledge(message.from);
  }

  /**
   * Whether a majority waits for this member: the entries after its last one were sent again and are still not
   * committed. Reads after such an entry wait for it too. The leader keeps uncommitted entries within the reserve of
   * the disks.
   */
  #isAwaited({ previousIndex, entries, commitIndex }: Append): boolean {
    if (entries.length === 0 || previousIndex !== this.#verified()) return false;
    const isAgain = this.#refusedIndex === previousIndex + 1;
    this.#refusedIndex = previousIndex + 1;
    return isAgain && previousIndex >= commitIndex;
  }

  /** A snapshot is offered. If this log already contains its last entry, that is answered like an append. */
  onOffer({ from, snapshot }: InstallSnapshot): void {
    const { id, index } = snapshot;
    if (this.#isNews(snapshot)) {
      if (this.#offer?.from === from && this.#offer.id === id && this.#offer.index === index) return;
      this.#offer = { from, ...snapshot };
      this.#outbox.install(this.#offer);
      return;
    }
    this.#verifiedIndex = Math.max(this.#verified(), index);
    this.#log.commitTo(index);
    this.acknowledge(from);
  }

  /** False if the last snapshot is not needed any more, or if a newer one has been offered. */
  startInstall(): boolean {
    if (this.#offer === null || this.#outbox.hasInstall || !this.#isNews(this.#offer)) return false;
    this.isInstalling = true;
    return true;
  }

  /** Drops the last snapshot. A newer offer will be passed to the driver. */
  installAbandoned(): void {
    if (!this.#outbox.hasInstall) this.#offer = null;
    this.isInstalling = false;
  }

  /**
   * The leader of this member's term reports that the configuration at `index` is committed and does not contain this
   * member. False if its own log may have a later configuration, or if it is installing a snapshot.
   */
  startGivingUp(index: LogIndex, term: Term): boolean {
    const { current, currentIndex } = this.#log.configurations;
    const knowsBetter = currentIndex > index && this.#log.termAt(currentIndex)! >= term && isMember(current, this.#id);
    if (knowsBetter || this.isInstalling || this.#offer !== null || this.#log.lastIndex === 0) return false;
    this.isInstalling = true;
    return true;
  }

  /** The log has been deleted. */
  gaveUp(): void {
    this.isInstalling = false;
    this.#verifiedIndex = 0;
    this.#acknowledgedIndex = 0;
    this.#releaseIndex = 1;
  }

  /** The snapshot has replaced the log. */
  installed(leader: NodeId): void {
    this.installAbandoned();
    this.#verifiedIndex = this.#log.commitIndex;
    this.#acknowledgedIndex = 0;
    if (leader !== NO_NODE) this.acknowledge(leader);
  }

  onHeartbeat(message: Heartbeat): void {
    this.#noteRound(message.readRound);
    this.#log.commitTo(Math.min(message.commitIndex, this.#log.lastIndex));
    this.noteRelease(message.releaseIndex);
    if (message.readRound > 0) this.answerHeartbeat(message.from);
  }

  /** Answers a heartbeat. A leader of an older term learns the current term from the reply. */
  answerHeartbeat(to: NodeId): void {
    this.#outbox.send({
      type: "heartbeatReply",
      from: this.#id,
      to,
      term: this.#hardState.term,
      readRound: this.#readRound,
      lastIndex: this.#verified() as LogIndex,
    });
  }

  /** The disk has reported: acknowledges entries that the leader does not know of yet. */
  onPersisted(leader: NodeId): void {
    if (this.#match() > this.#acknowledgedIndex) this.acknowledge(leader);
  }

  noteRelease(releaseIndex: LogIndex): void {
    this.#releaseIndex = Math.max(this.#releaseIndex, Math.min(releaseIndex, this.#log.commitIndex + 1));
  }

  #verified(): number {
    return Math.max(this.#verifiedIndex, this.#log.commitIndex);
  }

  /** Whether the snapshot's last entry is neither committed here nor in the log (which would then match up to it). */
  #isNews({ index, term }: Snapshot): boolean {
    return index > this.#log.commitIndex && this.#log.termAt(index) !== term;
  }

  #match(): number {
    return Math.min(this.#verified(), this.#log.persistedIndex);
  }

  #fits(message: Append): boolean {
    const previousIndex = message.previousIndex;
    return previousIndex <= this.#verified() || this.#log.termAt(previousIndex) === message.previousTerm;
  }

  /**
   * Verified entries are final for the term: a message that conflicts with them cannot be from a leader, and is
   * ignored.
   */
  #contradicts({ previousIndex, previousTerm, entries }: Append): boolean {
    const verified = this.#verified();
    if (previousIndex > verified) return false;
    if (this.#hasOther(previousIndex, previousTerm)) return true;
    for (const { index, term } of entries) {
      if (index > verified) return false;
      if (this.#hasOther(index, term)) return true;
    }
    return false;
  }

  /** Whether the log has an entry of another term at `index`. */
  #hasOther(index: LogIndex, term: Term): boolean {
    const own = this.#log.termAt(index);
    return own !== undefined && own !== term;
  }

  #noteRound(round: number): boolean {
    if (round <= this.#readRound) return false;
    this.#readRound = round;
    return true;
  }

  /** Tells the leader what this member has received. Repeating that confirms no new round and causes no resend. */
  acknowledge(to: NodeId): void {
    this.#acknowledgedIndex = this.#match();
    this.#outbox.send({
      type: "appendReply",
      from: this.#id,
      to,
      term: this.#hardState.term,
      rejected: false,
      matchIndex: this.#acknowledgedIndex as LogIndex,
      hintIndex: this.#verified() as LogIndex,
      hintTerm: 0 as Term,
      readRound: this.#readRound,
    });
  }

  #refuse(message: Append): void {
    const hintIndex = this.#log.lastAtOrBelow(message.previousIndex, message.previousTerm);
    this.#outbox.send({
      type: "appendReply",
      from: this.#id,
      to: message.from,
      term: this.#hardState.term,
      rejected: true,
      matchIndex: message.previousIndex,
      hintIndex,
      hintTerm: this.#log.termAt(hintIndex) ?? (0 as Term),
      readRound: this.#readRound,
    });
  }
}

// The entries of an append that a member accepts while its disk is full. A new leader cannot answer reads before its
// first entry is committed (Ongaro's thesis §6.4), so that entry and all before it are accepted. So are changes of the
// configuration, which may replace a full member. All later entries wait until there is room.

/** The entries of the append up to the last one that is needed. */
function neededEntries({ term, previousTerm, entries }: Append): readonly RaftEntry[] {
  const last = entries.findLastIndex(
    (entry, i) => entry.term < term || entry.configuration !== null || (entries[i - 1]?.term ?? previousTerm) < term,
  );
  return last === entries.length - 1 ? entries : entries.slice(0, last + 1);
}
