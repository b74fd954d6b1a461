/** Writes the plans of a query as short text, for `explain`. Any thread. */
import { quoted } from "../../../core/given-options.ts";
import { type Field, type IndexDefinition, mayListMissing } from "../../../indexing/definition.ts";
import type { Filter, MergeScan, OrderField, RangeScan, Scope } from "../../../indexing/query-types.ts";
import { cutInterval, MISSING } from "../../../indexing/value-format.ts";
import { takesHighest } from "../language/filter.ts";
import type { Query } from "../language/query.ts";
import { conjunctsOf, rulesOut } from "../language/where.ts";
import { bytesText, conditionText, fieldText, filterText, listText } from "./filter-text.ts";
import { ruledOutField } from "./index-plan.ts";
import type { PlannedQuery } from "./planner.ts";
import { type Plan, type Source, scanOf, sortedFieldsOf } from "./sources.ts";

const LINE_LENGTH_MAX = 500;

/** The plan that a page begins with, those that race it, and the one that answers while its index is not ready. */
export function explanationOf({ query, plans, competitorsOf }: PlannedQuery): string {
  const { scope } = query;
  const [first, spare] = plans as readonly [Plan, Plan?];
  const racing = competitorsOf(first);
  const isNew = spare !== undefined && !racing.some(({ index }) => index === spare.index);
  return [
    planText("", first, scope),
    ...racing.map((one) => planText("racing with it: ", one, scope)),
    ...(isNew ? [planText("until that index is ready: ", spare, scope)] : []),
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

function planText(role: string, plan: Plan, scope: Scope): string {
  const { index } = plan;
  const source = plan.source.kind === "prefixed" ? plan.source.source : plan.source;
  const tested = testedConditions(source);
  const lines = {
    ranges: rangesText(source),
    keys: scope.prefixes.includes("") ? null : `prefix ${listText(scope.prefixes, bytesText, " or ") || "unreadable"}`,
    order: orderText(source, scope),
    last: nullsText(source),
    "tested on values":
      tested.length === 0 ? "nothing" : filterText(tested.length === 1 ? tested[0]! : { kind: "all", of: tested }),
    "values read": valuesText(source, tested.length > 0),
  };
  const shown = Object.entries(lines).flatMap(([name, line]) => (line === null ? [] : `  ${name}: ${cut(line)}`));
  return [role + (index === null ? "scan of the keys" : `index ${quoted(index.name)}`), ...shown].join("\n");
}

function cut(line: string): string {
  return (line.length > LINE_LENGTH_MAX ? `${line.slice(0, LINE_LENGTH_MAX)}…` : line).toWellFormed();
}

/** Null unless the scan walks the entries for a missing first field. */
function lackedIn({ walked: [first] }: RangeScan | MergeScan): Field | null {
  return first?.absent === MISSING ? first.field : null;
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

/** An entry holds only the start of a long value, so its range does not prove a condition on that. */
function testedConditions(source: Source): readonly Filter[] {
  const scan = scanOf(source);
  if (scan.kind === "keys") return conjunctsOf(scan.filter);
  const listed = "terms" in source ? source.terms.flatMap(({ conditions }) => conditions) : [];
  const lacked = lackedIn(scan);
  const isProven = (one: Filter): boolean =>
    one.kind === "within"
      ? scan.walked.some(({ intervals }) => intervals === one.intervals) &&
        one.intervals.every((interval) => cutInterval(interval) === interval)
      : lacked !== null && rulesOut(one, lacked);
  return scan.isExact ? [] : conjunctsOf(scan.filter).filter((one, at) => !isProven(one) && !listed.includes(at));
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
  if (source.kind !== "nullsLast") return null;
  const field = fieldText(sortedFieldsOf(source)[source.at]!.field);
  return `values without ${field}, from ${scansForNulls(source) ? "a scan of the keys" : "the same index"}`;
}

function valuesText(source: Source, hasTests: boolean): string {
  const { kind, sorted } = scanOf(source);
  if (sorted !== null && kind !== "merge") return kind === "keys" ? "all" : "all in the ranges";
  return hasTests || kind === "keys" ? "until the page is full" : "those of the page";
}
