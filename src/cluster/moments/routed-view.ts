/**
 * Implements PastView: builds the queries for the shards, and joins their bounded steps to pages and counts. Main
 * thread only.
 */
import { PAST_PAGE, type PastPage, type PastQuery } from "../../bridge/past-read-format.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import { gather } from "../../core/waiting.ts";
import { type Done, errorAmong, errorResult, integerResult, OK } from "../../record/result.ts";
import type { ShardScan, Waiter } from "../api/request.ts";
import { waiterBy } from "../routing/own-times.ts";
import type { NamedBucket, PastRange, PastView } from "./moments.ts";
import type { Target } from "./past-routes.ts";

const NO_PAGE = errorResult("PROTOCOL", "a shard has answered a read of the past with something else");
const BACKWARDS = errorResult("INVALID_ARGUMENT", "the first moment is after the second one");

export interface ViewOptions {
  readonly shardCount: number;
  readonly stamp: Stamp;
  readonly isPinned: boolean;
  /** If set, scans return the differences since this stamp. */
  readonly since: Stamp | null;
  /** How far the cluster's time is ahead of this node's clock. */
  readonly aheadMs: number;
  readonly read: (name: string, target: Target, query: PastQuery, done: Done, account?: MemoryAccount) => void;
}

export class RoutedView implements PastView {
  readonly shardCount: number;
  readonly #options: ViewOptions;

  constructor(options: ViewOptions) {
    this.shardCount = options.shardCount;
    this.#options = options;
  }

  get(
    { name }: NamedBucket,
    key: Uint8Array,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
    account?: MemoryAccount,
  ): void {
    const { stamp, isPinned, aheadMs, read } = this.#options;
    const done: Done = (result) => waiterBy(waiter, -aheadMs).resolve(tag, result);
    read(name, key, { kind: "get", stamp, isPinned, key, metadataOnly }, done, account);
  }

  call({ name }: NamedBucket, key: Uint8Array, call: Uint8Array, done: Done, account?: MemoryAccount): void {
    const { stamp, isPinned, read } = this.#options;
    read(name, key, { kind: "call", stamp, isPinned, key, call }, done, account);
  }

  scan(bucket: NamedBucket, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void {
    const { stamp, isPinned, since, aheadMs, read } = this.#options;
    const done: Done = (result) => waiterBy(waiter, -aheadMs).resolve(tag, result);
    if (since !== null && isAbove(since, stamp)) return done(BACKWARDS);
    const taken = onPage(done, ({ entries, next }) => {
      if (entries.length > 0 || next === null)
        return done({ kind: "entries", entries, isCut: next !== null, isOwned: true });
      const bound = { key: next.slice(), isInclusive: false };
      this.scan(bucket, shard, scan.isReverse ? { ...scan, upper: bound } : { ...scan, lower: bound }, waiter, tag);
    });
    read(bucket.name, shard, { ...scan, kind: "scan", stamp, isPinned, since }, taken, scan.account);
  }

  count({ name }: NamedBucket, { prefix, lower, upper }: PastRange, waiter: Waiter, tag: number): void {
    const { stamp, isPinned, read } = this.#options;
    let total = 0;
    const step = (shard: number, ended: Done, from = lower): void => {
      const taken = onPage(ended, ({ count, next }) => {
        total += count;
        if (next === null) ended(OK);
        else step(shard, ended, { key: next.slice(), isInclusive: false });
      });
      read(name, shard, { kind: "count", stamp, isPinned, prefix, lower: from, upper }, taken);
    };
    gather(this.shardCount, step, (results) => waiter.resolve(tag, errorAmong(results) ?? integerResult(total)));
  }
}

/** Takes a shard's answer: a page or an error. The page is copied once, which costs less than a copy of each entry. */
export function onPage(failed: Done, taken: (page: PastPage) => void): Done {
  return (result) => {
    const page = result.kind === "bytes" ? decodeWhole(PAST_PAGE, new Uint8Array(result.bytes)) : null;
    if (page !== null) taken(page);
    else failed(result.kind === "error" ? result : NO_PAGE);
  };
}
