/** One bounded step of a query in one shard. It walks entries or keys, and returns the matches. Any thread. */
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { CLOSE_BRACE, JSON_DEPTH_MAX, OPEN_BRACE } from "../../../core/bytes/json-text.ts";
import { LentPage, type PageBuffer } from "../../../core/bytes/page-buffer.ts";
import { HAS_STALE, HAS_WIDE } from "../../../indexing/entry-format.ts";
import type { QueriedRows } from "../../../indexing/key-batch.ts";
import type { Hit, Plan, QueryAnswer, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import { type Range, type Version, walkStep } from "../../../indexing/rows.ts";
import { type Belief, EntryWalk } from "./entry-walk.ts";
import { listEntries, readCandidates } from "./candidate-scan.ts";
import { PlacedKey, StepHits } from "./matches.ts";
import { tailEntries } from "../plan/nulls-last.ts";

/** A longer value may be nested too deeply for a query. */
const UNCHECKED_BYTES_MAX = 2 * JSON_DEPTH_MAX;

/** `marksStale` is that of the plan's index. Throws CORRUPTION and TOO_LARGE. */
export function queryStep(rows: QueriedRows, step: QueryStep, marksStale: boolean): StepAnswer {
  const { head, strays, laterStrays, tail } = step.plan;
  const { listing, candidates } = step;
  const isFirst = head !== "" && step.from === null && candidates === undefined;
  if (listing !== undefined) {
    const isReliable = marksStale && step.past === undefined && !hasMark(rows, head + HAS_STALE);
    const hasWide = isFirst && hasMark(rows, head + HAS_WIDE);
    return { hits: [], ...listEntries(rows, step, listing), isReliable, hasWide };
  }
  const found = new StepHits(rows, step);
  const entries =
    head === "" || candidates ? null : new EntryWalk(rows, step, found, beliefOf(rows, step, found, marksStale));
  const reached = entries === null ? readValues(rows, step, found) : entries.run(startOf(step));
  const answer = {
    hits: found.result(),
    matchCount: found.matchCount,
    examinedCount: found.examinedCount,
    reached,
    prefersLists: reached !== null && entries?.prefersLists === true,
    hasWide: isFirst && hasMark(rows, head + HAS_WIDE),
    hasStrays:
      isFirst && ((!!strays && hasEntries(rows, strays.range)) || !!laterStrays?.some((one) => hasEntries(rows, one))),
    needsTail: reached === null && !!tail && mayHaveTail(rows, step.plan),
  };
  if (found.totals !== null) return { ...answer, totals: found.totals.pack() };
  return found.groups === null ? answer : { ...answer, groups: found.groups.list() };
}

/** The key after which the walk of a step begins; null at the start of its ranges. */
export function startOf({ plan, from, after }: Omit<QueryStep, "visitsMax">): string | null {
  return from ?? (plan.sorted === null && after !== null ? plan.head + after : null);
}

/** The same answer with hits that stay valid, to be merged with others or sent to another thread. */
export function keptAnswer(answer: StepAnswer): QueryAnswer {
  const { hits, needsTail: _, ...rest } = answer;
  return { ...rest, hits: hits instanceof LentPage ? hitsIn(hits.buffer) : hits };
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

/**
 * An index that does not mark its stale entries may have some. Only `countBy` believes it nevertheless. A field of a
 * hash may expire before its entry. A transaction believes no entry, because its own writes hide only values.
 */
function beliefOf(rows: QueriedRows, { plan, past }: QueryStep, found: StepHits, marksStale: boolean): Belief {
  if (!found.onlyCounts || found.totals !== null || plan.hashFields !== undefined || past !== undefined) return "none";
  if (!marksStale) return "groups";
  return hasMark(rows, plan.head + HAS_STALE) ? "none" : "all";
}

function hasMark(rows: QueriedRows, key: string): boolean {
  return rows.get("entries", bytesOfString(key), 0) !== null;
}

function hasEntries(rows: QueriedRows, range: Range): boolean {
  return !rows.walk("entries", range, false, () => false);
}

function mayHaveTail(rows: QueriedRows, plan: Plan): boolean {
  const entries = tailEntries(plan);
  return entries === null || hasEntries(rows, entries);
}

function readValues(rows: QueriedRows, step: QueryStep, found: StepHits): string | null {
  return step.candidates ? readCandidates(rows, step, found, step.candidates) : walkKeys(rows, step, found);
}

function walkKeys(rows: QueriedRows, step: QueryStep, found: StepHits): string | null {
  const { ranges, isReverse } = step.plan;
  const isUnchecked = step.isUnchecked === true;
  const key = new PlacedKey();
  return walkStep(rows, { space: "values", ranges, isReverse, from: startOf(step) }, found.budget, (row) => {
    const version = found.read(row);
    key.set(row.keyMemory, row.keyStart, row.keyStart, row.keyEnd);
    if (isUnchecked && looksLikeJson(version)) return found.add("", key, version);
    const document = found.documentOf(version);
    if (document !== null && found.matches(document)) found.addMatch(document, key, version);
  });
}

/** Whether a value is likely an object, and so short that JSON.parse accepts it only if a query does. */
function looksLikeJson({ bytes, start, end }: Version): boolean {
  const byteCount = end - start;
  return (
    byteCount >= 2 && byteCount <= UNCHECKED_BYTES_MAX && bytes[start] === OPEN_BRACE && bytes[end - 1] === CLOSE_BRACE
  );
}
