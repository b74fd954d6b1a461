/**
 * The leader's state for one other member.
 *
 *   probe      the matching part of the logs is unknown: one append, then wait for its answer or another message
 *   replicate  the logs match up to matchIndex: appends are pipelined, and nextIndex is ahead of the acknowledgements
 *   snapshot   the next entry has been released from all logs: the leader offers a snapshot once it has one, and sends
 *              no entries
 *
 * Replies may be repeated and out of order. So matchIndex only rises, and a refusal counts only if it answers a
 * question of the present state. Heartbeats detect lost messages: a follower that answers them but has acknowledged
 * nothing during an interval, although appends were in flight, is `stalled`. Its entries may only be slow, so they
 * count as lost only when it answers a later read round without having them. A follower with a full disk drops entries,
 * so it stays stalled, and gets only heartbeats until it has room.
 */
import type { NodeId } from "../core/ids.ts";
import type { Inflight } from "./inflight.ts";
import type { Snapshot } from "./messages.ts";

/** The part of the state that others may read. */
export type MemberProgress = Readonly<
  Pick<
    Progress,
    | "id"
    | "state"
    | "matchIndex"
    | "receivedIndex"
    | "nextIndex"
    | "storedBytes"
    | "silentTicks"
    | "snapshot"
    | "hasSnapshotFailed"
  >
>;

export class Progress {
  readonly id: NodeId;
  readonly inflight: Inflight;
  /** Entries up to this one are on the follower's disk and equal the leader's. */
  matchIndex = 0;
  /** The last entry that it has reported to be in its memory. */
  receivedIndex = 0;
  /** The bytes of the pipelined entries that it has acknowledged. */
  storedBytes = 0;
  nextIndex: number;
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** Probing: the append has been sent. */
  paused = false;
  /** Has answered since the last quorum check. */
  active = false;
  /** Ticks since its last message; infinite before the first one. */
  silentTicks = Number.POSITIVE_INFINITY;
  stalled = false;
  /** The read round in which the probe was sent or the stall began, and the last entry sent before the stall. */
  awaitedRound = 0;
  awaitedIndex = 0;
  /** The snapshot offered to it. */
  snapshot: Snapshot | null = null;
  /** The offer must be sent before the next heartbeat. */
  isOfferDue = false;
  /** There was no snapshot to offer. The leader asks for one again after the member's next message. */
  hasSnapshotFailed = false;
  /** The disk reported that the next entry is released. The leader checks again after the member's next message. */
  isStarved = false;
  /** The member has reported that its disk is full. */
  isFull = false;
  /** Stalled: it has dropped entries for lack of room, so it would refuse later ones even after it has got room. */
  isHeld = false;
  /** The newest read round it has answered. */
  readRound = 0;
  /** The newest commit index sent to it. */
  toldCommit = 0;
  #matchAtBeat = 0;
  #waitingAtBeat = false;

  constructor(id: NodeId, nextIndex: number, inflight: Inflight) {
    this.id = id;
    this.nextIndex = nextIndex;
    this.inflight = inflight;
  }

  get canSend(): boolean {
    if (this.state === "snapshot") return false;
    return this.state === "probe" ? !this.paused : !this.inflight.full && !(this.stalled && this.isHeld);
  }

  /** Whether the leader needs to learn if its entries were lost. */
  get isAwaited(): boolean {
    return this.state === "probe" ? this.paused : this.stalled;
  }

  sent(lastIndex: number, bytes: number, round: number): void {
    if (this.state === "probe") {
      this.paused = true;
      this.awaitedRound = round;
      return;
    }
    this.nextIndex = lastIndex + 1;
    this.inflight.add(lastIndex, bytes);
  }

  /** An accepted append: `match` is on its disk, `received` is at least in its memory. True if matchIndex rose. */
  acknowledge(match: number, received: number): boolean {
    const rose = match > this.matchIndex;
    if (rose) {
      this.matchIndex = match;
      this.storedBytes += this.inflight.acknowledge(match);
    }
    this.receivedIndex = received;
    if (this.state === "probe") this.found(received);
    this.nextIndex = Math.max(this.nextIndex, this.matchIndex + 1);
    return rose;
  }

  /** Probing: the follower's log matches up to `received`. True if that answers the probe. */
  found(received: number): boolean {
    const known = Math.max(received, this.matchIndex);
    if (this.state !== "probe" || known < this.nextIndex - 1) return false;
    this.resumeAt(known + 1);
    return true;
  }

  /** Whether a refusal at `previousIndex` answers a question of the present state. */
  isRefused(previousIndex: number): boolean {
    if (previousIndex <= this.matchIndex) return false;
    return this.state === "replicate" || (this.state === "probe" && previousIndex === this.nextIndex - 1);
  }

  /** The member has given up its log: the matching part is unknown again. */
  forget(): void {
    this.matchIndex = 0;
    this.toldCommit = 0;
  }

  probeAt(nextIndex: number): void {
    this.state = "probe";
    this.paused = false;
    this.inflight.clear();
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
  }

  /** Sends everything from `nextIndex` on, pipelined. */
  resumeAt(nextIndex: number): void {
    this.state = "replicate";
    this.stalled = false;
    this.snapshot = null;
    this.inflight.clear();
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
  }

  needSnapshot(): void {
    this.state = "snapshot";
    this.stalled = false;
    this.inflight.clear();
    this.snapshot = null;
    this.isOfferDue = false;
    this.hasSnapshotFailed = false;
  }

  withdrawOffer(): void {
    this.needSnapshot();
    this.hasSnapshotFailed = true;
  }

  offer(snapshot: Snapshot): void {
    this.snapshot = snapshot;
    this.isOfferDue = true;
  }

  /** Called once a heartbeat interval, before the heartbeat ends the read round `round`. */
  beat(round: number): void {
    if (this.state === "replicate" && !this.stalled) {
      this.awaitedRound = round;
      this.awaitedIndex = this.nextIndex - 1;
    }
    // In-flight appends do not show this: they are reset when sending restarts, and an acknowledgement may be lost
    // after that.
    const waiting = this.state === "replicate" && this.matchIndex < this.nextIndex - 1;
    this.stalled = waiting && this.#waitingAtBeat && this.#matchAtBeat === this.matchIndex;
    this.#waitingAtBeat = waiting;
    this.#matchAtBeat = this.matchIndex;
  }
}
