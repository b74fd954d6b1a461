/** Runs the source of a plan over shards, into a page or totals. It yields the steps that it needs next. Any thread. */
import { assert, unreachable } from "../../../core/assert.ts";
import type { Rounds } from "../../../indexing/query-types.ts";
import { MISSING } from "../../../indexing/value-format.ts";
import type { Request, WantedPage } from "../language/query.ts";
import { type MappedScan, mapped, sequenceOf, unmapped } from "../plan/nulls-last.ts";
import type { Prefixed, Source } from "../plan/sources.ts";
import { type Covered, Gathered, type Page } from "./gathered.ts";
import { listedPage, rankedPage } from "./listed-page.ts";
import { runScan } from "./scan-run.ts";

/** An offset is skipped in pages of so many keys. */
const SKIPPED_KEYS_MAX = 10_000;

/** Throws TOO_LARGE and INVALID_ARGUMENT. */
export function runSource(source: Source, shards: readonly number[], request: Request): Rounds<Page> {
  const { wanted } = request;
  const skips = wanted.kind === "page" && wanted.offset > 0;
  return skips ? runAfterOffset(source, shards, request, wanted) : pageOf(source, shards, request);
}

/** Follows the cursors of pages without values, and forgets each. */
function* runAfterOffset(
  source: Source,
  shards: readonly number[],
  request: Request,
  wanted: WantedPage,
): Rounds<Page> {
  const covered: Covered[] = [];
  let { after } = request;
  for (let left = wanted.offset, limit = Math.min(left, SKIPPED_KEYS_MAX); left > 0; ) {
    const keys = { ...wanted, limit, keysOnly: true, wholeBytesMax: null };
    const skipped = yield* pageOf(source, shards, { ...request, after, wanted: { ...keys, isSkipped: true } });
    covered.push(...skipped.covered);
    // The way back from beyond the end needs the position of the last hit, which a shard has only counted.
    if (skipped.hits.length === 0 && skipped.skippedCount > 0) {
      limit = skipped.skippedCount;
      continue;
    }
    after = skipped.hits.at(-1)?.position ?? after ?? "";
    if (!skipped.hasMore) return { ...skipped, hits: [], after, covered };
    left -= skipped.skippedCount + skipped.hits.length;
    limit = Math.min(left, SKIPPED_KEYS_MAX);
  }
  const page = yield* pageOf(source, shards, { ...request, after });
  return { ...page, covered: [...covered, ...page.covered] };
}

function* pageOf(source: Source, shards: readonly number[], request: Request): Rounds<Page> {
  switch (source.kind) {
    case "keys":
    case "ranges":
    case "merge":
      return yield* runSequence([unmapped(source)], shards, request);
    case "nullsLast":
      return yield* runSequence(sequenceOf(source, request), shards, request);
    case "missing":
      return yield* runSequence([mapped(source.scan, MISSING, "")], shards, request);
    case "lists":
      return (yield* listedPage(source, shards, request)) ?? (yield* pageOf(source.scan, shards, request));
    case "ranked":
      return yield* rankedPage(source, shards, request);
    case "prefixed":
      return yield* prefixedPage(source, shards, request);
    default:
      return unreachable(source);
  }
}

function* runSequence(scans: Iterable<MappedScan>, shards: readonly number[], request: Request): Rounds<Page> {
  const gathered = new Gathered(request);
  const covered: Covered[] = [];
  for (const scan of scans) {
    covered.push(yield* runScan(scan, shards, gathered));
    if (gathered.before !== null) break;
  }
  return gathered.page(covered);
}

function* prefixedPage({ source, start }: Prefixed, shards: readonly number[], request: Request): Rounds<Page> {
  const { after, until } = request;
  const own = (position: string | null): string | null => {
    assert(position === null || position.startsWith(start), "a prefixed source is planned only for cursors of its own");
    return position?.slice(start.length) ?? null;
  };
  const page = yield* pageOf(source, shards, { ...request, after: own(after), until: own(until) });
  return { ...page, after, hits: page.hits.map((hit) => ({ ...hit, position: start + hit.position })) };
}
