/**
 * The search for the nearest vectors, for all ports. Each shard gives its k best hits, and the best of these are the
 * result. Main thread only.
 *
 * A shard first asks its graph for candidates. If too few of them pass the filter, two ways take turns, with about the
 * same effort each: the graph gives more and more candidates, and a walk compares the query with every document that an
 * index lists for the filter. The first to finish gives the answer, so no estimate of the filter is needed. The walk
 * alone answers for a shard whose graph lacks vectors.
 */
import type { BucketRef } from "../../../cluster/api/request.ts";
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { countOf, optionsOf, quoted } from "../../../core/given-options.ts";
import { isRawNumber } from "../../../core/text/exact-json.ts";
import { shardsOf } from "../../../core/token-table.ts";
import type { Waiting } from "../../../core/waiting.ts";
import {
  commonPrefixes,
  covers,
  type IndexDefinition,
  type IndexField,
  parsePrefixes,
  pathText,
} from "../../../indexing/definition.ts";
import { type IndexPart, partsOf, VECTOR, WIDE } from "../../../indexing/entry-format.ts";
import { type IndexAnswer, isUnready, type NearestQuery } from "../../../indexing/index-reads.ts";
import { compareHits, type NearestRequest, type NearHit, type WalkStep } from "../../../indexing/nearest-step.ts";
import { rangeOfPrefix } from "../../../indexing/rows.ts";
import type { ScanEntry } from "../../../record/result.ts";
import { NodeIndexes } from "../node.ts";
import { indexAdvice } from "../plan/index-advice.ts";
import { LIMIT_MAX, PAGE_BYTES_MAX, usableIndexes } from "../language/query.ts";
import { planQuery } from "../plan/planner.ts";
import { scanOf } from "../plan/sources.ts";
import { EXCLUDED, type Excluding } from "../language/sent-options.ts";
import { readingTask } from "./queries.ts";
import { checkPaths } from "./samples.ts";
import { performing, type Requester, readShards, unreadyError, withDefinitions } from "./shard-reads.ts";

const OPTIONS = ["field", "vector", "k", "where", "prefix", "index", "keysOnly", "efSearch"];
const DEFAULT_K = 10;
const EF_SEARCH_MAX = 4096;
const RADIUS_CANDIDATES_FIRST = 16;
const CANDIDATES_MAX = 16_384;
/** Testing so many candidates takes about as long as one step of a walk. */
const CANDIDATES_PER_WALK_STEP = 256;

export interface Nearest {
  /** The nearest first. They own their bytes. */
  readonly hits: readonly (ScanEntry & { readonly distance: number })[];
  readonly index: string;
}

interface Search {
  readonly index: IndexDefinition;
  readonly field: IndexField;
  readonly terms: NearestRequest;
  readonly efSearch: number;
  /** The possible walks, the best first. The last one reads the vectors themselves. */
  readonly walks: readonly Pick<WalkStep, "number" | "ranges">[];
}

type Asking<Value> = Generator<(visitsMax: number) => NearestQuery, Value, unknown>;

/** With a radius, only the hits up to that distance are returned. */
export function nearest(requester: Requester, options: unknown, radius?: number): Waiting<Nearest> {
  return performing(requester, readingTask(requester, "find|nearest"), function* (bucket) {
    const plan = (): Search => planSearch(bucket.indexes, options, requester, radius);
    return yield* withDefinitions(requester, bucket, plan, (search) => runSearch(requester, bucket, search));
  });
}

/** Returns an error if some shard cannot use the index. */
function* runSearch(requester: Requester, bucket: BucketRef, search: Search): Waiting<Nearest | EnvelopeError> {
  const found: NearHit[] = [];
  const { radius = Number.POSITIVE_INFINITY } = search.terms;
  let open = shardsOf(bucket).map((shard) => {
    const steps = searchShard(search);
    return { shard, steps, query: steps.next().value as (visitsMax: number) => NearestQuery };
  });
  while (open.length > 0) {
    const answers = yield* readShards(requester, bucket, open);
    const asked = open;
    open = [];
    for (const [at, { shard, steps }] of asked.entries()) {
      const next = steps.next(answers[at]);
      if (next.done !== true) open.push({ shard, steps, query: next.value });
      else if (next.value instanceof EnvelopeError) return next.value;
      else for (const hit of next.value) if (hit[0] <= radius) found.push(hit);
    }
  }
  if (found.length < search.terms.k) yield* checkPaths(requester, search.index, [search.field]);
  const indexes = requester.actor.coordinator.partOf(NodeIndexes);
  const hits = bestOf(found, search.terms.k).map(([distance, key, value, expiryMs]) => {
    if (value !== null) return { key: bytesOfString(key), value, expiryMs: indexes.ownExpiry(expiryMs), distance };
    throw new EnvelopeError("TOO_LARGE", `the hits have more than ${PAGE_BYTES_MAX} bytes; lower k, or use keysOnly`);
  });
  return { hits, index: search.index.name };
}

function* searchShard({ index, terms, efSearch, walks }: Search): Asking<readonly NearHit[] | EnvelopeError> {
  const hasPrefixes = !index.prefixes.every((prefix) => covers(terms.prefixes, prefix));
  // A radius usually holds far fewer vectors than k.
  const wantedCount = terms.radius === undefined ? terms.k : Math.min(terms.k, RADIUS_CANDIDATES_FIRST);
  const firstCount = terms.filter === null && !hasPrefixes ? wantedCount : Math.min(4 * wantedCount, CANDIDATES_MAX);
  const walk = walkShard(index, terms, walks);
  let walked = walk.next();
  for (let candidateCount = firstCount; ; candidateCount *= 4) {
    const step = { candidateCount, efSearch, testsPrefixes: hasPrefixes && candidateCount > firstCount };
    const answer = yield* ask(() => ({ kind: "graph", terms, step }));
    if (isUnready(answer)) return unreadyError(index, answer);
    if (answer.hits !== null) return answer.hits;
    const isLast = !answer.isUsable || 4 * candidateCount > CANDIDATES_MAX;
    for (let effort = 0; isLast || effort < candidateCount; effort += CANDIDATES_PER_WALK_STEP) {
      if (walked.done !== true) walked = walk.next(yield walked.value);
      if (walked.done === true) return walked.value;
    }
  }
}

function* walkShard(
  index: IndexDefinition,
  terms: NearestRequest,
  walks: Search["walks"],
): Asking<NearHit[] | EnvelopeError> {
  let hits: NearHit[] = [];
  let from: string | null = null;
  for (let at = 0; ; ) {
    const step: Omit<WalkStep, "visitsMax"> = { ...walks[at]!, from, distanceMax: hits[terms.k - 1]?.[0] ?? null };
    const answer = yield* ask((visitsMax) => ({ kind: "walk", terms, step: { ...step, visitsMax } }));
    if (isUnready(answer)) {
      if (++at === walks.length) return unreadyError(index, answer);
      from = null;
      continue;
    }
    // A document that has changed between two steps may have been met twice.
    hits = bestOf([...new Map([...hits, ...answer.hits].map((hit) => [hit[1], hit])).values()], terms.k);
    from = answer.reached;
    if (from === null) return hits;
  }
}

function* ask<const Query extends NearestQuery>(query: (visitsMax: number) => Query): Asking<IndexAnswer<Query>> {
  return (yield query) as IndexAnswer<Query>;
}

/** Drops the values that a page has no room for. */
function bestOf(hits: NearHit[], k: number): NearHit[] {
  let byteCount = 0;
  const best = hits.sort(compareHits).slice(0, k);
  return best.map((hit, at) => {
    byteCount += hit[1].length + (hit[2]?.length ?? 0);
    return at > 0 && byteCount > PAGE_BYTES_MAX ? [hit[0], hit[1], null, hit[3]] : hit;
  });
}

/** Throws INVALID_ARGUMENT, TOO_LARGE and NO_INDEX. */
function planSearch(
  indexes: readonly IndexDefinition[],
  given: unknown,
  requester: Requester,
  radius?: number,
): Search {
  const options = optionsOf(given, "a search for the nearest", OPTIONS);
  const { where, keysOnly, prefix, index: name } = options;
  const asked = commonPrefixes(parsePrefixes(prefix), requester.actor.principal.readablePrefixes(requester.bucket));
  const { index, head, fields } = vectorPart(usableIndexes(indexes, name), options, asked);
  const { dimensions, efSearch } = fields[0]!.vector!;
  const vector = Buffer.from(parseVector(options["vector"], dimensions).buffer).toString("base64");
  const { query, plans } = planQuery(
    indexes,
    { where, keysOnly, index: name, scan: true },
    { readable: commonPrefixes(asked, index.prefixes), hashFields: requester.hashFields },
  );
  const { filter } = scanOf(plans[0]!.source);
  const { prefixes } = query.scope;
  const hashFields = query.scope.hashFields ?? undefined;
  const k = countOf(options, "k", [1, LIMIT_MAX], DEFAULT_K);
  const { number } = index;
  const hasFilter = filter.kind !== "all" || filter.of.length > 0;
  const indexed = plans.slice(0, -1).map(({ source, index }) => {
    const { ranges, head } = scanOf(source);
    return { number: index!.number, ranges: [...ranges, rangeOfPrefix(head + WIDE)] };
  });
  return {
    index,
    field: fields[0]!,
    terms: {
      number,
      head,
      vector,
      k,
      radius,
      filter: hasFilter ? filter : null,
      prefixes,
      excluded: (given as Excluding)[EXCLUDED],
      keysOnly: query.wanted.kind === "page" && query.wanted.keysOnly,
      hashFields,
    },
    efSearch: countOf(options, "efSearch", [1, EF_SEARCH_MAX], efSearch),
    walks: [...indexed, { number, ranges: prefixes.map((one) => rangeOfPrefix(head + VECTOR + one)) }],
  };
}

/** Of several indexes with the field, the first that covers all asked keys is taken. */
function vectorPart(
  indexes: readonly IndexDefinition[],
  { field: name, vector }: Readonly<Record<string, unknown>>,
  asked: readonly string[],
): IndexPart {
  if (typeof name !== "string") throw invalidArgument("field is the name of a vector field of an index");
  const parts = indexes.flatMap(partsOf).filter(({ fields: [field] }) => {
    return field?.type === "vector" && (field.name === name || [name, `$.${name}`].includes(pathText(field.path)));
  });
  const covering = parts.find(({ index }) => asked.every((prefix) => covers(index.prefixes, prefix)));
  if (covering !== undefined || parts.length === 1) return covering ?? parts[0]!;
  const type = `{ type: "vector", dimensions: ${Array.isArray(vector) || vector instanceof Float32Array ? vector.length : "…"} }`;
  const taken = indexes.map((index) => index.name);
  throw parts.length === 0
    ? new EnvelopeError(
        "NO_INDEX",
        `no index has a vector field ${quoted(name)}. ${indexAdvice([[name.replace(/^\$\./, "").slice(0, 1024), type]], taken)}`,
      )
    : invalidArgument(`several indexes have the vector field ${quoted(name)}; give the option index or prefix`);
}

function parseVector(given: unknown, dimensions: number): Float32Array {
  const isList = Array.isArray(given) || given instanceof Float32Array || given instanceof Float64Array;
  if (!isList) throw invalidArgument("the vector is a list of numbers");
  if (given.length !== dimensions)
    throw invalidArgument(`the vector has ${given.length} numbers, and the index has ${dimensions} dimensions`);
  const floats = new Float32Array(dimensions);
  for (let i = 0; i < dimensions; i++) {
    const value: unknown = given[i];
    floats[i] = typeof value === "number" ? value : isRawNumber(value) ? Number(value.rawJSON) : Number.NaN;
    if (!Number.isFinite(floats[i])) throw invalidArgument(`element ${i} of the vector is no finite 32-bit number`);
  }
  return floats;
}
