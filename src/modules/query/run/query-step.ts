/** One bounded step of a query in one shard: its scan yields candidates, and its sink takes the matches. Any thread. */
import { assert, unreachable } from "../../../core/assert.ts";
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { LentPage, type PageBuffer } from "../../../core/bytes/page-buffer.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import { HAS_STALE, HAS_WIDE, mistypedMark, partWith } from "../../../indexing/entry-format.ts";
import type { QueriedRows } from "../../../indexing/key-batch.ts";
import type {
  Hit,
  PostingScan,
  QueryAnswer,
  QueryStep,
  Scan,
  ShardStep,
  StepAnswer,
} from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { countedBy } from "../language/parts.ts";
import { conjunctsOf } from "../language/where.ts";
import { coveringOf, placeIn } from "../plan/covering.ts";
import { scanPostings } from "../text/posting-lists.ts";
import { scanCandidates } from "./candidate-scan.ts";
import { EntryWalk, type ScannedIndex } from "./entry-walk.ts";
import { scanKeys } from "./key-scan.ts";
import { StepMatches } from "./matches.ts";
import { scanMerged } from "./merge-scan.ts";

/** The steps of a thread share their buffers. */
let isStepping = false;

/** `index` is the scanned one; null in a scan of the keys. Throws CORRUPTION and TOO_LARGE. */
export function queryStep(rows: QueriedRows, step: QueryStep, index: IndexDefinition | null): StepAnswer {
  assert(!isStepping, "no step begins within another step of its thread");
  isStepping = true;
  try {
    return answerOf(rows, step, index);
  } finally {
    isStepping = false;
  }
}

function answerOf(rows: QueriedRows, step: QueryStep, index: IndexDefinition | null): StepAnswer {
  const { scan, sink, nulls } = step;
  const beginsWalk = step.from === null && scan.kind !== "keys" && scan.kind !== "candidates";
  const hasWide = beginsWalk && hasMark(rows, scan.head + HAS_WIDE);
  if (scan.kind === "postings") {
    const isReliable = trustsEntries(rows, step, index!);
    return { hits: [], ...scanPostings(rows, step, scan), examinedCount: 0, hasWide, hasMistyped: false, isReliable };
  }
  const hasMistyped = beginsWalk && scan.mistyped.some(({ range }) => hasEntries(rows, range));
  if ((hasWide || hasMistyped) && sink.kind === "page") step = { ...step, sink: { ...sink, skipCount: 0 } };
  if (beginsWalk && (step.countsEachEntry ?? mayCountEachEntry(rows, step, index!)))
    step = { ...step, countsEachEntry: true };
  let found = new StepMatches(rows, step, scan);
  let reached = runScan(rows, step, scan, found, index && { index, trusts: () => trustsEntries(rows, step, index) });
  // The winners of a sort may be too long for one step. A step that reads each value at once can end anywhere.
  if (!found.readValues()) {
    found = Object.assign(new StepMatches(rows, step, scan), { examinedCount: found.examinedCount });
    reached = runScan(rows, step, scan, found, { index: index!, trusts: () => false });
  }
  if (found.sink.isComplete === true) reached = null;
  const answer = {
    hits: found.sink.hits(),
    matchCount: found.matchCount,
    examinedCount: found.examinedCount,
    wastedCount: Math.ceil(found.wastedCount),
    reached,
    hasWide,
    hasMistyped,
    hasRepeats: found.hasRepeats,
    hasNulls: reached === null && nulls !== undefined && hasEntries(rows, nulls),
  };
  if (found.sink.totals === null) return answer;
  return { ...answer, countsEachEntry: step.countsEachEntry === true, totals: found.sink.totals.pack() };
}

/**
 * Whether the scan of a lone count meets exactly one entry for each group of each match. It has one value of each
 * earlier field, and all values of the last one. A mistyped document has values without an entry.
 */
function mayCountEachEntry(rows: QueriedRows, step: QueryStep, index: IndexDefinition): boolean {
  const { scan, sink, after, before } = step;
  const by = countedBy(sink);
  if (by === null || scan.kind !== "ranges" || !scan.isExact || scan.sorted !== null || (after ?? before) !== null)
    return false;
  const at = partWith(index, scan.head).fields.length - 1;
  return (
    placeIn(coveringOf(scan, index).held, by) === at &&
    conjunctsOf(scan.filter).length === at &&
    scan.walked.slice(0, at).every(({ intervals }) => intervals?.length === 1 && intervals[0]!.isPoint) &&
    trustsEntries(rows, step, index) &&
    !hasEntries(rows, rangeOfPrefix(scan.head + mistypedMark(at)))
  );
}

/** Returns the `from` of the next step, or null at the end. */
function runScan(
  rows: QueriedRows,
  step: QueryStep,
  scan: Exclude<Scan, PostingScan>,
  found: StepMatches,
  scanned: ScannedIndex | null,
): string | null {
  switch (scan.kind) {
    case "keys":
      return scanKeys(rows, step, scan, found, startOf(step));
    case "ranges":
    case "merge": {
      const entries = new EntryWalk(rows, step, scan, found, scanned!);
      if (scan.kind === "merge") return scanMerged(rows, step, scan, entries, found);
      const { ranges } = scan;
      const { isReverse } = step.scope;
      return entries.walk({ ranges, isReverse, from: startOf(step), entriesMax: Infinity });
    }
    case "candidates":
      return scanCandidates(rows, scan, found);
    default:
      return unreachable(scan);
  }
}

/** The key after which the walk of a step begins; null at the start of its ranges. */
export function startOf({ scan, from, after }: ShardStep["step"]): string | null {
  return from ?? (scan.kind !== "postings" && scan.sorted === null && after !== null ? scan.head + after : null);
}

/**
 * Whether every entry belongs to the present value of its document. A transaction trusts no entry, because its own
 * writes hide only values. A field of a hash may expire before its entry. An index that does not mark its stale entries
 * may have some, and only `countBy` trusts it nevertheless.
 */
function trustsEntries(rows: QueriedRows, { scope, scan, sink, past }: QueryStep, index: IndexDefinition): boolean {
  if (past?.hidden !== undefined || scope.hashFields !== null) return false;
  if (index.marksStale) return !hasMark(rows, scan.head + HAS_STALE);
  return countedBy(sink) !== null && index.listsStrays === true && "isExact" in scan && scan.isExact;
}

function hasMark(rows: QueriedRows, key: string): boolean {
  return rows.get("entries", bytesOfString(key), 0) !== null;
}

function hasEntries(rows: QueriedRows, range: Range): boolean {
  return !rows.walk("entries", range, false, () => false);
}

/** The same answer with hits that stay valid, to be merged with others or sent to another thread. */
export function keptAnswer(answer: StepAnswer): QueryAnswer {
  const { hits } = answer;
  return { ...answer, hits: hits instanceof LentPage ? hitsIn(hits.buffer) : hits };
}

function hitsIn(page: PageBuffer): Hit[] {
  const { count, positionStarts } = page;
  const positions = byteString(page.keys, 0, positionStarts[count]);
  const hits = page.entries().map(({ key, value, expiryMs }, at) => {
    return { position: positions.slice(positionStarts[at], positionStarts[at + 1]), key, value, expiryMs };
  });
  page.clear();
  return hits;
}
