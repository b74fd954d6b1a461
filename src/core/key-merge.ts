/** Merges the ordered keys of several shards into one order. Every scan over shards uses it. Any thread. */
import { compareBytes, EMPTY_BYTES } from "./bytes/bytes.ts";

/** The keys of one shard, in the order of the scan. */
export interface KeyRun {
  readonly hasKey: boolean;
  readonly key: Uint8Array;
}

/** The place of the run whose key comes next; −1 if none has a key. */
export function nextRun(runs: readonly KeyRun[], isReverse: boolean): number {
  let next = -1;
  for (let place = 0; place < runs.length; place++) {
    const run = runs[place]!;
    if (run.hasKey && (next < 0 || compareBytes(run.key, runs[next]!.key) > 0 === isReverse)) next = place;
  }
  return next;
}

type Bound = { readonly key: Uint8Array; readonly isInclusive: boolean } | null;
type Range = { readonly lower: Bound; readonly upper: Bound; readonly isReverse: boolean };
type Entry = { readonly key: Uint8Array; readonly value: Uint8Array };

/** The rest of a shard's page. */
class PageRun<One extends Entry> implements KeyRun {
  /** The next entry is at the end, so an entry that is taken leaves the memory. */
  rest: One[] = [];
  /** The next page begins after this key; null before the first page. */
  lastKey: Uint8Array | null = null;
  isCut = true;

  get hasKey(): boolean {
    return this.rest.length > 0;
  }

  get key(): Uint8Array {
    return this.rest.at(-1)?.key ?? EMPTY_BYTES;
  }
}

/** Merges shards that answer in pages. It holds at most one page of each, and does no I/O: it says what to ask. */
export class PageMerge<One extends Entry> {
  /** The size of the keys and values that have not been taken. */
  byteCount = 0;
  readonly #range: Range;
  readonly #runs: readonly PageRun<One>[];
  #wantedCount: number;

  constructor(shardCount: number, range: Range) {
    this.#range = range;
    this.#runs = Array.from({ length: shardCount }, () => new PageRun());
    this.#wantedCount = shardCount;
  }

  /** Whether the next entry depends on the pages of `wanted`. */
  get isWaiting(): boolean {
    return this.#wantedCount > 0;
  }

  get isOver(): boolean {
    return !this.isWaiting && !this.#runs.some(({ hasKey }) => hasKey);
  }

  /** The shards whose next page is needed, each with the bounds of that page. */
  wanted(): { readonly shard: number; readonly bounds: Pick<Range, "lower" | "upper"> }[] {
    const { lower, upper, isReverse } = this.#range;
    return this.#runs.flatMap(({ hasKey, isCut, lastKey }, shard) => {
      const after = lastKey === null ? {} : { [isReverse ? "upper" : "lower"]: { key: lastKey, isInclusive: false } };
      return hasKey || !isCut ? [] : [{ shard, bounds: { lower, upper, ...after } }];
    });
  }

  /** Takes a wanted page, and keeps its array and bytes. A page that is cut has an entry. */
  give(shard: number, entries: One[], isCut: boolean): void {
    const run = this.#runs[shard]!;
    run.lastKey = entries.at(-1)?.key ?? run.lastKey;
    run.rest = entries.reverse();
    run.isCut = isCut;
    for (const { key, value } of entries) this.byteCount += key.length + value.length;
    if (run.hasKey || !isCut) this.#wantedCount -= 1;
  }

  /** The next entry; undefined while it is waiting, and at the end. */
  take(): One | undefined {
    const run = this.isWaiting ? undefined : this.#runs[nextRun(this.#runs, this.#range.isReverse)];
    const entry = run?.rest.pop();
    if (run === undefined || entry === undefined) return undefined;
    this.byteCount -= entry.key.length + entry.value.length;
    if (run.isCut && !run.hasKey) this.#wantedCount += 1;
    return entry;
  }
}
