/** Runs one scan in all shards, and the scans of the wide and mistyped documents that the shards report. Any thread. */
import { WIDE } from "../../../indexing/entry-format.ts";
import type { MergeScan, OrderField, QueryAnswer, RangeScan, Rounds } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { comesBefore } from "../language/filter.ts";
import type { MappedScan } from "../plan/nulls-last.ts";
import { sortedFieldsOf, type Walk } from "../plan/sources.ts";
import { type Covered, type Gathered, stepOf } from "./gathered.ts";

/** A scan that is under way in one shard. */
interface Scanning {
  readonly shard: number;
  readonly scan: Walk;
  readonly from: string | null;
  /** So many gathered hits come before all that it can still find. */
  readonly earlierCount: number;
}

/** `earlierCount` of the gathered hits come before all of the scan. */
export function* runScan(
  { scan, own, shown, lacking }: MappedScan,
  shards: readonly number[],
  gathered: Gathered,
  earlierCount = gathered.hits.length,
): Rounds<Covered> {
  const request = { ...gathered.request, after: own(gathered.request.after) };
  const isPast = ({ scan, from }: Scanning, before: string | null): boolean =>
    scan.sorted === null &&
    from !== null &&
    before !== null &&
    !comesBefore(from.slice(scan.head.length), before, request.scope.isReverse);
  let open: readonly Scanning[] = shards.map((shard) => ({ shard, scan, from: null, earlierCount }));
  let before = own(gathered.before);
  while (open.length > 0) {
    const answers = yield open.map(({ shard, scan, from, earlierCount }) => ({
      shard,
      step: { ...stepOf(scan, request, gathered.hitCount, earlierCount), from, before },
    }));
    gathered.add(answers, shown);
    before = own(gathered.before);
    open = open.flatMap((one, at) => nextScans(one, answers[at]!)).filter((one) => !isPast(one, before));
  }
  return { scan, after: request.after, before, ...(lacking && { lacking }) };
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

function nextScans(last: Scanning, { hits, reached, hasWide, hasMistyped }: QueryAnswer): Scanning[] {
  const { scan } = last;
  const earlierCount = last.earlierCount + (scan.sorted === null ? hits.length : 0);
  const next = reached === null ? [] : [{ ...last, from: reached, earlierCount }];
  if (scan.kind === "keys" || scan.walked.length === 0) return next;
  const wide = hasWide ? [wideScan(scan, sortedFieldsOf(scan))] : [];
  const mistyped = hasMistyped ? scan.mistyped.map(({ range, sorted }) => scanAside(scan, range, sorted)) : [];
  return [...next, ...[...wide, ...mistyped].map((aside) => ({ ...last, scan: aside }))];
}
