/**
 * A scan over all shards in key order: merges ordered pages of the shards on demand. Each shard has at most one open question and
 * one page in memory. So the memory of a scan does not depend on the size of the bucket or the speed of its client. Pages are
 * sent while the client has granted credits and reads them.
 *
 * The source decides whether the pages are of one moment. If not, a key that exists throughout is returned once; one that is
 * created or removed meanwhile may be returned or not. Main thread only.
 */
import type { BucketRef, ShardScan, Waiter } from "../../cluster/api/request.ts";
import type { Keys } from "../../cluster/coordinator.ts";
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { stampNumber } from "../../core/stamp.ts";
import type { EntriesResult, Result, ScanEntry } from "../../record/result.ts";
import type { ScanAtRequest, ScanReplyEntry, ScanRequest } from "../../wire/binary-messages.ts";

const PAGE_ENTRIES = 512;
const PAGE_ENTRIES_MAX = 10_000;
const PAGE_BYTES = 256 * 1024;
const SHARD_PAGE_BYTES = 64 * 1024;

type Failure = Extract<Result, { readonly kind: "error" }>;

/** The present, or a view of the past. */
export type ScanSource = Pick<Keys, "scan"> & { readonly shardCount: number };

interface ScanEvents {
  /** Whether a page may be sent now; otherwise `resume` is called later. */
  mayLeave(): boolean;
  page(entries: readonly ScanReplyEntry[], isLast: boolean): void;
  failed(error: Failure): void;
  /** It needs a credit, and no more will come. */
  starved(): void;
  /** Called once, when the scan has ended and no shard owes it an answer. */
  ended(): void;
}

/** Entries of a shard that have not been merged yet. */
interface Source {
  entries: readonly ScanReplyEntry[];
  place: number;
  /** Of their keys and values. */
  byteCount: number;
  /** Whether the shard has more. */
  isCut: boolean;
  isAsked: boolean;
}

export class ScanStream implements Waiter {
  readonly #coordinator: ScanSource;
  readonly #bucket: BucketRef;
  readonly #scan: ScanRequest | ScanAtRequest;
  readonly #events: ScanEvents;
  readonly #sources: Source[] = [];
  readonly #pageEntries: number;
  #page: ScanReplyEntry[] = [];
  #pageBytes = 0;
  #left: number;
  #credits: number;
  #hasAllCredits = false;
  #askedCount = 0;
  #pumping = false;
  #ended = false;

  constructor(coordinator: ScanSource, bucket: BucketRef, scan: ScanRequest | ScanAtRequest, events: ScanEvents) {
    this.#coordinator = coordinator;
    this.#bucket = bucket;
    this.#scan = scan;
    this.#events = events;
    this.#pageEntries = Math.min(scan.pageEntries === 0 ? PAGE_ENTRIES : scan.pageEntries, PAGE_ENTRIES_MAX);
    this.#left = scan.limit === 0 ? Number.POSITIVE_INFINITY : scan.limit;
    this.#credits = scan.credits;
  }

  start(): void {
    for (let shard = 0; shard < this.#coordinator.shardCount; shard++) {
      this.#sources.push({ entries: [], place: 0, byteCount: 0, isCut: true, isAsked: false });
    }
    this.#pump();
  }

  /** Memory of unsent entries. */
  get heldBytes(): number {
    return this.#sources.reduce((sum, { byteCount }) => sum + byteCount, this.#pageBytes);
  }

  grant(credits: number): void {
    this.#credits += credits;
    this.#pump();
  }

  /** No more credits will come. */
  endGrants(): void {
    this.#hasAllCredits = true;
    this.#pump();
  }

  /** Continues after the output was full. */
  resume(): void {
    this.#pump();
  }

  stop(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#sources.length = 0;
    this.#page = [];
    this.#pageBytes = 0;
    if (this.#askedCount === 0) this.#events.ended();
  }

  /** The answer of a shard, which is the tag. */
  resolve(shard: number, result: Result): void {
    this.#askedCount -= 1;
    const source = this.#sources[shard];
    if (source === undefined) {
      if (this.#askedCount === 0) this.#events.ended();
      return;
    }
    source.isAsked = false;
    if (result.kind === "error") {
      this.#events.failed(result);
      this.stop();
      return;
    }
    const { entries, isCut, isOwned = false } = result.kind === "entries" ? result : NOTHING;
    if (this.#scan.type === "scanAt") source.entries = entries.map(replyEntry);
    else source.entries = entries.map(isOwned ? withoutVersion : detached);
    source.place = 0;
    source.byteCount = bytesOf(source.entries);
    source.isCut = isCut;
    this.#pump();
  }

  /** An answer may come during the question. It is handled in this loop, not by recursion. */
  #pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    while (!this.#ended && this.#credits > 0 && this.#events.mayLeave()) {
      this.#askThoseEmpty();
      if (this.#ended || this.#askedCount > 0) break;
      this.#merge();
      if (this.#isPageFull || this.#isOver) this.#send();
    }
    this.#pumping = false;
    if (this.#hasAllCredits && this.#credits === 0 && !this.#ended) this.#events.starved();
  }

  #askThoseEmpty(): void {
    for (let shard = 0; shard < this.#sources.length; shard++) {
      const source = this.#sources[shard]!;
      if (source.isAsked || !source.isCut || source.place < source.entries.length) continue;
      source.isAsked = true;
      this.#askedCount += 1;
      const question = this.#question(source.entries.at(-1)?.key ?? null);
      this.#coordinator.scan(this.#bucket, shard, question, this, shard);
      if (this.#ended) return;
    }
  }

  #question(last: Uint8Array | null): ShardScan {
    const { prefix, lower, upper, isReverse, keysOnly } = this.#scan;
    const bound = last === null ? null : { key: last, isInclusive: false };
    return {
      prefix,
      lower: bound !== null && !isReverse ? bound : lower,
      upper: bound !== null && isReverse ? bound : upper,
      isReverse,
      keysOnly,
      entriesMax: Math.min(this.#pageEntries, this.#left),
      bytesMax: SHARD_PAGE_BYTES,
    };
  }

  /** Takes entries in order until the page is full, or until the next entry depends on a shard's answer. */
  #merge(): void {
    while (!this.#isPageFull) {
      const source = this.#nextSource();
      if (source === null) return;
      const entry = source.entries[source.place]!;
      source.place += 1;
      this.#page.push(entry);
      this.#pageBytes += entry.key.length + entry.value.length;
      this.#left -= 1;
      if (source.place === source.entries.length && source.isCut) return;
    }
  }

  #nextSource(): Source | null {
    const sign = this.#scan.isReverse ? -1 : 1;
    let next: Source | null = null;
    for (const source of this.#sources) {
      const entry = source.entries[source.place];
      if (entry === undefined) continue;
      if (next === null || sign * compareBytes(entry.key, next.entries[next.place]!.key) < 0) next = source;
    }
    return next;
  }

  get #isPageFull(): boolean {
    return this.#left === 0 || this.#page.length >= this.#pageEntries || this.#pageBytes >= PAGE_BYTES;
  }

  get #isOver(): boolean {
    return this.#left === 0 || this.#sources.every(({ entries, place, isCut }) => place === entries.length && !isCut);
  }

  #send(): void {
    const page = this.#page;
    const isLast = this.#isOver;
    this.#page = [];
    this.#pageBytes = 0;
    this.#credits -= 1;
    for (const source of this.#sources) dropTaken(source);
    this.#events.page(page, isLast);
    if (isLast) this.stop();
  }
}

/**
 * A long value that has been sent must not stay in memory while the client reads. The last key is needed to continue.
 */
function dropTaken(source: Source): void {
  const last = source.entries[source.place - 1];
  if (last === undefined) return;
  source.entries = [{ ...last, value: EMPTY_BYTES }, ...source.entries.slice(source.place)];
  source.place = 1;
  source.byteCount = bytesOf(source.entries);
}

function bytesOf(entries: readonly ScanReplyEntry[]): number {
  return entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

const NOTHING: EntriesResult = { kind: "entries", entries: [], isCut: false };

function withoutVersion({ key, expiryMs, value }: ScanEntry): ScanReplyEntry {
  return { key, expiryMs, value };
}

/** Copies the entry, because the result is valid only during the call. */
export function detached({ key, expiryMs, value }: ScanReplyEntry): ScanReplyEntry {
  return { key: key.slice(), expiryMs, value: value.slice() };
}

/** The same for an entry of the past, which has a version. */
export function replyEntry({ key, expiryMs, value, stamp, change = null }: ScanEntry): ScanReplyEntry {
  return {
    key: key.slice(),
    expiryMs,
    value: value.slice(),
    version: stamp === undefined ? 0n : stampNumber(stamp),
    change,
  };
}
