/**
 * Reads, writes and changes of the expiry of one key in a quorum bucket.
 *
 * A read whose owners disagree stores the winner at its own level before it answers. So no later read at that level
 * returns an older version. A write that loses to a stored version is stamped above that version and sent once more. So
 * a later write wins wherever the two levels overlap, whatever the clocks say. Main thread only.
 */
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Level } from "../../core/levels.ts";
import { HybridClock, laterStamp, type Stamp, stampMs, ZERO_STAMP } from "../../core/stamp.ts";
import { type ByteRange, rangeOf } from "../../record/command-format.ts";
import {
  changeStampIn,
  expiryIn,
  headerBytesOf,
  isLiveAt,
  purgeTimeIn,
  setStamp,
  stampIn,
  withExpiry,
} from "../../record/quorum-version-format.ts";
import {
  type ErrorResult,
  errorResult,
  integerResult,
  NIL,
  okAt,
  type Result,
  ValueInPlace,
  writtenResult,
} from "../../record/result.ts";
import { SYNC } from "../../core/durability.ts";
import type { ConnectionOrdering } from "../api/operation.ts";
import type { BucketRef, Waiter } from "../api/request.ts";
import { Operation, type OperationRunner } from "./operation-runner.ts";
import { Poll } from "./poll.ts";
import { SKEW_MS_MAX } from "./quorum-host.ts";
import { type Ask, AskKind } from "./replica-frame-format.ts";
import type { Quorum, RingBucket } from "./ring.ts";
import { CROWDED, LARGE_VERSION_BYTES, type ValueWindow } from "./value-window.ts";

/** The client's side of an operation. The operation keeps `key`. */
interface KeyRequest {
  readonly ordering: ConnectionOrdering;
  readonly ref: BucketRef;
  readonly key: Uint8Array;
  readonly waiter: Waiter;
  readonly tag: number;
}

export interface KeyReadRequest extends KeyRequest {
  readonly metadataOnly: boolean;
  readonly isStamped: boolean;
}

type Ended<Self> = (poll: Self, failure: ErrorResult | null) => void;

class GetPoll extends Poll {
  /** Empty if no owner has the key. It is valid until `ended` returns, and longer if the owners differ. */
  winner: Uint8Array = EMPTY_BYTES;
  ownersDiffer = false;
  /** The length of a version that a replica or this node had no room for. Unless it is 0, the winner is not known. */
  putOffBytes = 0;
  #isFirst = true;
  readonly #reader: KeyOperation;
  readonly #ended: Ended<GetPoll>;

  constructor(context: OperationRunner, quorum: Quorum, ask: Ask, reader: KeyOperation, ended: Ended<GetPoll>) {
    super(context, quorum, ask);
    this.#reader = reader;
    this.#ended = ended;
  }

  protected answered(result: Result, isLast: boolean): void {
    const version = result.kind === "version" ? result.value : EMPTY_BYTES;
    if (result.kind === "integer") this.putOffBytes = Number(result.value);
    else if (!isLast && !this.#reader.hasRoom(this.quorum.level, version.length)) this.putOffBytes = version.length;
    if (this.putOffBytes > 0) return;
    const order = this.#isFirst ? 0 : compareBytes(version, this.winner);
    if (order > 0 || this.#isFirst) this.winner = isLast && this.#isFirst ? version : slabCopy(version);
    this.ownersDiffer ||= order !== 0;
    this.#isFirst = false;
  }

  protected ended(failure: ErrorResult | null): void {
    this.#ended(this, failure);
    this.winner = EMPTY_BYTES;
  }
}

class MergePoll extends Poll {
  /** The highest stamp of the versions that have won over this one; null if none has. */
  winningStamp: Stamp | null = null;
  /** Whether an owner had a value. */
  wasPresent = false;
  #afterOwnAnswer: (() => void) | null = null;
  readonly #operations: OperationRunner;
  readonly #ended: Ended<MergePoll>;

  constructor(context: OperationRunner, quorum: Quorum, ask: Ask, ended: Ended<MergePoll>) {
    super(context, quorum, ask);
    this.#operations = context;
    this.#ended = ended;
  }

  /** If this node is an owner and has not answered yet, calls `run` when it has. Otherwise returns false. */
  awaitOwnAnswer(run: () => void): boolean {
    if (!this.isAwaiting(0) || this.quorum.nodes[0] !== this.#operations.parts.node.identity.nodeId) return false;
    this.#afterOwnAnswer = run;
    return true;
  }

  override resolve(place: number, result: Result): void {
    super.resolve(place, result);
    if (place === 0) this.#afterOwnAnswer?.();
  }

  protected answered(result: Result): void {
    if (result.kind === "bytes") this.winningStamp = laterStamp(stampIn(result.bytes), this.winningStamp ?? ZERO_STAMP);
    this.wasPresent ||= result.kind === "ok" || (result.kind === "bytes" && isLiveAt(this.ask.madeMs, result.bytes));
  }

  protected ended(failure: ErrorResult | null): void {
    this.#ended(this, failure);
  }

  protected override settled(missed: readonly NodeId[]): void {
    for (const node of missed) this.#operations.parts.hints.add(node, this.ask);
  }
}

abstract class KeyOperation extends Operation {
  protected readonly key: Uint8Array;
  readonly #readLevel: Level;
  readonly #writeLevel: Level;
  /**
   * When a read began its present attempt, or a write its first one. Replicas must see the true age of a write, because
   * a coordinator that was suspended for a day could otherwise send it again after the purge of a later tombstone.
   */
  protected madeMs = 0;
  #lastMerge: MergePoll | null = null;
  #mayBeStored = false;
  #window: ValueWindow | null = null;
  readonly #ordering: ConnectionOrdering;

  constructor(context: OperationRunner, { ordering, ref, key, waiter, tag }: KeyRequest) {
    super(context, ref, waiter, tag);
    this.key = key;
    this.#ordering = ordering;
    this.#readLevel = ordering.readLevel ?? ref.settings.readLevel;
    this.#writeLevel = ordering.writeLevel ?? ref.settings.writeLevel;
  }

  /** Whether the operation may have a version of this length under way. */
  hasRoom(level: Level, byteCount: number): boolean {
    if (byteCount <= LARGE_VERSION_BYTES) return true;
    this.#window ??= this.context.windowOf(level);
    return this.#window.take(this, byteCount);
  }

  /** `done` gets the winner, which is valid during the call, or null if the key has no value. */
  protected read(bucket: RingBucket, done: (version: Uint8Array | null) => void): void {
    const { context } = this;
    // Only the answer tells the length, and by then the replicas have done the work. So a read begins with a guess.
    if (this.#window === null && !this.hasRoom(this.#readLevel, bucket.meanReadBytes))
      return this.#window!.wait(this, bucket.meanReadBytes);
    const quorum = bucket.owners.quorum(bucket.partitionOf(this.key), this.#readLevel);
    const ask = this.#ask(AskKind.get, bucket, EMPTY_BYTES);
    new GetPoll(context, quorum, ask, this, ({ winner, ownersDiffer, putOffBytes }, failure) => {
      if (failure !== null) return this.fail(failure);
      bucket.meanReadBytes += ((putOffBytes || winner.length) - bucket.meanReadBytes) >> 3;
      if (putOffBytes > 0 && !this.hasRoom(quorum.level, putOffBytes)) return this.#window!.wait(this, putOffBytes);
      if (putOffBytes > 0) return this.isLate ? this.fail(CROWDED) : this.start();
      const live = winner.length > 0 && isLiveAt(this.madeMs, winner) ? winner : null;
      // Every owner had a tombstone with a purge time, and some may have forgotten it by now.
      if (!ownersDiffer || purgeTimeIn(winner) !== 0) return done(live);
      context.parts.counts.readRepairs += 1;
      const repair = { ...ask, kind: AskKind.merge, body: winner };
      new MergePoll(context, quorum, repair, (_, failure) =>
        failure === null ? done(live) : this.fail(failure),
      ).begin();
    }).begin();
  }

  /** The version must not change afterwards. */
  protected merge(bucket: RingBucket, version: Uint8Array, done: (poll: MergePoll) => void): void {
    if (this.#ordering.ownReadCount > 0) {
      this.#ordering.heldWrites ??= [];
      return void this.#ordering.heldWrites.push(() => this.start());
    }
    if (!this.hasRoom(this.#writeLevel, version.length)) return this.#window!.wait(this, version.length);
    const quorum = bucket.commonQuorum(this.key, this.#writeLevel);
    this.#lastMerge = new MergePoll(
      this.context,
      quorum,
      this.#ask(AskKind.merge, bucket, version),
      (poll, failure) => {
        this.#mayBeStored ||= poll.mayBeStored || poll.isAwaitingAny;
        if (failure === null) done(poll);
        else this.fail(failure);
      },
    );
    this.#lastMerge.begin();
  }

  /** A stamp above all that this node has seen lately, and above `floor`, which may come from a wrong clock. */
  protected nextStamp(floor: Stamp | null): Stamp {
    const { replica } = this.context.parts;
    const { clock } = replica;
    // The wall clock has been set back by more than the clocks of two nodes may differ.
    if (stampMs(clock) > this.madeMs + 2 * SKEW_MS_MAX) clock.high = 0;
    if (floor !== null) replica.observe(floor, this.madeMs);
    clock.next(this.madeMs);
    if (floor === null) return clock;
    const above = new HybridClock();
    above.observe(floor.high, floor.low);
    above.next(0);
    return laterStamp(above, clock);
  }

  protected writeRefusal({ code, message }: ErrorResult): ErrorResult {
    return this.#mayBeStored
      ? errorResult("UNKNOWN_OUTCOME", `${message}; the write may have been stored`)
      : errorResult(code, `${message}; nothing was stored`);
  }

  /** The connection's next read at ONE asks this node first, so it waits until this node has the write. */
  protected override release(): void {
    this.#window?.release(this, this.context.nextDeadlineMs);
    if (this.#lastMerge?.awaitOwnAnswer(() => super.release()) !== true) super.release();
  }

  #ask(kind: AskKind, bucket: RingBucket, body: Uint8Array): Ask {
    return { kind, epoch: this.context.ring.epoch, bucket: bucket.id, madeMs: this.madeMs, key: this.key, body };
  }
}

/** Result: version, or stamped, or nil. */
export class KeyRead extends KeyOperation {
  readonly #request: KeyReadRequest;

  constructor(context: OperationRunner, request: KeyReadRequest) {
    super(context, request);
    this.#request = request;
  }

  protected attempt(bucket: RingBucket): void {
    this.madeMs = this.context.wallMs();
    this.read(bucket, (version) => this.finish(version === null ? NIL : readResult(rangeOf(version), this.#request)));
  }
}

export function readResult({ bytes, start, end }: ByteRange, { metadataOnly, isStamped }: KeyReadRequest): Result {
  const whole = new ValueInPlace(bytes, start + headerBytesOf(bytes, start), end, expiryIn(bytes, start));
  if (!metadataOnly && !isStamped) return whole;
  const found = {
    valueBytes: whole.valueBytes,
    expiryMs: whole.expiryMs,
    value: metadataOnly ? EMPTY_BYTES : whole.value,
  };
  const { high, low } = stampIn(bytes.subarray(start));
  return isStamped ? { kind: "stamped", stampHigh: high, stampLow: low, ...found } : { kind: "version", ...found };
}

/** A put, with the result ok; or a delete, with the result 1 if an owner that answered had a value, and else 0. */
export class KeyWrite extends KeyOperation {
  isDelete = false;
  isVersioned = false;
  #version: Uint8Array;
  #isStamped = false;
  #mayStampAgain = true;
  #wasPresent = false;

  /** It keeps the version, and stamps it. */
  constructor(context: OperationRunner, request: KeyRequest, version: Uint8Array) {
    super(context, request);
    this.#version = version;
    const { fixedStamp } = request.ordering;
    if (fixedStamp === null) return;
    setStamp(version, fixedStamp, 0);
    this.#isStamped = true;
    this.#mayStampAgain = false;
  }

  protected attempt(bucket: RingBucket): void {
    const { node, counts } = this.context.parts;
    this.madeMs ||= this.context.wallMs();
    if (!this.#isStamped) setStamp(this.#version, this.nextStamp(null), node.identity.nodeId);
    this.#isStamped = true;
    this.merge(bucket, this.#version, ({ winningStamp, wasPresent }) => {
      this.#wasPresent ||= wasPresent;
      // A version that wins a second time belongs to a concurrent write.
      if (winningStamp === null || !this.#mayStampAgain) return this.finish(this.#result());
      counts.restamps += 1;
      this.#mayStampAgain = false;
      this.#version = slabCopy(this.#version);
      setStamp(this.#version, this.nextStamp(winningStamp), node.identity.nodeId);
      this.start();
    });
  }

  protected override refusal(failure: ErrorResult): ErrorResult {
    return this.writeRefusal(failure);
  }

  #result(): Result {
    const isAlone = this.context.ring.current?.layout.holders.length === 1;
    const result = this.isDelete
      ? integerResult(Number(this.#wasPresent))
      : okAt(isAlone ? this.ref.settings.durability : SYNC);
    return this.isVersioned ? writtenResult(stampIn(this.#version), result) : result;
  }
}

/** EXPIRE, or PERSIST if the expiry is 0. Result: 1 if the key was changed, else 0. */
export class ExpiryChange extends KeyOperation {
  expiryMs = 0;
  isVersioned = false;
  #version: Uint8Array | null = null;

  protected attempt(bucket: RingBucket): void {
    const version = this.#version;
    // The version keeps the time of its read, because its value may have been deleted since.
    if (version !== null) return this.merge(bucket, version, () => this.#answer(version));
    this.madeMs ||= this.context.wallMs();
    this.read(bucket, (found) => {
      if (found === null || (this.expiryMs === 0 && expiryIn(found) === 0)) return this.finish(integerResult(0));
      this.#version = withExpiry(found, this.nextStamp(changeStampIn(found)), this.expiryMs);
      this.start();
    });
  }

  protected override refusal(failure: ErrorResult): ErrorResult {
    return this.writeRefusal(failure);
  }

  #answer(version: Uint8Array): void {
    this.finish(this.isVersioned ? writtenResult(stampIn(version), integerResult(1)) : integerResult(1));
  }
}
