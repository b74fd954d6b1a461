/** Writes the plans of a query as short text, for `explain`. Any thread. */
import { quoted } from "../../../core/given-options.ts";
import type { Filter, OrderField, Plan } from "../../../indexing/query-types.ts";
import { cutInterval } from "../../../indexing/value-format.ts";
import { takesHighest } from "../language/filter.ts";
import { bytesText, conditionText, fieldText, filterText, listText } from "./filter-text.ts";
import type { IndexPlan, Query } from "./planner.ts";
import { wholeOrder } from "./nulls-last.ts";
import { conjunctsOf } from "../language/where.ts";

const LINE_LENGTH_MAX = 500;

/** The plan that a page begins with, those that race it, and the one that answers while its index is not ready. */
export function explanationOf({ plans, rival, lateRivalsOf }: Query): string {
  const best = plans[0]!;
  const spare = plans.find((one) => one !== best && one !== rival);
  return [
    planText("", best),
    ...(rival === undefined ? [] : [planText("racing with it: ", rival)]),
    ...lateRivalsOf(best.plan).map((one) => planText("racing with it after its first step: ", one)),
    ...(spare === undefined ? [] : [planText("until that index is ready: ", spare)]),
  ].join("\n");
}

function planText(role: string, { plan, index }: IndexPlan): string {
  const tested = testedConditions(plan);
  const lines = {
    ranges: rangesText(plan),
    keys: plan.prefixes.includes("") ? null : `prefix ${listText(plan.prefixes, bytesText, " or ") || "unreadable"}`,
    order: orderText(plan),
    last: tailText(plan),
    "tested on values":
      tested.length === 0 ? "nothing" : filterText(tested.length === 1 ? tested[0]! : { kind: "all", of: tested }),
    "values read": valuesText(plan, tested.length > 0),
  };
  const shown = Object.entries(lines).flatMap(([name, line]) => (line === null ? [] : `  ${name}: ${cut(line)}`));
  return [role + (index === null ? "scan of the keys" : `index ${quoted(index.name)}`), ...shown].join("\n");
}

function cut(line: string): string {
  return (line.length > LINE_LENGTH_MAX ? `${line.slice(0, LINE_LENGTH_MAX)}…` : line).toWellFormed();
}

function rangesText({ head, walked, terms }: Plan): string | null {
  if (head === "") return null;
  const bounded = walked.flatMap(({ field, intervals }) => (intervals ? conditionText(field, intervals) : []));
  const lists = terms === undefined || terms.length === 1 ? "" : ", intersected with the entries of the other terms";
  return (bounded.join(", ") || "all entries") + lists;
}

/** An entry holds only the start of a long value, so its range does not prove a condition on that. */
function testedConditions({ filter, walked, isExact, isRanked, terms }: Plan): readonly Filter[] {
  const listed = isRanked ? terms!.flatMap(({ conditions }) => conditions) : [];
  const isProven = (one: Filter): boolean =>
    one.kind === "within" &&
    walked.some(({ intervals }) => intervals === one.intervals) &&
    one.intervals.every((interval) => cutInterval(interval) === interval);
  return isExact ? [] : conjunctsOf(filter).filter((one, at) => !isProven(one) && !listed.includes(at));
}

function orderText(plan: Plan): string {
  if (plan.isRanked) return "relevance";
  const isVarying = ({ intervals }: OrderField): boolean => !(intervals?.length === 1 && intervals[0]!.isPoint);
  const direction = (isOpposed = false): string => (takesHighest(plan) === isOpposed ? "" : " descending");
  const fields = wholeOrder(plan).filter(isVarying);
  const names = [...fields.map((one) => fieldText(one.field) + direction(one.isOpposed)), `key${direction()}`];
  const way = plan.sorted === null ? "as stored" : plan.merge ? "merged from the ranges" : "by sorting all matches";
  return `${names.join(", ")} (${way})`;
}

function tailText({ tail, sorted, walked }: Plan): string | null {
  if (tail === undefined) return null;
  const field = fieldText((sorted ?? walked)[tail.at]!.field);
  return `values without ${field}, from ${tail.at === 0 ? "a scan of the keys" : "the same index"}`;
}

function valuesText({ isRanked, sorted, merge, head }: Plan, hasTests: boolean): string {
  if (sorted !== null && !merge && !isRanked) return head === "" ? "all" : "all in the ranges";
  return hasTests || head === "" ? "until the page is full" : "those of the page";
}
