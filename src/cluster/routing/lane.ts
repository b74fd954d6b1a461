/**
 * The queues before one shard, for operations that cannot be executed at once: those that wait for a leader or travel
 * to one, reads that this follower answers, heavy writes, and operations that wait for locks. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import type { Result } from "../../record/result.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import type { ClusterSettings } from "../api/cluster-settings.ts";
import type { Admission } from "../group/admission.ts";
import { FollowerReads } from "./follower-reads.ts";
import { Forwarder, type ForwardTransport } from "./forwarder.ts";
import { HeavyWrites } from "../writes/heavy-writes.ts";
import { type ConnectionOrdering, isAbandoned, type Operation } from "../api/operation.ts";
import { PROOF_OF } from "../reads/pending-reads.ts";
import type { ShardGroup } from "../group/shard-group.ts";

/** Operations that may wait in a lane before clients are paused. */
const WAITING_MAX = 100_000;

/** The leader of the shard according to the reports of other nodes. */
export interface LeaderHint {
  readonly node: NodeId;
  readonly term: number;
}

/** The parts of a node that a lane uses. */
export interface LaneHost {
  /** Identifies this process to leaders. */
  readonly session: number;
  readonly transport: ForwardTransport;
  readonly clock: Clock;
  readonly settings: Pick<ClusterSettings, "requestTimeoutMs" | "followerReads">;
  hint(): LeaderHint | null;
  answered(operation: Operation, result: Result): void;
  /** Asks for a turn in which the lane is pumped. */
  readonly wake: () => void;
}

export class Lane {
  readonly group: ShardGroup;
  readonly forwarder: Forwarder;
  readonly followerReads: FollowerReads;
  /** Called whenever this replica has applied more. */
  readonly applyListeners = new Set<() => void>();
  readonly heavyWrites: HeavyWrites;
  readonly #host: LaneHost;
  /** Submitted operations without a result. */
  #openCount = 0;
  /** Operations that waited for locks when this node stopped leading. */
  readonly #redirected: Operation[] = [];

  constructor(group: ShardGroup, host: LaneHost) {
    const { session, transport, clock, settings, wake } = host;
    this.group = group;
    this.#host = host;
    this.forwarder = new Forwarder(group.shard, session, transport, {
      answered: (operation, result) => this.#answer(operation, result),
      local: (operation) => this.#carryOut(operation),
      followedTerm: () => group.followedTerm,
      mustWait: (operation) => this.#mustWait(operation),
    });
    this.followerReads = new FollowerReads(group, clock, settings.requestTimeoutMs, {
      forward: (operation) => this.forwarder.hold(operation),
      resume: (operation) => this.#dispatch(operation),
      answered: (operation, result) => this.#answer(operation, result),
      wake,
    });
    if (settings.followerReads === true) this.followerReads.modes.add("linearizable");
    this.heavyWrites = new HeavyWrites(clock, {
      mustWait: (operation) => this.#mustWait(operation) || this.#isTooHeavy(operation),
      execute: (operation) => this.#execute(operation),
      answered: (operation, result) => this.#answer(operation, result),
      wake,
    });
    group.locks.wake = wake;
    group.onApplied = () => {
      if (this.followerReads.busy) wake();
      if (this.applyListeners.size > 0) for (const listener of this.applyListeners) listener();
    };
  }

  /**
   * The shard's leader according to this node's own replica. The reports of others count if there is no replica or they
   * name a later term. The result may be wrong, which is safe: a node that does not lead refuses operations.
   */
  get leader(): NodeId {
    const { group } = this;
    const { leader } = group;
    const hint = this.#host.hint();
    if (hint === null || (leader !== NO_NODE && hint.term <= group.term)) return leader;
    return hint.term >= group.term || !group.isMember ? hint.node : NO_NODE;
  }

  /** The admission, if this node leads the shard and nothing is queued before an operation of this connection. */
  admissionFor(ordering: ConnectionOrdering | null): Admission | null {
    const isQueued =
      this.#openCount > 0 && (this.forwarder.busy || this.followerReads.busy || this.heavyWrites.has(ordering));
    return isQueued || this.group.isPaused ? null : this.group.admission;
  }

  /** Whether clients have to be paused. */
  get congested(): boolean {
    if (this.group.congested) return true;
    return this.#openCount > 0 && (this.waitingCount > WAITING_MAX || this.heavyWrites.isFull);
  }

  /** Whether anything waits here or is under way to another node. */
  get isWaiting(): boolean {
    return (
      this.forwarder.busy || this.followerReads.busy || this.heavyWrites.count > 0 || this.group.locks.waitingCount > 0
    );
  }

  /** Operations that wait here or are under way to another node. */
  get waitingCount(): number {
    return this.forwarder.count + this.followerReads.count + this.heavyWrites.count;
  }

  submit(operation: Operation): void {
    this.#openCount += 1;
    if (operation.work.kind === "write") operation.ordering?.underway(this.group.shard, 1);
    this.#dispatch(operation);
    this.#host.wake();
  }

  /** Fails the operations that have waited too long. */
  expire(nowMs: number, electionMs: number): void {
    const leader = this.group.accepting ? this.group.self : this.leader;
    this.forwarder.expire(nowMs, leader, electionMs, this.#host.settings.requestTimeoutMs);
    this.followerReads.expire(electionMs);
    this.group.locks.expire(nowMs, this.#host.settings.requestTimeoutMs);
  }

  /** Moves held operations towards the leader, and answers those that can be answered here. */
  pump(): void {
    if (this.heavyWrites.count > 0) this.#pumpHeavyWrites();
    if (this.group.locks.waitingCount > 0) this.#pumpParked();
    if (this.followerReads.busy) this.followerReads.pump();
    if (this.forwarder.busy) this.forwarder.pump(this.leader, this.group.accepting);
  }

  #pumpParked(): void {
    const { admission, locks } = this.group;
    if (admission !== null) return locks.pump((work) => admission.mustWait(work));
    locks.redirectAll();
    this.forwarder.putBack(this.#redirected.splice(0));
  }

  #pumpHeavyWrites(): void {
    if (this.group.accepting) return this.heavyWrites.pump();
    for (const operation of this.heavyWrites.takeAll()) {
      operation.deadlineMs = this.#host.clock.monotonicMs() + this.#host.settings.requestTimeoutMs;
      this.forwarder.hold(operation);
    }
  }

  #dispatch(operation: Operation): void {
    if (this.followerReads.take(operation)) return;
    if (this.heavyWrites.has(operation.ordering)) return this.heavyWrites.add(operation);
    if (this.admissionFor(null)?.mustWait(operation.work) === false) this.#carryOut(operation);
    else this.forwarder.hold(operation);
  }

  #mustWait({ work }: Operation): boolean {
    return this.group.admission?.mustWait(work) ?? true;
  }

  #isTooHeavy({ work }: Operation): boolean {
    return this.group.admission?.isTooHeavy(work) === true;
  }

  #carryOut(operation: Operation): void {
    const isHeld = this.heavyWrites.has(operation.ordering) || this.#isTooHeavy(operation);
    if (!isHeld) return this.#execute(operation);
    this.group.admission?.foresee(operation.work);
    this.heavyWrites.add(operation);
  }

  #execute(operation: Operation): void {
    const { locks } = this.group;
    const source = operation.ordering?.id ?? 0;
    if (!locks.any || !locks.blocks(operation.work, source)) return this.#admit(operation);
    locks.park({
      work: operation.work,
      source,
      isAbandoned: () => isAbandoned(operation),
      resume: () => this.#admit(operation),
      redirect: () => this.#redirected.push(operation),
      answer: (result) => this.#answer(operation, result),
    });
  }

  #admit(operation: Operation): void {
    const { admission, shard, term, self: asker, openIndex } = this.group;
    assert(admission !== null, "operations are given to a group that accepts them");
    const { work, ordering, readMode } = operation;
    const waiter = { resolve: (_: number, result: Result) => this.#answer(operation, result) };
    const minIndex = work.kind === "read" ? (ordering?.ownWriteIndex(shard, term) ?? openIndex) : 0;
    const outcome =
      work.kind === "write"
        ? admission.write(work, waiter, 0)
        : admission.read(work, { minIndex, asker, proof: PROOF_OF[readMode], source: ordering?.id ?? 0 }, waiter, 0);
    if (typeof outcome === "number") ordering?.wrote(shard, outcome, term);
    else if (outcome !== null) this.#answer(operation, outcome);
  }

  #answer(operation: Operation, result: Result): void {
    // Questions for the read index begin in this lane, and were not submitted.
    if (operation.work.kind !== "index") this.#openCount -= 1;
    if (operation.work.kind === "write") operation.ordering?.underway(this.group.shard, -1);
    this.#host.answered(operation, result);
  }
}
