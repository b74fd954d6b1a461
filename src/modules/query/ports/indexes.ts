/** The administration of indexes, for all ports. Main thread only. */

import { Feature, type Features } from "../../../cluster/api/features.ts";
import { type BucketRef, inOneLayout } from "../../../cluster/api/request.ts";
import { changeInPlace, lostPast } from "../../../cluster/growth/move-rules.ts";
import { kindRefusal } from "../../../core/bucket-kinds.ts";
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { isRecord, quoted } from "../../../core/given-options.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { type AuditCounts, type AuditStep, noCounts } from "../../../indexing/audit.ts";
import {
  commonPrefixes,
  type IndexDefinition,
  isSearchable,
  mayListMissing,
  parseDefinition,
  type ShownDefinition,
  showDefinition,
} from "../../../indexing/definition.ts";
import { isUnready } from "../../../indexing/index-reads.ts";
import { Right } from "../../../record/system/access-format.ts";
import { act, isOperator, query, type Task } from "../../../server/admin/actor.ts";
import type { AdminOperation } from "../../../server/command-api/command-rights.ts";
import { type IndexChange, NodeIndexes } from "../node.ts";
import { indexNamed } from "../language/query.ts";
import { typeWarning } from "../plan/type-sample.ts";
import { mayReadAll, readSamples } from "./samples.ts";
import { lookUp, performing, type Requester, readShards, unreadyError } from "./shard-reads.ts";

export interface IndexStatus {
  readonly name: string;
  readonly definition: ShownDefinition;
  /** `ready` once every shard has finished. */
  readonly state: "building" | "ready" | "failed";
  /** The keys that the build has read so far; 0 for a user who may not read them all. */
  readonly keysRead: number;
  readonly shardsReady: number;
  readonly shardCount: number;
  /** Why the build has failed. A ready index has an error while its vectors do not fit into memory. */
  readonly error: string | null;
  /** Present if most values have another type in a field, and the user may read them all. */
  readonly warning?: string;
}

export interface IndexCheck extends Readonly<AuditCounts> {
  /** The first key with a fault. */
  readonly faultyKey: Uint8Array | null;
}

const FULL = "the vectors do not fit into vectorBytes, so searches read all stored vectors; raise the setting";
const HIDDEN_REASON = "the stored values break the rule of the unique index";

/**
 * Answers when every shard has the definition; the build continues. An equal definition changes nothing, unless its
 * build has failed: then it begins again. With `mustBeNew`, any index of this name is a CONFLICT.
 */
export function* createIndex(
  requester: Requester,
  name: string,
  given: unknown,
  mustBeNew = false,
): Waiting<IndexStatus> {
  const { features, growth } = requester.actor.coordinator;
  const task = indexAct(requester, "index|create", name);
  // The writes that follow the request must not keep the bucket from moving, so this read precedes the audit record.
  const mayMove = isRecord(given) && given["unique"] === true && task.permits(requester.actor.principal);
  const wasEmpty = mayMove && (yield* catching(growth.isSpreadAndEmpty(requester.bucket))) === true;
  return yield* performing(requester, task, function* (bucket) {
    const definition = parseDefinition(name, given);
    const failed = (yield* statuses(requester, bucket)).find(
      (one) => one.status.name === name && one.status.state === "failed",
    );
    const add: IndexChange = ({ indexes, settings }, number) => {
      const refusal = definition.on === "hash" ? kindRefusal(settings, "collections", "an index on hashes") : null;
      if (refusal !== null) throw invalidArgument(`${refusal}; index JSON (ON JSON)`);
      const same = indexes.find((index) => index.name === name);
      if (same === undefined || same.number === failed?.number)
        return [...indexes.filter((index) => index !== same), { ...withNewestEntries(definition, features), number }];
      if (!mustBeNew && meaningOf(same) === meaningOf(definition)) return indexes;
      throw new EnvelopeError(
        "CONFLICT",
        `the index ${quoted(name)} exists already${mustBeNew ? "" : " with another definition; create the new one under another name"}`,
      );
    };
    const prepare = definition.isUnique ? () => ensureOneShard(requester, bucket, wasEmpty) : undefined;
    yield* requester.actor.coordinator.partOf(NodeIndexes).change(bucket, add, prepare);
    const all = yield* statuses(requester, bucket);
    const index = indexNamed(bucket.indexes, name);
    return yield* withWarning(requester, bucket, index, all[bucket.indexes.indexOf(index)]!.status);
  });
}

/** Adds the flags of the entries that all members can write. */
function withNewestEntries(definition: IndexDefinition, features: Features): IndexDefinition {
  if (definition.on === "hash") return definition;
  return {
    ...definition,
    listsStrays: true,
    marksStale: true,
    ...(definition.fields.some(isSearchable) && { isRanked: true }),
    ...(mayListMissing(definition) && features.isAgreed(Feature.missingEntries) && { listsMissing: true }),
  };
}

/** The parts of a definition that decide which documents a query finds. */
function meaningOf(index: IndexDefinition): string {
  const fields = index.fields.map((field) => ({ ...field, wildcards: undefined }));
  const flags = { listsStrays: undefined, marksStale: undefined, isRanked: undefined, listsMissing: undefined };
  return JSON.stringify({ ...index, ...flags, fields, number: 0 });
}

function* ensureOneShard(requester: Requester, bucket: BucketRef, wasEmpty: boolean): Waiting {
  const { buckets, growth, status } = requester.actor.coordinator;
  const { name, shard, width, settings } = bucket;
  const need = "a unique index needs a bucket in one shard";
  const create = 'create the bucket with the placement "single"';
  if (settings.placement === "single") return;
  // The bucket only began in one shard, and must now stay there. After a conflict the caller prepares it again.
  const pin = shard !== null && status.hasShardsFromCores ? changeInPlace(bucket, { kind: "shard", shard }) : null;
  if (pin !== null) yield* catching(buckets.alter(name, pin), "CONFLICT");
  const reason = shard === null ? yield* growth.gatherNew(name, wasEmpty) : null;
  if (reason === null) return;
  const problem = `'${name}' is a plain bucket that stays spread over ${width} shards (${reason})`;
  throw invalidArgument(`${need}, and ${problem}; ${create}, or ${moveAdvice(requester, bucket)}`);
}

/** Names the call of the caller's port. RESP has no command that creates a unique index. */
function moveAdvice({ actor, isOverHttp }: Requester, bucket: BucketRef): string {
  const who = isOperator(actor.principal) ? "move it" : "have a user with the right cluster move it";
  const forgetsPast = lostPast(bucket) !== null;
  const body = JSON.stringify({ to: "shard", shard: 0, ...(forgetsPast && { forgetPast: true }) });
  return isOverHttp === true
    ? `${who} with POST /v1/buckets/${encodeURIComponent(bucket.name)}/move ${body}, or MoveBucket in gRPC`
    : `${who} with buckets.move(${JSON.stringify(bucket.name)}, { shard: 0 }${forgetsPast ? ", { forgetPast: true }" : ""})`;
}

/** The entries are removed in the background. Fails with NO_INDEX. */
export function dropIndex(requester: Requester, name: string): Waiting {
  return performing(requester, indexAct(requester, "index|drop", name), function* (bucket) {
    yield* requester.actor.coordinator
      .partOf(NodeIndexes)
      .change(bucket, ({ indexes }) => indexes.toSpliced(indexes.indexOf(indexNamed(indexes, name)), 1));
  });
}

/** Leaves out indexes on keys that do not concern the user. Warnings cost a sample of the values for each index. */
export function listIndexes(requester: Requester, { hasWarnings = true } = {}): Waiting<readonly IndexStatus[]> {
  const task = query("index|list", requester.bucket);
  return performing(requester, task, function* (bucket) {
    const all = yield* statuses(requester, bucket);
    const { principal } = requester.actor;
    const readable = principal.readablePrefixes(bucket.name);
    const isAdmin = principal.may(Right.admin, bucket.name, null);
    const isShown = ({ prefixes }: IndexDefinition): boolean =>
      isAdmin || prefixes[0] === "" || commonPrefixes(prefixes, readable).length > 0;
    const shown: IndexStatus[] = [];
    for (const [at, index] of bucket.indexes.entries()) {
      const { status } = all[at]!;
      if (isShown(index)) shown.push(hasWarnings ? yield* withWarning(requester, bucket, index, status) : status);
    }
    return shown;
  });
}

/**
 * Reads all values that the index covers, and needs the right to. `count` fills only `keys`, `documents` and
 * `notIndexed`. `verify` also compares the entries with the values, at the leader of each shard.
 */
export function checkIndex(requester: Requester, name: string, depth: "count" | "verify"): Waiting<IndexCheck> {
  const { actor } = requester;
  const task = query(`index|${depth}`, requester.bucket);
  return performing(requester, task, function* (bucket) {
    yield* lookUp(requester, bucket);
    const index = indexNamed(bucket.indexes, name);
    if (!mayReadAll(requester, index)) throw actor.refuse(task);
    return yield* inOneLayout(bucket, function* () {
      const check = { ...noCounts(), faultyKey: null };
      for (const pass of depth === "count" ? [depth] : (["values", "entries"] as const))
        yield* audit(requester, bucket, { index, pass }, check);
      return check;
    });
  });
}

function* audit(
  requester: Requester,
  bucket: BucketRef,
  { index, pass }: { readonly index: IndexDefinition; readonly pass: AuditStep["pass"] },
  sums: AuditCounts & { faultyKey: Uint8Array | null },
): Waiting {
  let open = shardsOf(bucket).map((shard) => ({ shard, from: null as string | null }));
  while (open.length > 0) {
    const queries = open.map(({ shard, from }) => ({
      shard,
      query: (visitsMax: number) => ({ kind: "audit", number: index.number, step: { pass, from, visitsMax } }) as const,
    }));
    open = (yield* readShards(requester, bucket, queries)).flatMap((answer, at) => {
      if (isUnready(answer)) throw unreadyError(index, answer);
      for (const [name, count] of Object.entries(answer.counts)) sums[name as keyof AuditCounts] += count;
      if (answer.faultyKey !== null) sums.faultyKey ??= bytesOfString(answer.faultyKey);
      return answer.reached === null ? [] : { shard: queries[at]!.shard, from: answer.reached };
    });
  }
}

/** In the order of `bucket.indexes`, which is up to date afterwards. */
function* statuses(
  requester: Requester,
  bucket: BucketRef,
): Waiting<readonly { number: number; status: IndexStatus }[]> {
  // A request that creates an index may follow one that creates its bucket, without waiting for the answer.
  yield* lookUp(requester, bucket, true);
  const answers = yield* inOneLayout(bucket, function* () {
    const queries = shardsOf(bucket).map((shard) => ({ shard, query: () => ({ kind: "progress" }) as const }));
    return bucket.indexes.length === 0 ? [] : yield* readShards(requester, bucket, queries);
  });
  return bucket.indexes.map((index) => {
    const { name, number } = index;
    const mayKnowKeys = mayReadAll(requester, index);
    const shards = answers.flatMap((ofShard) => ofShard.find(({ definition }) => definition.number === number) ?? []);
    const shardsReady = shards.filter(({ state }) => state === "ready").length;
    const why = shards.find((one) => one.why !== null)?.why ?? null;
    const state = why !== null ? "failed" : shardsReady === answers.length ? "ready" : "building";
    const keysRead = mayKnowKeys ? shards.reduce((sum, { keyCount }) => sum + keyCount, 0) : 0;
    const room = shards.some(({ isFull }) => isFull) ? FULL : null;
    const error = why === null ? room : mayKnowKeys ? why : HIDDEN_REASON;
    const progress = { state, keysRead, shardsReady, shardCount: answers.length, error } as const;
    return { number, status: { name, definition: showDefinition(index), ...progress } };
  });
}

function* withWarning(
  requester: Requester,
  bucket: BucketRef,
  definition: IndexDefinition,
  status: IndexStatus,
): Waiting<IndexStatus> {
  const warning = typeWarning(definition, yield* readSamples(requester, bucket, definition));
  return warning === null ? status : { ...status, warning };
}

function indexAct({ bucket }: Requester, command: AdminOperation, name: string): Task {
  return { ...act(command, bucket), target: name };
}
