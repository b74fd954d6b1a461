/**
 * Judges the hits, counts and aggregates of random queries. A query is no snapshot: it may miss a document that changes
 * meanwhile, or meet each of its versions. Each function describes the fault, or returns null.
 */
import type { PartResult } from "../../modules/query/totals/totals.ts";
import { type Doc, valuesOf } from "../checks/document-history.ts";
import {
  type AskedAggregate,
  compareValues,
  isMatch,
  orderedFields,
  type RandomQuery,
  sortValue,
} from "./random-documents.ts";

/** The versions that each key may have had during a query. */
export type Possible = ReadonlyMap<string, ReadonlySet<Doc | null>>;

export interface Hit {
  readonly key: string;
  readonly value: string;
}

interface Found {
  readonly key: string;
  readonly doc: Doc;
}

/** The matches that a query must meet, and the further ones that it may meet. */
interface Matches {
  readonly certain: readonly Doc[];
  readonly doubtful: readonly Doc[];
}

export function wrongCount(query: RandomQuery, possible: Possible, count: number): string | null {
  const { certain, doubtful } = matchesOf(query, possible);
  const most = certain.length + doubtful.length;
  return count >= certain.length && count <= most ? null : `counts ${count}, and not ${certain.length} to ${most}`;
}

export function wrongHits(query: RandomQuery, possible: Possible, hits: readonly Hit[]): string | null {
  const found: Found[] = [];
  const isSearch = Object.values(query.where).some((wanted) => "search" in Object(wanted));
  const isFound = (doc: Doc | null): boolean => found.some((one) => one.doc === doc);
  for (const { key, value } of hits) {
    const doc = [...(possible.get(key) ?? [])].find((one) => JSON.stringify(one) === value);
    if (!doc || !isMatch(query, key, doc))
      return `finds ${key} as ${value.slice(0, 100)}, which is outdated or no match`;
    // A search by lists may read a new version at the place of the old one, and then at its own.
    if (isFound(doc) && !(isSearch && possible.get(key)!.size > 1)) return `finds ${key} twice`;
    found.push({ key, doc });
  }
  for (const [key, [doc = null, other]] of possible)
    if (other === undefined && isMatch(query, key, doc) && !isFound(doc)) return `misses ${key}`;
  const at = found.findIndex((one, place) => place > 0 && compareFound(query, found[place - 1]!, one) > 0);
  return at < 0 ? null : `is out of order: ${found[at - 1]!.key} comes before ${found[at]!.key}`;
}

export function wrongAggregate(
  query: RandomQuery,
  possible: Possible,
  asked: AskedAggregate,
  { values: groups, results }: PartResult,
): string | null {
  const matches = matchesOf(query, possible);
  const { by } = asked;
  if (by === null) return wrongResult(asked, matches, JSON.parse(results[0]!));
  const values: readonly unknown[] = groups!.map((value) => JSON.parse(value));
  const missed = matches.certain.flatMap((doc) => valuesOf(doc, by)).find((value) => !values.includes(value));
  if (missed !== undefined) return `misses the group ${missed}`;
  for (const [at, value] of values.entries()) {
    const isMember = (doc: Doc): boolean => valuesOf(doc, by).includes(value);
    const members = { certain: matches.certain.filter(isMember), doubtful: matches.doubtful.filter(isMember) };
    if (members.certain.length + members.doubtful.length === 0) return `invents the group ${value}`;
    const fault = wrongResult(asked, members, JSON.parse(results[at]!));
    if (fault !== null) return `${fault} in the group ${value}`;
  }
  return null;
}

function matchesOf(query: RandomQuery, possible: Possible): Matches {
  const certain: Doc[] = [];
  const doubtful: Doc[] = [];
  for (const [key, docs] of possible)
    for (const doc of docs) if (isMatch(query, key, doc)) (docs.size === 1 ? certain : doubtful).push(doc!);
  return { certain, doubtful };
}

/** A missing value comes last in both directions. Only a list has an order of its ties. */
function compareFound(query: RandomQuery, one: Found, other: Found): number {
  const fields = orderedFields(query);
  for (const ordered of fields) {
    const first = sortValue(query, ordered, one.doc);
    const second = sortValue(query, ordered, other.doc);
    if (first === second) continue;
    if (first === undefined || second === undefined) return first === undefined ? 1 : -1;
    return ordered.sign * compareValues(first, second);
  }
  return typeof query.orderBy === "object" ? fields[0]!.sign * compareValues(one.key, other.key) : 0;
}

/** The fields have whole hundredths, so one division gives the correctly rounded result. */
function wrongResult(
  { function: name, field }: AskedAggregate,
  matches: Matches,
  result: number | null,
): string | null {
  const hundredthsOf = (docs: readonly Doc[]): number[] =>
    docs.flatMap((doc) =>
      valuesOf(doc, field).flatMap((one) => (typeof one === "number" ? Math.round(100 * one) : [])),
    );
  const certain = hundredthsOf(matches.certain);
  const doubtful = hundredthsOf(matches.doubtful);
  if (result === null) return name !== "sum" && certain.length === 0 ? null : "gives null";
  const [least, most] = RANGES[name](certain, doubtful);
  return result >= least && result <= most ? null : `gives ${result}, and not ${least} to ${most}`;
}

type RangeOf = (certain: readonly number[], doubtful: readonly number[]) => readonly [least: number, most: number];

const RANGES: Readonly<Record<AskedAggregate["function"], RangeOf>> = {
  sum: (certain, doubtful) => [
    sumOf([...certain, ...doubtful.filter((one) => one < 0)]) / 100,
    sumOf([...certain, ...doubtful.filter((one) => one > 0)]) / 100,
  ],
  min: (certain, doubtful) => [Math.min(...certain, ...doubtful) / 100, Math.min(...certain) / 100],
  max: (certain, doubtful) => [Math.max(...certain) / 100, Math.max(...certain, ...doubtful) / 100],
  average(certain, doubtful) {
    const means = certain.length === 0 ? [] : [sumOf(certain) / (100 * certain.length)];
    const bounds = [...means, ...doubtful.map((one) => one / 100)];
    return [Math.min(...bounds), Math.max(...bounds)];
  },
};

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0);
}
