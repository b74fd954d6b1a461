/** Random documents, indexes and queries, and the model's own reading of a query. It shares no code with indexing/. */
import type { Random } from "../../core/random.ts";
import { type Doc, valuesOf } from "../checks/document-history.ts";

export const PREFIXES = ["a/", "b/"];
const COLORS = ["blue", "green", "red"];
/** The types `words` and `searchable` have other entries for these, but the same hits, so either may answer a query. */
const WORDS = ["ab", "Abc", "b-ab", "BA"];
const SIZE_COUNT = 8;
const TAG_COUNT = 6;
/** So many entries fill a good part of a memtable, and more than 256 make a document wide. */
const MANY_TAGS = [100, 250, 250, 300];
const PADDING_BYTES_MAX = 2000;
/** Writers often race for an address. A badge is rarely taken, so some builds of its unique index succeed. */
const [EMAIL_COUNT, BADGE_COUNT] = [60, 50];

export const FIELD_SETS: readonly Readonly<Record<string, unknown>>[] = [
  { color: "string" },
  { size: "number" },
  { tags: "string[]" },
  { color: "string", size: "number" },
  { tags: "string[]", size: "number" },
  { size: "number", color: "string", tags: "string[]" },
  { color: "string", point: { type: "vector", dimensions: 2, metric: "l2" } },
  { size: "number", point: { type: "vector", dimensions: 2, metric: "l2", algorithm: "flat" } },
  { title: "words" },
  { color: "string", title: "words" },
  { title: "searchable" },
  { color: "string", title: "searchable" },
];

export interface RandomQuery {
  readonly where: Doc;
  readonly prefix: string;
  readonly orderBy: "size" | undefined;
  readonly reverse: boolean;
}

/** `id` makes the document unique. */
export function randomDoc(random: Random, id: number): Doc {
  const tag = (): string => `t${random.below(TAG_COUNT)}`;
  const many = (): readonly string[] => Array.from({ length: random.pick(MANY_TAGS) }, (_, n) => `t${n}`);
  const email = (): string => `e${random.below(EMAIL_COUNT)}`;
  return {
    id,
    color: random.chance(0.9) ? random.pick(COLORS) : random.pick([7, null, undefined]),
    size: random.chance(0.9) ? random.below(SIZE_COUNT) : undefined,
    tags: random.chance(0.12) ? many() : Array.from({ length: random.below(4) }, tag),
    email: random.chance(0.7) ? email() : random.pick([undefined, undefined, [email(), email()]]),
    badge: random.chance(0.5) ? random.below(BADGE_COUNT) : undefined,
    point: random.chance(0.9) ? randomPoint(random) : random.pick([undefined, [1], [1, null]]),
    title: Array.from({ length: random.below(4) }, () => random.pick(WORDS)).join(" "),
    padding: " ".repeat(random.chance(0.4) ? random.below(PADDING_BYTES_MAX) : 0),
  };
}

/** Whole numbers make all distances exact. */
export function randomPoint(random: Random): readonly [number, number] {
  return [random.between(-99, 99), random.between(-99, 99)];
}

/** Null if the document has no valid point. */
export function distanceOf(doc: Doc | null, [x, y]: readonly [number, number]): number | null {
  const [ownX, ownY] = valuesOf(doc, "point");
  return typeof ownX === "number" && typeof ownY === "number" ? (ownX - x) ** 2 + (ownY - y) ** 2 : null;
}

export function randomQuery(random: Random): RandomQuery {
  const low = random.below(SIZE_COUNT);
  const conditions = {
    color: random.pick([random.pick(COLORS), { in: [random.pick(COLORS), random.pick(COLORS)] }]),
    size: random.pick([low, { gte: low }, { gte: low - 3, lt: low + 2 }]),
    tags: random.pick([`t${random.below(TAG_COUNT)}`, { gte: "t1", lt: "t4" }]),
    email: { gte: `e${low}` },
    title: { search: random.pick(["a", "B", "abc", "b ab"]) },
  };
  const fields = random.chance(0.1) ? ["email"] : Object.keys(random.pick(FIELD_SETS));
  return {
    where: Object.fromEntries(Object.entries(conditions).filter(([field]) => fields.includes(field))),
    prefix: random.pick(["", ...PREFIXES]),
    orderBy: random.chance(0.4) ? "size" : undefined,
    reverse: random.chance(0.3),
  };
}

/** A query that the entries of an index on the field can count. Null for a field without such conditions. */
export function randomCount(random: Random, field: string, prefix: string): RandomQuery | null {
  const low = random.below(SIZE_COUNT / 2);
  const conditions: Doc = {
    color: random.pick([random.pick(COLORS), { gte: "a" }]),
    size: { gte: low, lt: low + random.between(1, SIZE_COUNT) },
    tags: { gte: `t${low}` },
    email: { gte: `e${low}` },
  };
  return field in conditions
    ? { where: { [field]: conditions[field] }, prefix, orderBy: undefined, reverse: false }
    : null;
}

export function isMatch({ where, prefix, orderBy }: RandomQuery, key: string, doc: Doc | null): boolean {
  if (!key.startsWith(prefix) || (orderBy !== undefined && doc?.[orderBy] === undefined)) return false;
  return Object.entries(where).every(([field, wanted]) => valuesOf(doc, field).some((value) => meets(value, wanted)));
}

function meets(value: unknown, wanted: unknown): boolean {
  if (typeof wanted !== "object") return value === wanted;
  const {
    in: listed,
    gte,
    lt,
    search,
  } = wanted as { in?: readonly unknown[]; gte: number; lt?: number; search?: string };
  const hasTerm = (term: string): boolean =>
    ` ${value}`.replaceAll("-", " ").toLowerCase().includes(` ${term.toLowerCase()}`);
  if (search !== undefined) return search.split(" ").every(hasTerm);
  return listed?.includes(value) ?? ((value as number) >= gte && (lt === undefined || (value as number) < lt));
}
