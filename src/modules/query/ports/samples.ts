/** Reads samples of documents, to explain why queries miss them, or which index they need. Main thread only. */
import { type BucketRef, inOneLayout } from "../../../cluster/api/request.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { commonPrefixes, covers, type IndexDefinition, type IndexField } from "../../../indexing/definition.ts";
import type { TypeSample } from "../../../indexing/query-types.ts";
import { NoPlan } from "../plan/no-plan.ts";
import { pathProblem, REACHED } from "../plan/path-sample.ts";
import { tagsAt } from "../plan/type-sample.ts";
import { type Requester, readShards } from "./shard-reads.ts";

/** A path that has worked in so many documents is not sampled again, so that ordinary misses stay cheap. */
const PROVING_DOCUMENTS = 4;
/** A refusal visits so many keys in all shards together, so that it stays quick. Each shard gets some. */
const ADVICE_VISITS_MAX = 512;
const SHARD_VISITS_MIN = 32;
const provenFields = new WeakSet<IndexField>();

/** Called after a query on these fields has found too little. Throws INVALID_ARGUMENT if a path is the cause. */
export function* checkPaths(requester: Requester, index: IndexDefinition, asked: readonly IndexField[]): Waiting {
  const fields = asked.filter((field) => (field.vector ?? field.wildcards) !== undefined && !provenFields.has(field));
  if (fields.length === 0) return;
  const bucket = requester.actor.coordinator.buckets.ref(requester.bucket);
  const prefixes = commonPrefixes(index.prefixes, requester.actor.principal.readablePrefixes(bucket.name));
  const samples = yield* readSamples(requester, bucket, { ...index, fields, prefixes }, { ofPaths: true });
  for (const [at, field] of fields.entries()) {
    const outcomes = tagsAt(samples, at);
    const problem = pathProblem(field, outcomes);
    if (problem !== null) throw invalidArgument(problem);
    if (outcomes.filter((outcome) => outcome === REACHED).length >= PROVING_DOCUMENTS) provenFields.add(field);
  }
}

/** Runs a query. If no index serves it, the advice gets the types of the values that the query may read. */
export function* withTypedAdvice<Value>(requester: Requester, bucket: BucketRef, work: Waiting<Value>): Waiting<Value> {
  try {
    return yield* work;
  } catch (cause) {
    if (!(cause instanceof NoPlan) || cause.sampled.fields.length === 0) throw cause;
    const samples = yield* catching(readSamples(requester, bucket, cause.sampled, { allVisitsMax: ADVICE_VISITS_MAX }));
    throw samples instanceof EnvelopeError ? cause : cause.withSamples(samples);
  }
}

/** One sample of each shard. The bytes in a hash have no type or shape, so an index on hashes has none. */
export function* readSamples(
  requester: Requester,
  bucket: BucketRef,
  definition: IndexDefinition,
  { ofPaths = false, allVisitsMax = Number.POSITIVE_INFINITY } = {},
): Waiting<readonly TypeSample[]> {
  if (definition.on !== "json" || !mayReadAll(requester, definition)) return [];
  const share = Math.max(SHARD_VISITS_MIN, allVisitsMax / shardsOf(bucket).length);
  const query = (bound: number) => ({ kind: "types", definition, visitsMax: Math.min(bound, share), ofPaths }) as const;
  const reading = inOneLayout(bucket, () => {
    const steps = shardsOf(bucket).map((shard) => ({ shard, query }));
    return readShards(requester, bucket, steps);
  });
  // A damaged value must not fail a call whose own work is done.
  const answers = yield* catching(reading, "CORRUPTION");
  return answers instanceof EnvelopeError ? [] : answers.map(({ sample }) => sample);
}

export function mayReadAll({ actor, bucket }: Requester, { prefixes }: IndexDefinition): boolean {
  const readable = actor.principal.readablePrefixes(bucket);
  return prefixes.every((prefix) => covers(readable, prefix));
}
