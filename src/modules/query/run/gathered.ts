/** Merges the answers of steps into one page, and keeps no more hits than the page has. Any thread. */
import { byteString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Hit, Plan, QueryAnswer } from "../../../indexing/query-types.ts";
import { Groups } from "../totals/groups.ts";
import type { Covered, Page, PageRequest } from "./page-types.ts";
import { sortHits } from "./matches.ts";
import type { Stage } from "../plan/nulls-last.ts";
import { Totals } from "../totals/totals.ts";

/** A page ends before its limit if its keys and values would exceed this. It has at least one hit. */
export const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** The same for a page with an offset, unless its port takes less. */
export const WHOLE_PAGE_BYTES_MAX = 32 * 1024 * 1024;
/** Generated clients of gRPC accept only the former. So a page also counts the framing of each hit, and its own. */
const HIT_FRAMING_BYTES = 48;
const PAGE_FRAMING_BYTES = 1024;

/** The best hits, the count, the groups and the totals of the rounds so far. */
export class Gathered {
  hits: readonly Hit[] = [];
  /** The position of the first hit that the page has no room for. */
  before: string | null = null;
  matchCount = 0;
  readonly request: PageRequest;
  #roundCount = 0;
  readonly #groups: Groups | undefined;
  readonly #totals: Totals | undefined;
  readonly #isReverse: boolean;

  constructor({ grouping, isReverse }: Plan, request: PageRequest) {
    this.request = request;
    this.#groups = grouping && new Groups();
    this.#totals = request.aggregate && new Totals(request.aggregate);
    this.#isReverse = isReverse;
  }

  add(answers: readonly QueryAnswer[], shown: Stage["shown"]): void {
    const filled = this.hits.length > 0 ? [this.hits] : [];
    for (const { hits, matchCount, groups = [], totals } of answers) {
      if (hits.length > 0) filled.push(shown ? hits.map((hit) => ({ ...hit, position: shown(hit.position) })) : hits);
      this.matchCount += matchCount;
      for (const [value, count] of groups) this.#groups!.add(value, count);
      this.#totals?.add(totals!);
    }
    const all = merged(filled, this.#isReverse);
    const count = fittingCount(all, this.request);
    this.hits = count === all.length ? all : all.slice(0, count);
    this.before = all[count]?.position ?? this.before;
    this.#roundCount += 1;
  }

  /** Throws TOO_LARGE. */
  page(covered: readonly Covered[]): Page {
    const { hits, matchCount } = this;
    const { limit, wholeBytesMax } = this.request;
    if (wholeBytesMax !== undefined && this.before !== null && hits.length < limit)
      throw new EnvelopeError(
        "TOO_LARGE",
        `a page with an offset must be whole, but only ${hits.length} of its ${limit} entries fit into ${wholeBytesMax} bytes; use a limit of at most ${hits.length}, keysOnly, or cursors`,
      );
    const page = { hits: this.#roundCount > 1 ? distinct(hits) : hits, hasMore: this.before !== null };
    return {
      ...page,
      after: this.request.after,
      covered,
      matchCount,
      groups: this.#groups?.list(),
      totals: this.#totals,
    };
  }
}

/** Two walks of a list of fields may find the same hit. */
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

function fittingCount(hits: readonly Hit[], { limit, wholeBytesMax = PAGE_BYTES_MAX }: PageRequest): number {
  let byteCount = PAGE_FRAMING_BYTES;
  const first = hits.findIndex(({ key, value, position }, at) => {
    byteCount += key.length + value.length + HIT_FRAMING_BYTES;
    const cursorBytes = 2 * position.length;
    return at === limit || (at > 0 && byteCount + cursorBytes > wholeBytesMax);
  });
  return first < 0 ? hits.length : first;
}
