/** Reads samples of the documents of an index, to explain why its queries miss them. Main thread only. */
import { type BucketRef, inOneLayout } from "../../../cluster/api/request.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { commonPrefixes, covers, type IndexDefinition, type IndexField } from "../../../indexing/definition.ts";
import type { TypeSample } from "../../../indexing/query-types.ts";
import { pathProblem, REACHED } from "../plan/path-sample.ts";
import { type Requester, readShards } from "./shard-reads.ts";

/** A path that has worked in so many documents is not sampled again, so that ordinary misses stay cheap. */
const PROVING_DOCUMENTS = 4;
const provenFields = new WeakSet<IndexField>();

/** Called after a query on these fields has found too little. Throws INVALID_ARGUMENT if a path is the cause. */
export function* checkPaths(requester: Requester, index: IndexDefinition, asked: readonly IndexField[]): Waiting {
  const fields = asked.filter((field) => (field.vector ?? field.wildcards) !== undefined && !provenFields.has(field));
  if (fields.length === 0) return;
  const bucket = requester.actor.coordinator.buckets.ref(requester.bucket);
  const prefixes = commonPrefixes(index.prefixes, requester.actor.principal.readablePrefixes(bucket.name));
  const samples = yield* readSamples(requester, bucket, { ...index, fields, prefixes }, true);
  for (const [at, field] of fields.entries()) {
    const outcomes = samples.flatMap((sample) => [...sample[at]!]);
    const problem = pathProblem(field, outcomes);
    if (problem !== null) throw invalidArgument(problem);
    if (outcomes.filter((outcome) => outcome === REACHED).length >= PROVING_DOCUMENTS) provenFields.add(field);
  }
}

/** One sample of each shard. The bytes in a hash have no type or shape, so an index on hashes has none. */
export function* readSamples(
  requester: Requester,
  bucket: BucketRef,
  definition: IndexDefinition,
  ofPaths = false,
): Waiting<readonly TypeSample[]> {
  if (definition.on !== "json" || !mayReadAll(requester, definition)) return [];
  const query = (visitsMax: number) => ({ kind: "types", definition, visitsMax, ofPaths }) as const;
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
