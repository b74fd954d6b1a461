/**
 * All watches of this node on one bucket. Each notice is matched once, against an index of their prefixes. Notices only
 * make watches fast: a gap in the sequences, or a check of the feed's head, reveals lost ones. Main thread only.
 */
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { PrefixIndex } from "../../core/prefix-index.ts";
import { type FeedFilter, feedFilter } from "../../record/feed-filter-format.ts";
import type { NoticeReader } from "../../record/notice-format.ts";
import { type FeedTail, HEAD_QUERY } from "./feed-tail.ts";
import type { Watch } from "./watch.ts";

export class WatchedFeed {
  readonly bucket: number;
  readonly tokenPrefix: string;
  readonly tails: readonly FeedTail[];
  readonly watches = new Set<Watch>();
  readonly #index = new PrefixIndex<Watch>();
  /** The watches whose prefix matches the current notice, and those with offered changes. */
  readonly #matches: Watch[] = [];
  #offeredTo: Watch[] = [];
  readonly #noteMatch = (watch: Watch): void => void this.#matches.push(watch);
  /** The last sequence that was offered since `deliver`; 0 if none was. */
  #offeredThrough = 0;
  #filter: FeedFilter | null = null;

  constructor(bucket: number, tokenPrefix: string, tails: readonly FeedTail[]) {
    this.bucket = bucket;
    this.tokenPrefix = tokenPrefix;
    this.tails = tails;
  }

  add(watch: Watch): void {
    this.watches.add(watch);
    this.#filter = null;
    this.#index.add(watch);
  }

  delete(watch: Watch): void {
    this.watches.delete(watch);
    this.#filter = null;
    this.#index.delete(watch);
  }

  filter(): FeedFilter {
    this.#filter ??= feedFilter(
      this.bucket,
      Array.from(this.watches, ({ prefix }) => prefix),
    );
    return this.#filter;
  }

  /** Takes the notice of a change. Call `deliver` before the batch ends. */
  offer(shard: number, notice: NoticeReader): void {
    const tail = this.#tailOf(shard)!;
    const { sequence } = notice;
    const last = Math.max(tail.position, this.#offeredThrough);
    if (sequence <= last || notice.epoch !== tail.epoch) return;
    if (sequence > last + 1) {
      this.deliver(shard);
      this.#skipTo(tail, sequence - 1);
    }
    this.#index.visitMatches(notice.bytes, notice.keyStart, notice.keyEnd, this.#noteMatch);
    if (this.#matches.length > 0) this.#offerToMatches(shard, notice);
    this.#offeredThrough = sequence;
  }

  deliver(shard: number): void {
    const tail = this.#tailOf(shard);
    if (tail === undefined) return;
    if (this.#offeredTo.length > 0) {
      for (const watch of this.#offeredTo) watch.takeOffered(shard);
      this.#offeredTo = [];
    }
    tail.position = Math.max(tail.position, this.#offeredThrough);
    this.#offeredThrough = 0;
  }

  /**
   * Compares the tails with the heads. Unless notices are known to be lost, they have until the next check to arrive.
   */
  check(areNoticesLost: boolean): void {
    for (const tail of this.tails) {
      if (tail.isChecking && !areNoticesLost) continue;
      tail.isChecking = true;
      tail.read({
        query: HEAD_QUERY,
        done: (page) => {
          tail.isChecking = false;
          if (page instanceof EnvelopeError) return this.fail(page.code, page.message);
          if (areNoticesLost || tail.position < tail.checkedHead) this.#skipTo(tail, page.head);
          tail.checkedHead = page.head;
        },
      });
    }
  }

  fail(code: ErrorCode, message: string): void {
    for (const watch of this.watches) watch.fail(code, message);
  }

  /** Undefined for the other shards of a single bucket. They send no changes, but they report its fence. */
  #tailOf(shard: number): FeedTail | undefined {
    return this.tails[shard - this.tails[0]!.shard];
  }

  #offerToMatches(shard: number, notice: NoticeReader): void {
    const { sequence, keyStart, keyEnd } = notice;
    const matches = this.#matches;
    const change = notice.change();
    if (change === null) this.deliver(shard);
    const numbered = change && { sequence, change };
    for (let watch = matches.pop(); watch !== undefined; watch = matches.pop()) {
      if (watch.isExact && watch.prefix.length !== keyEnd - keyStart) continue;
      if (numbered === null) watch.missed(shard, sequence);
      else if (watch.offer(shard, numbered)) this.#offeredTo.push(watch);
    }
  }

  /** The notices up to this sequence will not come, so the watches have to read the feed. */
  #skipTo(tail: FeedTail, sequence: number): void {
    if (sequence <= tail.position) return;
    for (const watch of this.watches) watch.missed(tail.shard, sequence);
    tail.position = sequence;
  }
}
