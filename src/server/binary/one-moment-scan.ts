/**
 * The pages of an ordinary scan on a single node, all of one moment. Most scans end with the first page of each shard,
 * and these are read in one instant. A longer scan takes a moment before anything has been sent, and reads these pages
 * again only if they may have changed meanwhile. If it gets no moment or outlives it, it continues in the present,
 * because a scan that has not asked for a snapshot must not fail for one. Main thread only.
 */
import type { BucketRef, ShardScan, Waiter } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Moment } from "../../cluster/moments/moments.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { runCatching } from "../../core/waiting.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { detached } from "./scan-stream.ts";

/** All scans together count as one user, so that they leave room for snapshots. No user's name has a space. */
const OWNER = "all scans";
/** A crash in the middle of a scan leaves its pins in the log. */
const LEASE_MS = 3_600_000;

export class OneMomentScan {
  hasLostMoment = false;
  readonly #coordinator: Coordinator;
  readonly #limit: number;
  /** The first questions, one for each shard in order; null once all are there. */
  #first: { readonly waiter: Waiter; readonly tag: number }[] | null = [];
  #firstCount = 0;
  #moment: Moment | null = null;

  /** `limit`: entries of the whole scan; 0: all. */
  constructor(coordinator: Coordinator, limit: number) {
    this.#coordinator = coordinator;
    this.#limit = limit === 0 ? Number.POSITIVE_INFINITY : limit;
  }

  get shardCount(): number {
    return this.#coordinator.status.shardCount;
  }

  /** The caller begins by asking every shard the same question. */
  scan(bucket: BucketRef, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void {
    const first = this.#first;
    if (first === null) return this.#read(bucket, shard, scan, waiter, tag);
    if (first.push({ waiter, tag }) < this.shardCount) return;
    this.#first = null;
    this.#firstCount = first.length;
    const all: Waiter = { resolve: (of, result) => first[of]!.waiter.resolve(first[of]!.tag, result) };
    if (this.#coordinator.moments.readsTogether(bucket.id)) this.#beginInPresent(bucket, scan, all);
    else this.#takeMoment(() => this.#readAll(bucket, scan, all));
  }

  /** Call it when no question is open any more. */
  end(): void {
    if (this.#moment !== null) this.#coordinator.moments.releaseSoon(this.#moment);
    this.#moment = null;
  }

  #beginInPresent(bucket: BucketRef, scan: ShardScan, waiter: Waiter): void {
    const coordinator = this.#coordinator;
    // A moment includes the writes that are not committed yet, and the pages may lack them.
    const { changeCount, isCommitted } = coordinator.moments;
    const { waitCount } = coordinator.memory;
    const pages = new Map<number, Result>();
    let isWhole = true;
    const deliver = (): void => {
      for (const [shard, page] of pages) waiter.resolve(shard, page);
    };
    const resolve = (shard: number, result: Result): void => {
      isWhole &&= result.kind !== "entries" || !result.isCut || result.entries.length >= this.#limit;
      pages.set(shard, owned(result));
      if (pages.size < this.#firstCount) return;
      // A page that has waited for memory was read later than the others.
      if (isWhole && coordinator.memory.waitCount === waitCount) return deliver();
      this.#takeMoment(() => {
        const isSame =
          isCommitted &&
          coordinator.moments.changeCount === changeCount &&
          ![...pages.values()].some((page) => this.#hasExpired(bucket, page));
        if (isSame) deliver();
        else this.#readAll(bucket, scan, waiter);
      });
    };
    for (let shard = 0; shard < this.#firstCount; shard++)
      coordinator.keysOf(bucket).scan(bucket, shard, scan, { resolve }, shard);
  }

  #hasExpired(bucket: BucketRef, page: Result): boolean {
    if (page.kind !== "entries") return false;
    const first = page.entries.find(({ expiryMs }) => expiryMs !== 0);
    if (first === undefined) return false;
    const nowMs = this.#coordinator.keysOf(bucket).timeOf(bucket, rangeOf(first.key));
    return page.entries.some(({ expiryMs }) => expiryMs !== 0 && expiryMs <= nowMs);
  }

  #takeMoment(then: () => void): void {
    runCatching(this.#coordinator.moments.take({ leaseMs: LEASE_MS, owner: OWNER, isOptional: true }), (taken) => {
      if (!(taken instanceof EnvelopeError)) this.#moment = taken;
      then();
    });
  }

  #readAll(bucket: BucketRef, scan: ShardScan, waiter: Waiter): void {
    for (let shard = 0; shard < this.#firstCount; shard++) this.#read(bucket, shard, scan, waiter, shard);
  }

  #read(bucket: BucketRef, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void {
    if (this.#moment === null) return this.#coordinator.keysOf(bucket).scan(bucket, shard, scan, waiter, tag);
    const resolve = (_: number, result: Result): void => {
      // The bucket may have moved since the moment, so the stream drops this answer and asks all shards anew.
      if (result.kind === "error" && result.code === "HISTORY_GONE") {
        this.end();
        this.hasLostMoment = true;
      }
      waiter.resolve(tag, result);
    };
    this.#coordinator.moments.at(this.#moment.stamp).scan(bucket, shard, scan, { resolve }, 0);
  }
}

function owned(result: Result): Result {
  if (result.kind !== "entries") return result;
  return { kind: "entries", entries: result.entries.map(detached), isCut: result.isCut, isOwned: true };
}
