/**
 * The documents without the first field of an order come last. If the ranges of a plan do not list them, a second plan
 * does: its *tail*. For a later field of an index, the tail walks the entries with MISSING. For the first field there
 * are none, so it walks the keys. A page runs the two plans one after the other, as its *stages*. Any thread.
 */
import type { Field } from "../../../indexing/definition.ts";
import { HEAD_BYTES } from "../../../indexing/entry-format.ts";
import type { OrderField, Plan } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { MISSING } from "../../../indexing/value-format.ts";
import { comesBefore, placed } from "../language/filter.ts";
import { conjunctsOf, lacking, rulesOut } from "../language/where.ts";

/** Takes from a plan all walks besides that of its ranges. */
export const SINGLE_WALK = {
  strays: undefined,
  laterStrays: undefined,
  merge: undefined,
  tail: undefined,
  terms: undefined,
};

/** A plan whose positions may differ from those of the query in their first bytes. */
export interface Stage {
  readonly plan: Plan;
  /** Translates a position of the query; null if it belongs to the other stage. */
  own(position: string | null): string | null;
  /** Translates a position of the plan; null if they are the same. */
  readonly shown: ((position: string) => string) | null;
  /** Set if the plan walks the keys for the documents without this field. */
  readonly lacking?: Field;
}

/** The stages that have hits after the position, in the direction of the plan. Each is made when it is needed. */
export function* stagesOf(plan: Plan, after: string | null): Generator<Stage, void> {
  if (plan.tail === undefined) return yield plainStage(plan);
  const start = tailStart(plan);
  const own: Stage["own"] = (position) => (position?.startsWith(start) ? null : position);
  const isInTail = after?.startsWith(start) === true;
  if (beginsWithPlan(plan, after)) yield { plan, own, shown: null };
  if (after === null || isInTail || isAllTail(plan) || comesBefore(after, start, plan.isReverse))
    yield tailOf(plan, start);
  if (plan.isBackward && !isAllTail(plan)) yield { plan, own, shown: null };
}

export function plainStage(plan: Plan): Stage {
  return { plan, own: (position) => position, shown: null };
}

/** Whether a page after the position begins with the plan itself. */
export function beginsWithPlan(plan: Plan, after: string | null): boolean {
  if (plan.tail === undefined) return true;
  return !plan.isBackward && after?.startsWith(tailStart(plan)) !== true && !isAllTail(plan);
}

function isAllTail({ filter, sorted, walked, tail }: Plan): boolean {
  return rulesOut(filter, (sorted ?? walked)[tail!.at]!.field);
}

/** The order of a plan and its tail together. */
export function wholeOrder({ sorted, walked, tail }: Plan): readonly OrderField[] {
  const order = sorted ?? walked;
  if (tail === undefined) return order;
  const { at, absent } = tail;
  return order.with(at, { ...order[at]!, absent, isLastIfAbsent: at === 0 && sorted === null });
}

/** The entries that the tail of a plan walks; null if it walks the keys. */
export function tailEntries(plan: Plan): Range | null {
  return plan.tail!.at === 0 ? null : rangeOfPrefix(plan.head + leadingValues(plan) + MISSING);
}

/** The ranges of the keys that a query may find. The excluded keys are the last of those with its prefix. */
export function keyRanges({ prefixes, excluded }: Pick<Plan, "prefixes" | "excluded">): Range[] {
  return prefixes.map(rangeOfPrefix).flatMap((range) => {
    if (excluded === undefined || (range.high !== "" && range.high <= excluded)) return range;
    return range.low < excluded ? { low: range.low, high: excluded } : [];
  });
}

/** The positions of the tail begin with these bytes, and no others do. */
function tailStart(plan: Plan): string {
  const { at, absent } = plan.tail!;
  return leadingValues(plan) + placed((plan.sorted ?? plan.walked)[at]!, absent);
}

/** A plan with a tail has one range: the values of the leading fields, and then the tag of the sorted one. */
function leadingValues({ ranges }: Plan): string {
  return ranges[0]!.low.slice(HEAD_BYTES, -1);
}

function tailOf(main: Plan, start: string): Stage {
  const { at, dropsStrays } = main.tail!;
  const { field } = (main.sorted ?? main.walked)[at]!;
  const lacked: Field = dropsStrays ? { ...field, type: "any" } : field;
  const filter = { kind: "all", of: [lacking(lacked), ...conjunctsOf(main.filter)] } as const;
  const rest = { ...main, ...SINGLE_WALK, filter };
  const entries = tailEntries(main);
  if (entries !== null) {
    const walked = main.walked.with(at, { field, intervals: null, absent: MISSING });
    return shifted({ ...rest, ranges: [entries], walked }, entries.low.slice(HEAD_BYTES), start);
  }
  const keys = { ...rest, number: 0, head: "", ranges: keyRanges(main), walked: [], isExact: false, marks: undefined };
  const isByKey = main.sorted === null || main.sorted.length === 1;
  const stage = shifted({ ...keys, sorted: isByKey ? null : wholeOrder(main) }, isByKey ? "" : start, start);
  return { ...stage, lacking: lacked };
}

/** The positions of the plan begin with `ownStart`, and those of the query with `start` instead. */
export function shifted(plan: Plan, ownStart: string, start: string): Stage {
  return {
    plan,
    own: (position) => (position?.startsWith(start) ? ownStart + position.slice(start.length) : null),
    shown: (position) => start + position.slice(ownStart.length),
  };
}
