/**
 * The sink of a query on its node. It merges the answers of steps, and keeps no more hits than the page has. Any
 * thread.
 */
import { assert } from "../../../core/assert.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Hit, QueryAnswer, Scan, ShardStep } from "../../../indexing/query-types.ts";
import { nextTo } from "../language/cursors.ts";
import { comesBefore } from "../language/filter.ts";
import { PAGE_BYTES_MAX, type Request, type WantedPage } from "../language/query.ts";
import type { MappedScan } from "../plan/nulls-last.ts";
import { fieldsOf, Totals } from "../totals/totals.ts";
import { sortHits } from "./sinks.ts";

/** Generated clients of gRPC accept only PAGE_BYTES_MAX. So a page also counts the framing of each hit, and its own. */
const HIT_FRAMING_BYTES = 48;
const PAGE_FRAMING_BYTES = 1024;

/** The result of a source. */
export interface Page {
  /** In the direction of the scope. */
  readonly hits: readonly Hit[];
  /** So many further hits come before these, in a page with `isSkipped`. */
  readonly skippedCount: number;
  readonly hasMore: boolean;
  /** The position after which the page begins, beyond its offset; null on the first page. */
  readonly after: string | null;
  readonly covered: readonly Covered[];
  /** The number of all matches, if the query wants totals. */
  readonly matchCount: number;
  /** Null unless its parts read fields. */
  readonly totals: Totals | null;
}

/** The page depends on the documents of a scan between these of its positions. Null is no bound. */
export interface Covered extends Pick<MappedScan, "scan" | "lacking"> {
  readonly after: string | null;
  /** The first hit after the page, or else `until`. */
  readonly before: string | null;
}

/**
 * The first step of a scan. The page has `hitCount` hits so far, and `earlierCount` of them come before all that the
 * step can find. It asks for one more hit than it takes, which tells whether another page follows. With `skips`,
 * it needs only that hit and the last one of the page.
 */
export function stepOf(
  scan: Scan,
  { scope, after, until, wanted }: Request,
  hitCount = 0,
  earlierCount = 0,
  skips = false,
  shardCount = 1,
): ShardStep["step"] {
  if (wanted.kind === "totals") return { scope, scan, sink: wanted, from: null, after, before: null };
  const { limit, keysOnly } = wanted;
  const sink = {
    kind: "page",
    limit: shareOf(Math.max(1, limit + 1 - earlierCount), shardCount),
    roomCount: limit + 1 - hitCount,
    keysOnly,
    skipCount: skips ? Math.max(0, limit - 1 - earlierCount) : 0,
  } as const;
  return { scope, scan, sink, from: null, after, before: until === null ? null : nextTo(until, scope.isReverse) };
}

/**
 * The hits to ask of one of several shards. Keys are spread by their hashes, so a shard rarely has more of them than
 * the mean plus three standard deviations. If it does, it takes a further step.
 */
function shareOf(hitCount: number, shardCount: number): number {
  const mean = hitCount / shardCount;
  return Math.min(hitCount, Math.ceil(mean + 3 * Math.sqrt(mean * (1 - 1 / shardCount))) + 1);
}

/** Whether the position comes after the end of the page. */
export function isBeyond({ scope, until }: Request, position: string): boolean {
  return until !== null && comesBefore(until, position, scope.isReverse);
}

export class Gathered {
  readonly request: Request;
  hits: readonly Hit[] = [];
  skippedCount = 0;
  /** The position of the first hit that the page has no room for. */
  before: string | null = null;
  matchCount = 0;
  readonly #totals: Totals | null;
  #roundCount = 0;

  constructor(request: Request) {
    const { wanted } = request;
    this.request = request;
    this.#totals = wanted.kind === "totals" && fieldsOf(wanted.parts).length > 0 ? new Totals(wanted.parts) : null;
  }

  /** With the hit that the page has no room for. */
  get hitCount(): number {
    return this.skippedCount + this.hits.length + Number(this.before !== null);
  }

  get groupBytes(): number {
    return this.#totals?.byteCount ?? 0;
  }

  /** Counts hits that follow all gathered ones, and come before all others. */
  skip(count: number): void {
    assert(count >= 0 && this.before === null, "hits are skipped only while the page has room");
    if (count === 0) return;
    this.skippedCount += this.hits.length + count;
    this.hits = [];
  }

  /** Throws TOO_LARGE. */
  add(answers: readonly QueryAnswer[], shown: MappedScan["shown"]): void {
    const { scope, until, wanted } = this.request;
    const filled = this.hits.length > 0 ? [this.hits] : [];
    for (const { hits, matchCount, totals } of answers) {
      if (hits.length > 0) filled.push(shown ? hits.map((hit) => ({ ...hit, position: shown(hit.position) })) : hits);
      this.matchCount += matchCount;
      this.#totals?.add(totals!);
    }
    if (wanted.kind === "totals") return;
    const found = merged(filled, scope.isReverse);
    // The bound of a step only saves work, because no position is directly below another.
    const all = until === null ? found : found.filter(({ position }) => !isBeyond(this.request, position));
    const count = fittingCount(all, wanted.limit - this.skippedCount, wanted);
    this.hits = count === all.length ? all : all.slice(0, count);
    this.before = all[count]?.position ?? this.before;
    this.#roundCount += 1;
  }

  /** Throws TOO_LARGE. */
  page(covered: readonly Covered[]): Page {
    const { matchCount, skippedCount } = this;
    const { after, wanted } = this.request;
    const hasMore = this.before !== null;
    const { length } = this.hits;
    if (wanted.kind === "page" && wanted.wholeBytesMax !== null && hasMore && length < wanted.limit)
      throw new EnvelopeError(
        "TOO_LARGE",
        `a page with an offset must be whole, but only ${length} of its ${wanted.limit} entries fit into ${wanted.wholeBytesMax} bytes; use a limit of at most ${length}, keysOnly, or cursors`,
      );
    const isShown = wanted.kind === "page" && wanted.isSkipped !== true;
    const hits = isShown && this.#roundCount > 1 ? distinct(this.hits) : this.hits;
    return { hits, skippedCount, hasMore, after, covered, matchCount, totals: this.#totals };
  }
}

/** Two scans of a list of fields may find the same hit. */
function merged(filled: readonly (readonly Hit[])[], isReverse: boolean): readonly Hit[] {
  if (filled.length <= 1) return filled[0] ?? [];
  return sortHits(filled.flat(), isReverse).filter(
    (hit, at, all) => at === 0 || hit.position !== all[at - 1]!.position,
  );
}

/** A document that has changed between two steps may have been met twice. Its last hit stays, for the cursor. */
function distinct(hits: readonly Hit[]): readonly Hit[] {
  const last = new Map(hits.map((hit) => [byteString(hit.key), hit]));
  return last.size === hits.length ? hits : hits.filter((hit) => last.get(byteString(hit.key)) === hit);
}

function fittingCount(hits: readonly Hit[], limit: number, { wholeBytesMax }: WantedPage): number {
  let byteCount = PAGE_FRAMING_BYTES;
  const first = hits.findIndex(({ key, value, position }, at) => {
    byteCount += key.length + value.length + HIT_FRAMING_BYTES;
    const cursorBytes = 2 * position.length;
    return at === limit || (at > 0 && byteCount + cursorBytes > (wholeBytesMax ?? PAGE_BYTES_MAX));
  });
  return first < 0 ? hits.length : first;
}
