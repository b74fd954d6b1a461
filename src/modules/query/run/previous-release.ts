/**
 * Translates the steps of queries, and their answers, to and from the form of 0.11.0. Members exchange that form until
 * the feature `querySteps` is agreed, so this file goes with the next release. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import type { Field } from "../../../indexing/definition.ts";
import { numberIn } from "../../../indexing/entry-format.ts";
import type {
  CandidateScan,
  MergeScan,
  OrderField,
  Part,
  PostingScan,
  QueryAnswer,
  QueryStep,
  RangeScan,
  Scan,
  Scope,
} from "../../../indexing/query-types.ts";
import type { Range } from "../../../indexing/rows.ts";
import { EVERYTHING } from "../language/filter.ts";
import { countedBy, lonePart } from "../language/parts.ts";
import { Totals } from "../totals/totals.ts";
import { CANDIDATE_WORK } from "./matches.ts";

type OldField = OrderField & { readonly dropsStrays?: boolean | undefined };

/** Only what a shard of 0.11.0 reads. An absent field is undefined. */
interface OldStep extends Pick<QueryStep, "from" | "after" | "before" | "visitsMax" | "past"> {
  readonly plan: Pick<RangeScan, "head" | "ranges" | "filter" | "isExact"> & {
    readonly number: number;
    readonly prefixes: Scope["prefixes"];
    readonly excluded?: string | undefined;
    readonly hashFields?: NonNullable<Scope["hashFields"]> | undefined;
    readonly isReverse: boolean;
    readonly isBackward?: boolean;
    readonly walked: readonly OldField[];
    readonly sorted: readonly OldField[] | null;
    readonly marks?: NonNullable<RangeScan["marks"]> | undefined;
    readonly strays?: { readonly range: Range };
    readonly laterStrays?: readonly Range[];
    readonly merge?: Pick<MergeScan, "starts" | "isLastField"> & { readonly fieldCount?: number };
    readonly grouping?: { readonly field: Field; readonly at: number };
  };
  readonly aggregate?: Part;
  readonly listing?: Pick<PostingScan, "gives" | "termBytes">;
  readonly candidates?: Pick<CandidateScan, "list" | "unlisted"> & { readonly arePlaced: boolean };
  /** 0 in a step for totals. */
  readonly limit: number;
  readonly keysOnly: boolean;
}

interface OldAnswer extends Omit<QueryAnswer, "examinedCount"> {
  readonly examinedCount?: number;
  readonly hasStrays?: boolean;
  readonly groups?: readonly (readonly [value: string, count: number])[];
}

export function oldStep({ scope, scan, sink, from, after, before, visitsMax, past }: QueryStep): OldStep {
  const aggregate = sink.kind === "totals" ? lonePart(sink.parts) : undefined;
  assert(aggregate !== null, "totals of several parts or with bins wait for the feature");
  const by = countedBy(sink);
  const walk = scan.kind === "ranges" || scan.kind === "merge" ? scan : undefined;
  const plan = {
    ...scope,
    number: numberIn(scan.head),
    head: scan.head,
    ranges: scan.kind === "candidates" ? [] : scan.ranges,
    filter: scan.kind === "postings" ? EVERYTHING : scan.filter,
    excluded: scope.excluded ?? undefined,
    hashFields: scope.hashFields ?? undefined,
    walked: walk?.walked ?? [],
    sorted:
      scan.kind === "postings"
        ? null
        : (scan.sorted?.map((one) => ({ ...one, dropsStrays: one.dropsMistyped })) ?? null),
    isExact: walk?.isExact ?? false,
    marks: walk?.marks ?? undefined,
    laterStrays: walk?.mistyped.map(({ range }) => range) ?? [],
    ...(scan.kind === "merge" && {
      merge: { starts: scan.starts, fieldCount: scan.fieldCount, isLastField: scan.isLastField },
    }),
    ...(by && { grouping: { field: by, at: -1 } }),
  };
  return {
    ...{ plan, from, after, before, visitsMax, past },
    ...(sink.kind === "page" ? { limit: sink.limit, keysOnly: sink.keysOnly } : { limit: 0, keysOnly: true }),
    ...(aggregate && aggregate.function !== "count" && { aggregate }),
    ...(scan.kind === "postings" && { listing: { gives: scan.gives, termBytes: scan.termBytes } }),
    ...(scan.kind === "candidates" && {
      candidates: { list: scan.list, unlisted: scan.unlisted, arePlaced: scan.areSorted },
    }),
  };
}

export function newStep(given: object): QueryStep {
  const old = given as OldStep;
  const { plan, aggregate, limit, keysOnly, from, after, before, visitsMax, past } = old;
  const { prefixes, excluded = null, hashFields = null, isReverse, isBackward = false, grouping } = plan;
  const part = aggregate ?? ({ function: "count", by: grouping?.field ?? null } as const);
  const totals = { kind: "totals", parts: [{ ...part, bins: null, top: null }] } as const;
  return {
    scope: { prefixes, excluded, hidesOthers: false, hashFields, isReverse, isBackward },
    scan: newScan(old),
    sink: limit === 0 ? totals : { kind: "page", limit, roomCount: limit, keysOnly },
    ...{ from, after, before, visitsMax, wasteMax: Number.POSITIVE_INFINITY, past, countsEachEntry: false },
  };
}

function newScan({ plan, listing, candidates }: OldStep): Scan {
  const { head, ranges, filter, walked, isExact, marks = null, strays, laterStrays = [], merge } = plan;
  const sorted = plan.sorted?.map((one) => ({ ...one, dropsMistyped: one.dropsStrays })) ?? null;
  if (listing) return { kind: "postings", head, ranges, ...listing };
  if (candidates)
    return { kind: "candidates", head, filter, sorted: sorted!, ...candidates, areSorted: candidates.arePlaced };
  if (head === "") return { kind: "keys", head, ranges, filter, sorted };
  const mistyped = [...(strays ? [strays.range] : []), ...laterStrays].map((range) => ({ range, sorted: [] }));
  const scan = { head, ranges, filter, walked, isExact, marks, mistyped };
  return merge
    ? { kind: "merge", ...scan, sorted: sorted!, fieldCount: 1, ...merge }
    : { kind: "ranges", ...scan, sorted };
}

export function oldAnswer(answer: QueryAnswer, step: QueryStep): OldAnswer {
  // The flag of `hasRepeats` has another meaning in 0.11.0.
  const old = { ...answer, hasStrays: answer.hasMistyped, hasRepeats: false };
  const { totals, ...rest } = old;
  const counts = countsOf(step);
  if (counts === null) return old;
  counts.add(totals!);
  return {
    ...rest,
    groups: counts.counts(),
  };
}

/** A shard of 0.11.0 does not count its waste. The values that were no hit stand for it. */
export function newAnswer(given: object, step: QueryStep): QueryAnswer {
  const answer = given as OldAnswer;
  const { hits, matchCount, examinedCount = 0, hasStrays = answer.hasMistyped, groups = [] } = answer;
  const usefulCount = step.sink.kind === "page" ? Math.min(hits.length, step.sink.roomCount) : matchCount;
  const wastedCount = answer.wastedCount || CANDIDATE_WORK * Math.max(0, examinedCount - usefulCount);
  const counts = countsOf(step);
  for (const [value, count] of groups) counts!.addCount(value, count);
  return {
    ...answer,
    // It has skipped no hit.
    matchCount: step.sink.kind === "page" ? hits.length : matchCount,
    examinedCount,
    wastedCount,
    hasMistyped: hasStrays === true,
    ...(counts && { totals: counts.pack() }),
  };
}

/** Null unless the step counts groups. */
function countsOf({ sink }: QueryStep): Totals | null {
  return sink.kind === "totals" && countedBy(sink) !== null ? new Totals(sink.parts) : null;
}
