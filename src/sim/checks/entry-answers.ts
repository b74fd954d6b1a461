/**
 * Compares each step over the entries of an index with a walk over the values of its bucket: its hits, the hits that it
 * has skipped, and its totals. The walk takes nothing from a stored entry.
 */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { LentPage } from "../../core/bytes/page-buffer.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { covers } from "../../indexing/definition.ts";
import { entriesOf, type IndexPart, partsOf } from "../../indexing/entry-format.ts";
import { isUnready } from "../../indexing/index-reads.ts";
import { documentOf, type JsonDocument } from "../../indexing/json-document.ts";
import type { MergeScan, QueryStep, RangeScan, StepAnswer } from "../../indexing/query-types.ts";
import { keyOf, type Rows, rangeOfPrefix, storedValue } from "../../indexing/rows.ts";
import { comesBefore, firstEntryOf, sortedBy, takesHighest, testOf } from "../../modules/query/language/filter.ts";
import { startOf } from "../../modules/query/run/query-step.ts";
import { ShardIndexes } from "../../modules/query/shard/shard-indexes.ts";
import { StoreRows } from "../../modules/query/shard/store-rows.ts";
import { Totals } from "../../modules/query/totals/totals.ts";
import type { ShardModule } from "../../shard/shard-module.ts";
import type { VersionStore } from "../../shard/store/version-store.ts";

type EntryStep = QueryStep & { readonly scan: RangeScan | MergeScan };

interface Match {
  readonly position: string;
  readonly value: string;
  readonly expiryMs: number;
  readonly document: JsonDocument;
}

/** `onUnread` is called for each checked step that has more matches than it has read values. */
export function withCheckedSteps(module: ShardModule, onUnread: () => void): ShardModule {
  if (module.open === undefined) return module;
  return {
    ...module,
    open(host) {
      const part = module.open!(host);
      if (part instanceof ShardIndexes) checkSteps(part, host.context.store, onUnread);
      return part;
    },
  };
}

function checkSteps(indexes: ShardIndexes, store: VersionStore, onUnread: () => void): void {
  const query = indexes.query.bind(indexes);
  indexes.query = (bucket, step, nowMs) => {
    const answer = query(bucket, step, nowMs);
    if (isUnready(answer) || !isComparable(step, answer)) return answer;
    const parts = indexes.live.get(bucket)!.flatMap(({ definition }) => partsOf(definition));
    const part = parts.find(({ head }) => head === step.scan.head)!;
    // A damaged file that no read has met yet leaves the truth unknown.
    const matches = caught(() => walkedMatches(new StoreRows(store, bucket, nowMs), part, step, answer.reached));
    if (matches instanceof EnvelopeError) return answer;
    const [given, walked] = [givenText(step, answer), walkedText(step, answer, matches)];
    if (given !== walked)
      throw new Error(`entries answer ${given}, but the values give ${walked}, in the step ${JSON.stringify(step)}`);
    if (answer.matchCount > answer.examinedCount) onUnread();
    return answer;
  };
}

/**
 * The scans of wide and mistyped documents read every value. A part of a merge has no simple bounds, and neither has a
 * part of a count that takes each entry of a document by itself.
 */
function isComparable(step: QueryStep, { reached, countsEachEntry }: StepAnswer): step is EntryStep {
  const { scope, scan, from, past } = step;
  const isWhole = from === null && reached === null;
  const isBounded = (scan.kind === "ranges" && (isWhole || !countsEachEntry)) || (scan.kind === "merge" && isWhole);
  return isBounded && scan.walked.length > 0 && past === undefined && scope.hashFields === null;
}

/** In the order of the result. */
function walkedMatches(rows: Rows, part: IndexPart, step: EntryStep, reached: string | null): Match[] {
  const { scope, scan, after, before } = step;
  const precedes = (one: string | null, other: string | null): boolean =>
    one === null || other === null || comesBefore(one, other, scope.isReverse);
  const isWalked = (entry: string): boolean =>
    scan.kind === "merge" ||
    (scan.ranges.some(({ low, high }) => low <= entry && entry < high) &&
      precedes(startOf(step), entry) &&
      (entry === reached || precedes(entry, reached)));
  const matches: Match[] = [];
  rows.walk("values", rangeOfPrefix(""), false, (row, isLive) => {
    const key = keyOf(row);
    const isFound =
      isLive && covers(scope.prefixes, key) && !(scope.excluded !== null && key.startsWith(scope.excluded));
    const document = isFound ? documentOf(storedValue(row).slice()) : null;
    if (document === null || !testOf(scan.filter)(document)) return true;
    const first = firstEntryOf(scan.walked, takesHighest(scope), document);
    const values = scan.sorted === null ? first : sortedBy(scan.sorted, takesHighest(scope), document);
    const entry = entriesOf(part, { key, document }).find((one) => one.key === `${scan.head}${first}${key}`);
    if (values === null || entry === undefined || !isWalked(entry.key)) return true;
    const position = values + key;
    if (precedes(after, position) && precedes(position, before))
      matches.push({ position, value: byteString(storedValue(row)), expiryMs: row.expiryMs, document });
    return true;
  });
  return matches.sort((one, other) => (precedes(one.position, other.position) ? -1 : 1));
}

function givenText({ scan, sink }: EntryStep, { hits, matchCount, totals }: StepAnswer): string {
  if (sink.kind === "totals") {
    const added = new Totals(sink.parts);
    if (totals !== undefined) added.add(totals);
    return JSON.stringify(totals === undefined ? matchCount : added.results(matchCount));
  }
  const found =
    hits instanceof LentPage
      ? hits.buffer.entries().map((hit, at) => ({ ...hit, position: hits.buffer.positionAt(at) }))
      : hits;
  const shown = found.map(({ position, value, expiryMs }) => [position, byteString(value), expiryMs]);
  return JSON.stringify([scan.sorted === null ? matchCount : 0, shown]);
}

function walkedText({ scan, sink }: EntryStep, answer: StepAnswer, matches: readonly Match[]): string {
  if (sink.kind === "totals") {
    if (answer.totals === undefined) return JSON.stringify(matches.length);
    const totals = new Totals(sink.parts);
    for (const { document } of matches) totals.addDocument(document, { bytes: EMPTY_BYTES, start: 0, end: 0 });
    return JSON.stringify(totals.results(matches.length));
  }
  const hits = matches.slice(answer.hasWide || answer.hasMistyped ? 0 : sink.skipCount, sink.limit);
  const shown = hits.map(({ position, value, expiryMs }) => [position, sink.keysOnly ? "" : value, expiryMs]);
  return JSON.stringify([scan.sorted === null ? matches.length : 0, shown]);
}
