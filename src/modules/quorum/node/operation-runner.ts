/**
 * Runs the operations that this node coordinates. An operation waits until the node knows its bucket's ring, begins
 * again if the ring changes under it, and is answered once. The operations of one connection on one key run one after
 * another, because a write that is stamped again would otherwise overtake its successor. Main thread only.
 */
import { assert } from "../../../core/assert.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Level } from "../../../core/levels.ts";
import { type ErrorResult, errorResult, type Result } from "../../../record/result.ts";
import type { BucketRef, Waiter } from "../../../cluster/api/request.ts";
import type { HintParts, Hints } from "./hints.ts";
import type { KnownRing } from "../../../cluster/members/known-ring.ts";
import { type Poll, type PollContext, type Refusal, STALE } from "./poll.ts";
import type { Replica } from "./replica.ts";
import type { ReplicaLinks } from "./replica-links.ts";
import type { RingBucket } from "../../../cluster/members/token-ring.ts";
import type { RingKeeper } from "./ring-keeper.ts";
import type { LevelAccount } from "./value-accounts.ts";
import { isQuorum } from "../../../core/bucket-kinds.ts";

/** A read asks the remaining owners when it has waited between one and two of these intervals. */
const HEDGE_MS = 20;
/** A write at ONE waits this long for any owner. After a cut has healed, a node dials its peers within a second. */
const RECONNECT_MS = 1_500;
const NO_RING = errorResult("UNAVAILABLE", "this node has not heard of the bucket's ring yet; it is safe to retry");
const BEHIND_FAILURE = errorResult("UNAVAILABLE", "earlier requests on the key have used up the time of this one");

/** The parts of this node that serve quorum buckets. */
export interface QuorumParts extends HintParts {
  readonly replica: Replica;
  readonly hints: Hints;
  readonly keeper: RingKeeper;
  /** The longest value that every member can store, as of the last tick. */
  readonly valueBytesMax: number;
}

export abstract class Operation {
  /** The next operation of the same connection on the same key. */
  next: Operation | null = null;
  /** Identifies connection and key; −1 if the operation has no key. */
  queue = -1;
  deadlineMs: number;
  hasFailed = false;
  protected readonly context: OperationRunner;
  protected readonly ref: BucketRef;
  readonly #waiter: Waiter;
  readonly #tag: number;

  constructor(context: OperationRunner, ref: BucketRef, waiter: Waiter, tag: number) {
    this.context = context;
    this.ref = ref;
    this.#waiter = waiter;
    this.#tag = tag;
    this.deadlineMs = context.nextDeadlineMs;
  }

  /** Asks the owners, and ends in `finish` or `fail`. It is called again after a change of the ring. */
  protected abstract attempt(bucket: RingBucket): void;

  start(): void {
    const { context, ref } = this;
    const bucket = context.ring.current?.buckets.get(ref.id);
    if (bucket !== undefined && (!context.parts.local.isStarting || this.isLate)) this.attempt(bucket);
    else if (ref.id === 0) this.fail(errorResult("NO_BUCKET", `no such bucket: ${ref.name}`));
    else if (this.isLate || !isQuorum(ref.settings)) this.fail(NO_RING);
    else context.park(this, bucket === undefined);
  }

  get isLate(): boolean {
    return this.context.nowMs > this.deadlineMs;
  }

  renewDeadline(): void {
    this.deadlineMs = this.context.nextDeadlineMs;
  }

  fail(failure: Refusal): void {
    const { context } = this;
    if (failure === STALE && !this.isLate) return this.start();
    if (failure.isCutOff === true) this.deadlineMs = Math.min(this.deadlineMs, context.nowMs + RECONNECT_MS);
    if (failure.isCutOff === true && !this.isLate) return context.park(this, false);
    this.hasFailed = true;
    context.parts.counts.refusals += 1;
    this.finish(this.refusal(failure));
  }

  /** The error that the client gets. */
  protected refusal(failure: ErrorResult): ErrorResult {
    return failure;
  }

  protected finish(result: Result): void {
    this.#waiter.resolve(this.#tag, result);
    this.release();
  }

  protected release(): void {
    this.context.ended(this);
  }
}

export class OperationRunner implements PollContext {
  readonly parts: QuorumParts;
  readonly links: ReplicaLinks;
  readonly ring: KnownRing;
  /** The sum of all ticks, which is exact enough for deadlines. */
  nowMs = 0;
  openCount = 0;
  /** The last operation of each queue. */
  readonly #last = new Map<number, Operation>();
  readonly #ready: Operation[] = [];
  readonly #accounts = new Map<Level, LevelAccount>();
  #parked: Operation[] = [];
  /** The reads that began in this interval, and those of the interval before. */
  #young: Poll[] = [];
  #old: Poll[] = [];
  #isWatching = false;

  constructor(parts: QuorumParts) {
    this.parts = parts;
    this.links = parts.links;
    this.ring = parts.node.ring;
  }

  get nextDeadlineMs(): number {
    return this.nowMs + this.parts.node.settings.requestTimeoutMs;
  }

  wallMs(): number {
    return this.parts.node.environment.clock.wallMs();
  }

  /** The time by which keys expire, at this time of the node's wall clock. */
  expiryTimeMs(wallMs: number = this.wallMs()): number {
    return this.parts.replica.time.at(wallMs);
  }

  nameOf(node: NodeId): string {
    return this.parts.node.members.nameOf(node) ?? `node ${node}`;
  }

  /** Each level has its own account, so that requests that wait for a silent owner do not hold up weaker levels. */
  accountOf(level: Level): LevelAccount {
    const known = this.#accounts.get(level);
    return (
      known ?? this.#accounts.getOrInsert(level, { account: this.parts.node.memory.open("peer"), hasFailed: false })
    );
  }

  run(operation: Operation): void {
    this.openCount += 1;
    operation.start();
  }

  /** Whether the connection may have an unfinished operation on the key. */
  isBusyWith(connection: number, key: Uint8Array): boolean {
    return this.#last.size > 0 && this.#last.has(queueOf(connection, key));
  }

  /** Runs an operation after the earlier ones of its connection on its key. */
  runInOrder(operation: Operation, connection: number, key: Uint8Array): void {
    operation.queue = queueOf(connection, key);
    const earlier = this.#last.get(operation.queue);
    this.#last.set(operation.queue, operation);
    if (earlier === undefined) return this.run(operation);
    this.openCount += 1;
    assert(earlier.next === null, "an operation joins the end of its queue");
    earlier.next = operation;
  }

  /** Uses a loop, because recursion over a long queue of refused operations would overflow the stack. */
  ended({ next, queue, hasFailed }: Operation): void {
    assert(this.openCount > 0, "an operation ends once");
    this.openCount -= 1;
    if (next === null) return void this.#last.delete(queue);
    if (!hasFailed) next.deadlineMs = this.nextDeadlineMs;
    if (this.#ready.push(next) > 1) return;
    for (const operation of this.#ready) {
      if (operation.isLate) operation.fail(BEHIND_FAILURE);
      else operation.start();
    }
    this.#ready.length = 0;
  }

  /** Keeps an operation until `resume`. */
  park(operation: Operation, needsRing: boolean): void {
    this.#parked.push(operation);
    if (needsRing) this.parts.keeper.fetch();
  }

  /** Called when the ring or the local shard has changed, and at every tick. */
  resume(): void {
    const parked = this.#parked;
    if (parked.length === 0) return;
    this.#parked = [];
    for (const operation of parked) operation.start();
  }

  watch(poll: Poll): void {
    this.#young.push(poll);
    if (!this.#isWatching) this.#watchLater();
  }

  #watchLater(): void {
    this.#isWatching = true;
    this.parts.node.environment.clock.after(HEDGE_MS, () => {
      const slow = this.#old;
      this.#old = this.#young.filter((poll) => !poll.isOver);
      this.#young = [];
      for (const poll of slow) if (poll.widen()) this.parts.counts.hedges += 1;
      this.#isWatching = false;
      if (this.#old.length + this.#young.length > 0) this.#watchLater();
    });
  }
}

/** It has 30 bits, because a map finds a small integer fastest. */
function queueOf(connection: number, key: Uint8Array): number {
  return murmur3(key, 0, key.length, connection) >>> 2;
}
