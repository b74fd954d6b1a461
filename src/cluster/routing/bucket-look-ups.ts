/**
 * Operations that must wait because the id of their bucket is in question: this node does not know the name, a shard
 * has refused the id as fenced, or a newer id has just become known. If no newer id is known, shard 0 is asked. Then
 * the operations are submitted again in the order of their arrival.
 *
 * When the id of a name changes, the operations of one connection must not overtake each other: one with the old id may
 * be refused and sent again, after a later one has been executed with the new id. So operations that may be submitted
 * again are counted while they are *under way*. As soon as an id is refused or a newer one is known, all further
 * operations on the bucket wait until the count is zero, together with the refused ones. Meanwhile none gets under way,
 * so this ends. Requests on the fast path are counted only after this node has been deposed (forwarder.ts).
 *
 * After a move, a transaction of one command may need two phases. The later operations of its connection then stay
 * here, and the look-up stays open, until it has ended.
 *
 * Writes also wait here until the shard has the unique indexes of a new id (catalog/settings-spread.ts).
 *
 * The ports limit the memory of the waiting operations (server/port/underway.ts). Main thread only.
 */
import { run } from "../../core/waiting.ts";
import type { Done, Result } from "../../record/result.ts";
import type { SettingsSpread } from "../catalog/settings-spread.ts";
import type { BucketRef } from "../api/request.ts";
import { ABANDONED, isAbandoned, type Operation } from "../api/operation.ts";

export interface LookUpEvents {
  /** Reads the id of a name from shard 0 and updates the catalog; ok, NO_BUCKET, or the error. */
  ask(name: string, done: Done): void;
  /** The id is known: submit this again with it. True if later operations of its connection must wait for its end. */
  resubmit(operation: Operation): boolean;
  /** The operation has waited for its own connection, and not for a leader. */
  restartDeadline(operation: Operation): void;
  readonly settings: Pick<SettingsSpread, "mayLackUnique" | "confirmUnique">;
}

interface LookUp {
  readonly bucket: BucketRef;
  readonly waiting: Operation[];
  /** The newest id that was refused, or 0. If a newer one is known, shard 0 need not be asked. */
  refusedId: number;
  /** Number of waiting operations that the current question covers; 0 if there is none. */
  askedCount: number;
}

export class BucketLookUps {
  readonly #events: LookUpEvents;
  readonly #lookUps = new Map<BucketRef, LookUp>();
  /** Number of operations under way, by bucket; a missing bucket has none. */
  readonly #underway = new Map<BucketRef, number>();

  constructor(events: LookUpEvents) {
    this.#events = events;
  }

  /** Whether any bucket's id is in question. */
  get any(): boolean {
    return this.#lookUps.size > 0;
  }

  /** Whether operations on this bucket have to wait. */
  holds(bucket: BucketRef): boolean {
    return bucket.id === 0 || this.#lookUps.has(bucket);
  }

  /**
   * Queues an operation on `bucket`. `refusedId` is the fenced id with which it has come back, or 0. In the first case
   * `ended` will still be called.
   */
  add(operation: Operation, bucket: BucketRef, refusedId: number): void {
    const lookUp = this.#lookUpOf(bucket);
    lookUp.waiting.push(operation);
    lookUp.refusedId = Math.max(lookUp.refusedId, refusedId);
    this.#proceed(lookUp);
  }

  /** Counts an operation that is sent with the present id of its bucket. */
  begun({ bucket, ordering }: Operation): void {
    if (bucket === null || ordering === null) return;
    ordering.slowCount += 1;
    this.#underway.set(bucket, (this.#underway.get(bucket) ?? 0) + 1);
  }

  /** The operation has come back, with any outcome. */
  ended({ bucket, ordering }: Operation): void {
    if (bucket === null || ordering === null) return;
    ordering.slowCount -= 1;
    const count = (this.#underway.get(bucket) ?? 0) - 1;
    if (count > 0) {
      this.#underway.set(bucket, count);
      return;
    }
    this.#underway.delete(bucket);
    const lookUp = this.#lookUps.get(bucket);
    if (lookUp !== undefined) this.#proceed(lookUp);
  }

  /** The catalog has learned a new id for the name. */
  renewed(bucket: BucketRef): void {
    if (this.#underway.has(bucket)) this.#lookUpOf(bucket);
  }

  #lookUpOf(bucket: BucketRef): LookUp {
    const known = this.#lookUps.get(bucket);
    if (known !== undefined) return known;
    const lookUp: LookUp = { bucket, waiting: [], refusedId: 0, askedCount: 0 };
    this.#lookUps.set(bucket, lookUp);
    return lookUp;
  }

  /** Takes the next step when nothing is under way any more. */
  #proceed(lookUp: LookUp): void {
    const { bucket, waiting } = lookUp;
    if (lookUp.askedCount > 0 || this.#underway.has(bucket)) return;
    if (bucket.id > lookUp.refusedId || waiting.length === 0) {
      this.#release(lookUp);
      return;
    }
    lookUp.askedCount = waiting.length;
    this.#events.ask(bucket.name, (result) => this.#answered(lookUp, result));
  }

  #answered(lookUp: LookUp, result: Result): void {
    const { waiting, askedCount } = lookUp;
    lookUp.askedCount = 0;
    if (result.kind !== "error") {
      this.#release(lookUp);
      return;
    }
    // Operations that arrived after the question still have time, and may know that the bucket has been created since.
    const told = waiting.splice(0, askedCount);
    this.#proceed(lookUp);
    for (const { waiter, tag } of told) waiter.resolve(tag, result);
  }

  #release(lookUp: LookUp): void {
    const { bucket, waiting } = lookUp;
    const { settings } = this.#events;
    if (waiting.some(({ work }) => work.kind === "write") && settings.mayLackUnique(bucket)) {
      lookUp.askedCount = waiting.length;
      return run(settings.confirmUnique(bucket), (result) => this.#answered(lookUp, result));
    }
    this.#lookUps.delete(bucket);
    const held = new Map<Operation["ordering"], Operation[]>();
    for (const operation of waiting.sort((a, b) => a.sequence - b.sequence)) {
      if (isAbandoned(operation)) operation.waiter.resolve(operation.tag, ABANDONED);
      else if (held.has(operation.ordering)) held.get(operation.ordering)!.push(operation);
      else if (this.#events.resubmit(operation)) held.set(operation.ordering, []);
    }
    if (held.size > 0) this.#hold(bucket, [...held.values()].flat());
  }

  #hold(bucket: BucketRef, operations: readonly Operation[]): void {
    const lookUp = this.#lookUpOf(bucket);
    for (const operation of operations) {
      this.#events.restartDeadline(operation);
      lookUp.waiting.push(operation);
    }
    this.#proceed(lookUp);
  }
}
