/** Writes the plans of a query as short text, for `explain`. Any thread. */
import { assert } from "../../../core/assert.ts";
import { quoted } from "../../../core/given-options.ts";
import { type IndexDefinition, mayListMissing } from "../../../indexing/definition.ts";
import type { Filter, OrderField, Scope } from "../../../indexing/query-types.ts";
import { takesHighest } from "../language/filter.ts";
import type { Query } from "../language/query.ts";
import { conjunctsOf } from "../language/where.ts";
import { type Covering, coveringOf, lackedIn, needsValues } from "./covering.ts";
import { bytesText, conditionText, fieldText, filterText, listText } from "./filter-text.ts";
import { ruledOutField } from "./index-plan.ts";
import type { PlannedQuery } from "./planner.ts";
import { type Plan, type Source, scanOf, sortedFieldsOf } from "./sources.ts";

const LINE_LENGTH_MAX = 500;

type Tested = Omit<Covering, "held">;

/** The plan that a page begins with, those that race it, and the one that answers while its index is not ready. */
export function explanationOf({ query, plans, competitorsOf }: PlannedQuery): string {
  const [first, spare] = plans as readonly [Plan, Plan?];
  const racing = competitorsOf(first).filter(({ standsBy }) => !standsBy);
  const isNew = spare !== undefined && !racing.some(({ index }) => index === spare.index);
  return [
    planText("", first, query),
    ...racing.map((one) => planText("racing with it: ", one, query)),
    ...(isNew ? [planText("if that index is not ready: ", spare, query)] : []),
    ...replacementText(query, first),
  ].join("\n");
}

/** Names an index from before the entries for missing values, if the plan scans the keys for lack of them. */
function replacementText({ covering, filter }: Query, { source, index }: Plan): string[] {
  const isWanted = (one: IndexDefinition): boolean =>
    source.kind === "keys" ? ruledOutField(one, filter) !== null : one === index && scansForNulls(source);
  const older = covering.find((one) => !one.listsMissing && mayListMissing(one) && isWanted(one));
  if (older === undefined) return [];
  const gain = "A replacement would list them, and save the scan of the keys";
  return [`the index ${quoted(older.name)} is too old to list the values without its first field. ${gain}`];
}

function scansForNulls(source: Source): boolean {
  return source.kind === "nullsLast" && source.at === 0 && !source.listsMissing;
}

function planText(role: string, plan: Plan, { scope, wanted }: Query): string {
  const { index } = plan;
  const source = plan.source.kind === "prefixed" ? plan.source.source : plan.source;
  const tested = testedIn(source, index);
  const lines = {
    ranges: rangesText(source),
    keys: scope.prefixes.includes("") ? null : `prefix ${listText(scope.prefixes, bytesText, " or ") || "unreadable"}`,
    order: orderText(source, scope),
    last: nullsText(source),
    "tested on entries": conditionsText(tested.onEntries),
    "tested on values": conditionsText(tested.onValues) ?? "nothing",
    "values read": valuesText({ source, index }, tested, wanted),
  };
  const shown = Object.entries(lines).flatMap(([name, line]) => (line === null ? [] : `  ${name}: ${cut(line)}`));
  return [role + (index === null ? "scan of the keys" : `index ${quoted(index.name)}`), ...shown].join("\n");
}

function cut(line: string): string {
  return (line.length > LINE_LENGTH_MAX ? `${line.slice(0, LINE_LENGTH_MAX)}…` : line).toWellFormed();
}

function rangesText(source: Source): string | null {
  const scan = scanOf(source);
  if (scan.kind === "keys") return null;
  const lacked = lackedIn(scan);
  if (lacked !== null) return `values without ${fieldText(lacked)}`;
  const bounded = scan.walked.flatMap(({ field, intervals }) => (intervals ? conditionText(field, intervals) : []));
  const lists = "terms" in source && source.terms.length > 1 ? ", intersected with the entries of the other terms" : "";
  return (bounded.join(", ") || "all entries") + lists;
}

/** The candidates from posting lists come without their entries. */
function testedIn(source: Source, index: IndexDefinition | null): Tested {
  const scan = scanOf(source);
  if (scan.kind !== "keys" && !("terms" in source)) return coveringOf(scan, index!);
  const listed = "terms" in source ? source.terms.flatMap(({ conditions }) => conditions) : [];
  return { onEntries: [], onValues: conjunctsOf(scan.filter).filter((_, at) => !listed.includes(at)), hasOrder: false };
}

function conditionsText(of: readonly Filter[]): string | null {
  return of.length === 0 ? null : filterText(of.length === 1 ? of[0]! : { kind: "all", of });
}

function orderText(source: Source, scope: Scope): string {
  if (source.kind === "ranked") return "relevance";
  const { kind, sorted } = scanOf(source);
  const isVarying = ({ intervals }: OrderField): boolean => !(intervals?.length === 1 && intervals[0]!.isPoint);
  const direction = (isOpposed = false): string => (takesHighest(scope) === isOpposed ? "" : " descending");
  const fields = sortedFieldsOf(source).filter(isVarying);
  const names = [...fields.map((one) => fieldText(one.field) + direction(one.isOpposed)), `key${direction()}`];
  const way = sorted === null ? "as stored" : kind === "merge" ? "merged from the ranges" : "by sorting all matches";
  return `${names.join(", ")} (${way})`;
}

function nullsText(source: Source): string | null {
  const isMerged = source.kind === "merge" && source.sorted[0]!.absent !== null;
  if (source.kind !== "nullsLast" && !isMerged) return null;
  const field = fieldText(sortedFieldsOf(source)[source.kind === "nullsLast" ? source.at : 0]!.field);
  return `values without ${field}, from ${scansForNulls(source) ? "a scan of the keys" : "the same index"}`;
}

/** It describes the documents with one entry. The values of the others are read, and tested on all conditions. */
function valuesText(
  { source, index }: Plan,
  { onEntries, onValues, hasOrder }: Tested,
  wanted: Query["wanted"],
): string {
  const { kind, sorted } = scanOf(source);
  const isDecided = kind !== "keys" && onValues.length === 0 && hasOrder;
  const sortsAll = sorted !== null && kind !== "merge";
  const isTrusted = isDecided && index!.marksStale === true && !("terms" in source);
  assert(wanted.kind === "page", "only pages are explained");
  const sink = { limit: wanted.limit + 1, keysOnly: wanted.keysOnly };
  if (isTrusted && sink.keysOnly) return "none";
  if (!sortsAll || (isTrusted && !needsValues(sink, true)))
    return kind === "keys" || onValues.length > 0 ? "until the page is full" : "those of the page";
  if (kind === "keys") return "all";
  if (hasOrder) return "those that sort before the best so far";
  return onEntries.length > 0 ? "all whose entries pass" : "all in the ranges";
}
