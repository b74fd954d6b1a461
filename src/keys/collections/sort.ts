/**
 * SORT and SORT_RO. A pattern with a star names further keys, which may lie in any shard and are not known in advance.
 * The rows cannot read those, so modules/scripts/ports/pattern-sort.ts runs the same steps with look-ups between them.
 * Any thread.
 */
import type { Reply } from "../../record/collections/reply-format.ts";
import { Rule } from "../../record/command-format.ts";
import { VersionKind } from "../../record/version.ts";
import { cString, integerOf, SYNTAX, wordAt } from "./arguments.ts";
import { orderedEntries } from "./build-tree.ts";
import { type Args, type CollectionCommand, refusal, unlessRefused } from "./command.ts";
import type { Keyspace } from "./keyspace.ts";
import { inSetOrder, isIntset } from "./sets.ts";
import { doubleOf } from "./sorted-sets/scores.ts";
import { findSortedSet } from "./sorted-sets/sorted-set.ts";
import { membersOf } from "./sorted-sets/stale-entries.ts";

const OPTIONS = "[BY <pattern>] [LIMIT <offset> <count>] [GET <pattern> ...] [ASC|DESC] [ALPHA]";
const CATEGORIES = "movablekeys @set @sortedset @list @dangerous";
const KEY_SPECS =
  "RO access; RO access (For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from the content of the key we sort)";
const STORE_SPEC =
  "OW update (For the optional STORE keyword. It is marked 'unknown' because the keyword can appear anywhere in the argument array)";
/** The work of sorting one element, counted as bytes that are read. */
const ELEMENT_BYTES = 64;
const NO_PATTERNS = refusal("SORT reads the keys of a pattern only over RESP, and not between BEGIN and COMMIT");

// biome-ignore format: a table
export const SORT_COMMANDS: readonly CollectionCommand[] = [
  { number: 173, syntax: `sort <key> ${OPTIONS} [STORE <destination>]`, arity: -2,
    summary: "Sorts the elements of a list, set or sorted set", flags: `write denyoom ${CATEGORIES}`,
    docs: "generic 1.0.0 O(N+M*log(M))", keySpecs: `${KEY_SPECS}; ${STORE_SPEC}`, keys: keysIn,
    target: (args) => keysIn(args)[1] ?? 0, run: sort },
  { number: 174, syntax: `sort_ro <key> ${OPTIONS}`, arity: -2, summary: "SORT that stores nothing",
    flags: `readonly ${CATEGORIES}`, docs: "generic 7.0.0 O(N+M*log(M))", keySpecs: KEY_SPECS, keys: keysIn,
    run: sort },
];

export interface SortPlan {
  readonly key: string;
  /** The pattern of the weights; null if each element is its own. */
  by: string | null;
  /** False after a BY without a star. */
  isSorted: boolean;
  isAlpha: boolean;
  isDescending: boolean;
  offset: number;
  /** Negative: all. */
  count: number;
  readonly gets: string[];
  /** The position of the destination among the arguments; 0: none. */
  storeAt: number;
}

export function hasStar(pattern: string): boolean {
  return pattern.includes("*");
}

function planOf(args: Args): SortPlan {
  const order = { by: null, isSorted: true, isAlpha: false, isDescending: false };
  const plan: SortPlan = { key: args[1]!, ...order, offset: 0, count: -1, gets: [], storeAt: 0 };
  for (let at = 2; at < args.length; at++) {
    const [option, left] = [wordAt(args, at), args.length - at - 1];
    if (option === "asc" || option === "desc") plan.isDescending = option === "desc";
    else if (option === "alpha") plan.isAlpha = true;
    else if (option === "limit" && left >= 2)
      [plan.offset, plan.count] = [Math.max(0, integerOf(args[++at])), integerOf(args[++at])];
    else if (option === "store" && left >= 1 && args[0] === "sort") plan.storeAt = ++at;
    else if (option === "get" && left >= 1) plan.gets.push(args[++at]!);
    else if (option === "by" && left >= 1) {
      plan.by = args[++at]!;
      plan.isSorted &&= hasStar(plan.by);
    } else throw SYNTAX;
  }
  if (!plan.isSorted) plan.by = null;
  return plan;
}

/** Null if the arguments are invalid. */
export function sortPlanIn(args: Args): SortPlan | null {
  return unlessRefused(planOf, args);
}

export function hasPatterns(plan: SortPlan | null): boolean {
  return plan !== null && (plan.by !== null || plan.gets.some(hasStar));
}

function keysIn(args: Args): readonly number[] {
  const storeAt = sortPlanIn(args)?.storeAt ?? 0;
  return storeAt === 0 ? [1] : [1, storeAt];
}

function sort(keys: Keyspace, args: Args): Reply {
  const plan = planOf(args);
  // The elements are read first, because a shard runs this function to find the pages that a script needs.
  const elements = sortElements(keys, plan);
  if (hasPatterns(plan)) throw NO_PATTERNS;
  return sortReply(keys, args, plan, elements, new Map());
}

/** The elements of the result. With `by` they are all elements, which the caller passes to `inOrder`. */
export function sortElements(keys: Keyspace, plan: SortPlan): string[] {
  const { key, isSorted, isDescending, offset } = plan;
  const kind = keys.kindOf(key);
  const collection = keys.find(key, kind === VersionKind.set || kind === VersionKind.zset ? kind : VersionKind.list);
  if (collection === null) return [];
  const tree = membersOf(collection);
  if (!isSorted && kind !== VersionKind.set) {
    const [near, far] = [offset, Math.min(tree.count, endOf(plan))];
    const [from, to] = isDescending ? [tree.count - far, tree.count - near] : [near, far];
    if (kind === VersionKind.list) return collection.first.slice(from, to, isDescending).map((entry) => entry.key);
    return findSortedSet(keys, key)!
      .slice(from, to, isDescending)
      .map(({ member }) => member);
  }
  keys.spend(tree.count * ELEMENT_BYTES);
  const elements = tree.entries().map((entry) => entry.key);
  if (plan.by !== null) return kind === VersionKind.set ? inSetOrder(elements) : elements;
  if (!isSorted && plan.storeAt === 0 && isIntset(elements)) return inSetOrder(elements).slice(offset, endOf(plan));
  // A set has no order of its own.
  return inOrder(isSorted ? plan : { ...plan, isAlpha: true }, elements, elements);
}

function endOf({ offset, count }: SortPlan): number {
  return count < 0 ? Infinity : offset + count;
}

/** Sorts and limits the elements. An absent weight is 0, or sorts first with ALPHA. */
export function inOrder(plan: SortPlan, elements: Args, weights: readonly (string | null)[]): string[] {
  const scores = plan.isAlpha ? null : weights.map(scoreOf);
  const compare = (a: number, b: number): number => {
    if (scores !== null) return order(scores[a]!, scores[b]!) || order(elements[a]!, elements[b]!);
    const [first, second] = [weights[a] ?? null, weights[b] ?? null];
    return first === null || second === null ? Number(second === null) - Number(first === null) : order(first, second);
  };
  const places = elements.map((_, place) => place).sort(plan.isDescending ? (a, b) => compare(b, a) : compare);
  return places.slice(plan.offset, endOf(plan)).map((place) => elements[place]!);
}

function order<Value>(a: Value, b: Value): number {
  return a < b ? -1 : Number(a > b);
}

/** As `strtod` reads it: blanks may precede the number, a zero byte ends it, and empty text is 0. */
function scoreOf(weight: string | null): number {
  const text = cString(weight ?? "");
  return text === ""
    ? 0
    : doubleOf(text.replace(/^[ \t-\r]+/, ""), "One or more scores can't be converted into double");
}

/** Returns or stores the result. `found` has the values of each pattern with a star, one for each element. */
export function sortReply(
  keys: Keyspace,
  args: Args,
  { gets, storeAt }: SortPlan,
  elements: Args,
  found: ReadonlyMap<string, readonly (string | null)[]>,
): Reply {
  keys.spend(elements.length * gets.length * ELEMENT_BYTES);
  const columns = gets.map((pattern) => (pattern === "#" ? elements : found.get(pattern)));
  const values =
    gets.length === 0 ? elements : elements.flatMap((_, i) => columns.map((column) => column?.[i] ?? null));
  if (storeAt === 0) return values;
  keys.willWrite(values.reduce((sum, value) => sum + (value?.length ?? 0), 0));
  const list = keys.replace(args[storeAt]!, VersionKind.list).first;
  if (keys.follows(Rule.bulk))
    list.replaceAll(
      orderedEntries(
        list.order,
        values.map((value) => ({ key: value ?? "", value: "" })),
      ),
    );
  else for (const value of values) list.insertAt(list.count, value ?? "");
  if (values.length > 0) keys.notify(args[storeAt]!, "sortstore");
  return values.length;
}
