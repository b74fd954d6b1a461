/**
 * Decides after each job whether the next one may be merged with it. A merged transaction has only the last value of
 * each key, so it ends with the first job whose result a shard must see: one that is recorded, may reach a quota,
 * breaks the schema or takes a unique value. The earlier jobs can fail none of these checks, so the verdict on the
 * transaction is that on its last job. Main thread only.
 */
import { type BucketRef, hasUniqueIndex } from "../../../cluster/api/request.ts";
import { compiledSchema } from "../../../cluster/writes/schema-gate.ts";
import { growthMax } from "../../../cluster/writes/write-growth.ts";
import { hasSizeQuota } from "../../../core/bucket-settings.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { caught } from "../../../core/errors.ts";
import { covers } from "../../../indexing/definition.ts";
import { documentOf } from "../../../indexing/json-document.ts";
import type { PendingVersion } from "../../../keys/transaction-context.ts";
import { CommandType } from "../../../record/command-format.ts";
import { isJoined, type Job, type Step } from "../../../server/command-api/scripting.ts";
import { notifiesOfWrites } from "../../../server/messages/keyspace-notifications.ts";
import { ScriptRoutes } from "../node.ts";
import type { KeyView } from "./key-view.ts";
import type { ScriptHost } from "./scheduler.ts";

export class MergeLimits {
  readonly #host: ScriptHost;
  readonly #view: KeyView;
  readonly #judged = new Set<PendingVersion>();
  #commandBytes = 0;

  constructor(host: ScriptHost, view: KeyView) {
    this.#host = host;
    this.#view = view;
  }

  /** Call it once between two jobs. */
  endsTransaction(job: Job, next: Job): boolean {
    const { buckets } = this.#host.coordinator;
    const bucket = buckets.ref(job.bucket);
    if (this.#isRecorded(bucket) || isJudgedByShard(job, bucket) || isJudgedByShard(next, bucket)) return true;
    const isSeen = (other: BucketRef): boolean => this.#isRecorded(other) || isJudged(other);
    if (this.#view.workspace.hasWrittenIn((name) => name !== job.bucket && isSeen(buckets.ref(name)))) return true;
    return this.#mayReachQuota(bucket, job) || this.#mayRefuseValue(bucket);
  }

  #isRecorded({ settings }: BucketRef): boolean {
    const isStored = settings.historyMs > 0 || settings.changesMs > 0;
    return isStored || notifiesOfWrites(this.#host.settings.notifyKeyspaceEvents);
  }

  /** Like a leader, it counts every written key as new. */
  #mayReachQuota(bucket: BucketRef, job: Job): boolean {
    if (!hasSizeQuota(bucket.settings)) return false;
    for (const step of isJoined(job) ? job.steps : []) if (step.kind === "write") this.#commandBytes += growthMax(step);
    const { series, workspace, passed } = this.#view;
    const room = this.#host.coordinator.partOf(ScriptRoutes).mergeableGrowth(bucket);
    const keyCount = (series?.writtenKeys.size ?? 0) + workspace.writtenCount + passed.keys.length;
    const byteCount = (series?.byteCount ?? 0) + workspace.writtenBytes + this.#commandBytes;
    return keyCount >= room.keyCount || byteCount >= room.byteCount;
  }

  #mayRefuseValue(bucket: BucketRef): boolean {
    const schema = bucket.schema?.text ?? null;
    if (schema === null && !hasUniqueIndex(bucket)) return false;
    const { workspace } = this.#view;
    for (const version of workspace.changesIn(bucket.name).values()) {
      if (version.value === null || this.#judged.has(version)) continue;
      this.#judged.add(version);
      const value = version.value.peek();
      if (schema !== null && caught(() => compiledSchema(schema).check(value)) !== null) return true;
      if (takesUnique(bucket, version.key, value, workspace.loadedValue(bucket.name, version.key))) return true;
    }
    return false;
  }
}

/** Whether only the shard can tell that it refuses this command. A transaction of its own then stops no other job. */
function isJudgedByShard(job: Job, bucket: BucketRef): boolean {
  const isRecord = (step: Step): boolean => step.kind === "write" && step.type === CommandType.addRecord;
  return isJoined(job) && !job.isReadOnly && (hasUniqueIndex(bucket) || job.steps.some(isRecord));
}

function isJudged(bucket: BucketRef): boolean {
  return hasSizeQuota(bucket.settings) || (bucket.schema?.text ?? null) !== null || hasUniqueIndex(bucket);
}

/** Whether a value has unique fields that the earlier one lacked. To give up a unique value cannot make a duplicate. */
function takesUnique({ indexes }: BucketRef, key: Uint8Array, value: Uint8Array, earlier: Uint8Array | null): boolean {
  const fields = indexes.flatMap((one) => (one.isUnique && covers(one.prefixes, byteString(key)) ? one.fields : []));
  const valuesIn = (bytes: Uint8Array | null): (readonly string[] | null)[] => {
    const document = bytes === null || fields.length === 0 ? null : documentOf(bytes);
    return document === null ? [] : fields.map((field) => document.fewValuesOf(field, 1));
  };
  const values = valuesIn(value);
  if (values.every((one) => one?.length === 0)) return false;
  return values.includes(null) || JSON.stringify(values) !== JSON.stringify(valuesIn(earlier));
}
