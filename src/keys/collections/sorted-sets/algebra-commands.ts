/** Unions, intersections and differences of sorted sets. A plain set counts as one whose scores are all 1. */
import type { Reply } from "../../../record/collections/reply-format.ts";
import { decodeScore, type Scored } from "../../../record/collections/sorted-set-format.ts";
import { VersionKind } from "../../../record/version.ts";
import { countedKeys, integerFrom, integerOf, SYNTAX, wordAt } from "../arguments.ts";
import { type Args, type CollectionCommand, refusal } from "../command.ts";
import type { Collection } from "../collection.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Members } from "../tree.ts";
import { ScoredList } from "./scored-list.ts";
import { doubleOf } from "./scores.ts";
import { scoredReply, storeScored } from "./sorted-set.ts";
import { membersOf } from "./stale-entries.ts";

// biome-ignore format: a table
export const SORTED_SET_ALGEBRA_COMMANDS: readonly CollectionCommand[] = [
  { number: 110, syntax: "zunion <numkeys> <key> ... [WEIGHTS <weight> ...] [AGGREGATE SUM|MIN|MAX] [WITHSCORES]",
    arity: -3, summary: "Returns the union of sorted sets", flags: "readonly movablekeys @sortedset",
    docs: "sorted-set 6.2.0 O(N)+O(M*log(M))", keys: countedKeys(1),
    run: (keys, args) => combine(keys, args, "union") },
  { number: 111, syntax: "zunionstore <target> <numkeys> <key> ... [WEIGHTS <weight> ...] [AGGREGATE SUM|MIN|MAX]",
    arity: -4, summary: "Stores the union of sorted sets", flags: "write denyoom movablekeys @sortedset",
    docs: "sorted-set 2.0.0 O(N)+O(M*log(M))", keySpecs: "OW update; RO access", keys: countedKeys(2, 1), target: 1,
    run: (keys, args) => combine(keys, args, "union", "store") },
  { number: 112, syntax: "zinter <numkeys> <key> ... [WEIGHTS <weight> ...] [AGGREGATE SUM|MIN|MAX] [WITHSCORES]",
    arity: -3, summary: "Returns the intersection of sorted sets", flags: "readonly movablekeys @sortedset",
    docs: "sorted-set 6.2.0 O(N*K)+O(M*log(M))", keys: countedKeys(1),
    run: (keys, args) => combine(keys, args, "inter") },
  { number: 113, syntax: "zinterstore <target> <numkeys> <key> ... [WEIGHTS <weight> ...] [AGGREGATE SUM|MIN|MAX]",
    arity: -4, summary: "Stores the intersection of sorted sets", flags: "write denyoom movablekeys @sortedset",
    docs: "sorted-set 2.0.0 O(N*K)+O(M*log(M))", keySpecs: "OW update; RO access", keys: countedKeys(2, 1), target: 1,
    run: (keys, args) => combine(keys, args, "inter", "store") },
  { number: 114, syntax: "zdiff <numkeys> <key> ... [WITHSCORES]", arity: -3,
    summary: "Returns the difference of sorted sets", flags: "readonly movablekeys @sortedset",
    docs: "sorted-set 6.2.0 O(N*K)+O(M*log(M))", keys: countedKeys(1),
    run: (keys, args) => combine(keys, args, "diff") },
  { number: 115, syntax: "zdiffstore <target> <numkeys> <key> ...", arity: -4,
    summary: "Stores the difference of sorted sets", flags: "write denyoom movablekeys @sortedset",
    docs: "sorted-set 6.2.0 O(N*K)+O(M*log(M))", keySpecs: "OW update; RO access", keys: countedKeys(2, 1), target: 1,
    run: (keys, args) => combine(keys, args, "diff", "store") },
  { number: 116, syntax: "zintercard <numkeys> <key> ... [LIMIT <limit>]", arity: -3,
    summary: "Counts the members of the intersection of sorted sets", flags: "readonly movablekeys @sortedset",
    docs: "sorted-set 7.0.0 O(N*K)", keys: countedKeys(1), run: (keys, args) => combine(keys, args, "inter", "count") },
];

/** The work of looking up one member, counted as so many bytes read. A key may be named many times. */
const LOOKUP_BYTES = 16;

interface Source {
  /** Both are null if the key is absent. */
  readonly collection: Collection | null;
  readonly tree: Members | null;
  weight: number;
}

type Aggregate = (total: number, score: number) => number;

/** MIN and MAX ignore the NaN of an infinite score with the weight 0, and keep the first of 0 and −0. */
const AGGREGATES = new Map<string, Aggregate>([
  ["sum", (total, score) => zeroForNaN(total + score)],
  ["min", (total, score) => (score - total < 0 ? score : total)],
  ["max", (total, score) => (score - total > 0 ? score : total)],
]);

function zeroForNaN(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

function scoreIn(value: string): number {
  return value === "" ? 1 : decodeScore(value);
}

function combine(keys: Keyspace, args: Args, operation: "union" | "inter" | "diff", to?: "store" | "count"): Reply {
  const first = to === "store" ? 3 : 2;
  const count = integerOf(args[first - 1]);
  if (count < 1) throw refusal(`at least 1 input key is needed for '${args[0]}' command`);
  if (first + count > args.length) throw SYNTAX;
  const sources = args.slice(first, first + count).map((key): Source => {
    const kind = keys.kindOf(key) === VersionKind.set ? VersionKind.set : VersionKind.zset;
    const collection = keys.find(key, kind);
    return { collection, tree: collection && membersOf(collection), weight: 1 };
  });
  const isWeighted = operation !== "diff" && to !== "count";
  let [aggregate, withScores, limit] = [AGGREGATES.get("sum"), false, 0];
  for (let i = first + count; i < args.length; i++) {
    const word = wordAt(args, i);
    if (word === "weights" && isWeighted && i + count < args.length)
      for (const source of sources) source.weight = doubleOf(args[++i]!, "weight value is not a float");
    else if (word === "aggregate" && isWeighted) aggregate = AGGREGATES.get(wordAt(args, ++i));
    else if (word === "withscores" && to === undefined) withScores = true;
    else if (word === "limit" && to === "count" && i + 1 < args.length)
      limit = integerFrom(0, args[++i], "LIMIT can't be negative");
    else throw SYNTAX;
    if (aggregate === undefined) throw SYNTAX;
  }
  // The smallest set drives an intersection. The order also decides how sums are rounded.
  if (operation !== "diff") sources.sort((a, b) => (a.tree?.count ?? 0) - (b.tree?.count ?? 0));
  const sizes = sources.map(({ tree }) => (tree === null ? 0 : tree.byteCount + LOOKUP_BYTES * tree.count));
  if (operation === "union") keys.spend(sizes.reduce((sum, size) => sum + size));
  else if (limit === 0) keys.willRead(sizes[0]!);
  if (operation === "union" && to === "store") keys.willWrite(2 * (sources.at(-1)!.tree?.byteCount ?? 0));
  const found =
    operation === "union" ? null : filtered(keys, sources, operation === "inter" ? aggregate! : null, limit);
  if (to === "count") return found!.length;
  const members = found === null ? union(sources, aggregate!) : new ScoredList().addScored(found);
  if (to === "store") return storeScored(keys, args[1]!, members, `z${operation}store`);
  return scoredReply(members.inScoreOrder(), withScores);
}

function union(sources: readonly Source[], aggregate: Aggregate): ScoredList {
  const all = new ScoredList();
  for (const { collection, weight } of sources) if (collection !== null) all.addCollection(collection, weight);
  return all.merge(aggregate);
}

/** The members of the first source that are in all others, or without `aggregate` in none. `limit` 0: all of them. */
function filtered(keys: Keyspace, sources: readonly Source[], aggregate: Aggregate | null, limit: number): Scored[] {
  const [{ tree, weight }, ...others] = sources as [Source, ...Source[]];
  const members: Scored[] = [];
  for (const part of tree?.parts() ?? []) {
    for (const { key, value } of part) {
      let score = zeroForNaN(weight * scoreIn(value));
      const isKept = others.every((other) => {
        keys.spend(LOOKUP_BYTES + key.length);
        const found = other.tree?.get(key) ?? null;
        if (found !== null && aggregate !== null) score = aggregate(score, other.weight * scoreIn(found));
        return (found === null) === (aggregate === null);
      });
      if (isKept && members.push({ member: key, score }) === limit) return members;
    }
  }
  return members;
}
