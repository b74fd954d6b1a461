/** Runs one scan in all shards, and the scans of the wide and mistyped documents that the shards report. Any thread. */
import { WIDE } from "../../../indexing/entry-format.ts";
import type { MergeScan, OrderField, QueryAnswer, RangeScan, Rounds, Scope } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix, restOf } from "../../../indexing/rows.ts";
import { nextTo } from "../language/cursors.ts";
import { comesBefore } from "../language/filter.ts";
import type { MappedScan } from "../plan/nulls-last.ts";
import { sortedFieldsOf, type Walk } from "../plan/sources.ts";
import { type Covered, type Gathered, stepOf } from "./gathered.ts";
import { MergedOrder } from "./merged-order.ts";

/** The writes of a transaction take part in its queries like a last shard with this number. */
export const OWN_WRITES = -1;

/** A scan that is under way in one shard. */
interface Scanning {
  readonly shard: number;
  readonly scan: Walk;
  readonly from: string | null;
  /** So many gathered hits come before all that it can still find. */
  readonly earlierCount: number;
  /** As its first step has decided. */
  readonly countsEachEntry?: boolean | undefined;
}

/** `earlierCount` of the gathered hits come before all of the scan. */
export function* runScan(
  { scan: whole, own, shown, lacking }: MappedScan,
  shards: readonly number[],
  gathered: Gathered,
  earlierCount = gathered.skippedCount + gathered.hits.length,
): Rounds<Covered> {
  const until = own(gathered.request.until);
  const request = { ...gathered.request, after: own(gathered.request.after), until };
  // A step only tests its hits against its bound, but it reads nothing beyond its ranges.
  const isCut = until !== null && whole.sorted === null;
  const scan = isCut ? { ...whole, ranges: rangesOf(whole, request.scope, null, until) } : whole;
  const isPast = ({ scan, from }: Scanning, before: string | null): boolean =>
    scan.sorted === null &&
    from !== null &&
    before !== null &&
    !comesBefore(from.slice(scan.head.length), before, request.scope.isReverse);
  let open: readonly Scanning[] = shards.map((shard) => ({ shard, scan, from: null, earlierCount }));
  let before = own(gathered.before);
  // The first round of a walk in order asks each shard only for its share of the page.
  let shardCount = scan.sorted === null ? shards.length - Number(shards.includes(OWN_WRITES)) : 1;
  for (; open.length > 0; shardCount = 1) {
    const skips = open.length === 1 && maySkip(open[0]!, gathered);
    const answers = yield open.map(({ shard, scan, from, earlierCount, countsEachEntry }) => ({
      shard,
      step: {
        ...stepOf(scan, request, gathered.hitCount, earlierCount, skips, shardCount),
        from,
        ...(before !== null && { before }),
        ...(countsEachEntry && { countsEachEntry }),
      },
      groupBytes: gathered.groupBytes,
    }));
    if (skips) gathered.skip(answers[0]!.matchCount - answers[0]!.hits.length);
    gathered.add(answers, shown);
    before = own(gathered.before);
    open = open.flatMap((one, at) => nextScans(one, answers[at]!)).filter((one) => !isPast(one, before));
  }
  return { scan, after: request.after, before: before ?? until, ...(lacking && { lacking }) };
}

/** The entries on which the hits depend that follow `after`, up to and including `before`. */
export function rangesOf(scan: Walk, scope: Scope, after: string | null, before: string | null): readonly Range[] {
  const { head, ranges, sorted } = scan;
  const { isReverse } = scope;
  if (scan.kind === "merge") return new MergedOrder(scan, scope).covering(after, before);
  if (sorted !== null) return ranges;
  const lowest = isReverse ? before : after;
  const highest = isReverse ? after : before === null ? null : nextTo(before, false);
  return ranges.flatMap((whole) => {
    const range = highest === null ? whole : restOf(whole, head + highest, true);
    if (range === null || lowest === null || head + lowest <= range.low) return range ?? [];
    return range.high !== "" && range.high <= head + lowest ? [] : { low: head + lowest, high: range.high };
  });
}

/** The scan of the wide documents that have the same head. */
export function wideScan(scan: RangeScan | MergeScan, sorted: readonly OrderField[]): RangeScan {
  return scanAside(scan, rangeOfPrefix(scan.head + WIDE), sorted);
}

function scanAside({ head, filter }: RangeScan | MergeScan, range: Range, sorted: readonly OrderField[]): RangeScan {
  return {
    kind: "ranges",
    head,
    ranges: [range],
    filter,
    sorted,
    walked: [],
    isExact: false,
    marks: null,
    mistyped: [],
  };
}

/** Whether the only scan that is under way finds the next hits of an offset, in their order. */
function maySkip({ scan, earlierCount }: Scanning, { request: { wanted }, before, hitCount }: Gathered): boolean {
  const isSkipped = wanted.kind === "page" && wanted.isSkipped === true;
  return isSkipped && scan.sorted === null && before === null && earlierCount === hitCount;
}

function nextScans(last: Scanning, answer: QueryAnswer): Scanning[] {
  const { matchCount, reached, hasWide, hasMistyped, countsEachEntry } = answer;
  const { scan } = last;
  const earlierCount = last.earlierCount + (scan.sorted === null ? matchCount : 0);
  const next = reached === null ? [] : [{ ...last, from: reached, earlierCount, countsEachEntry }];
  if (scan.kind === "keys" || scan.walked.length === 0) return next;
  const wide = hasWide ? [wideScan(scan, sortedFieldsOf(scan))] : [];
  const mistyped = hasMistyped ? scan.mistyped.map(({ range, sorted }) => scanAside(scan, range, sorted)) : [];
  return [...next, ...[...wide, ...mistyped].map((aside) => ({ ...last, scan: aside }))];
}
