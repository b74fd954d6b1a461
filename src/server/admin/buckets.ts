/**
 * The administration of buckets. RESP, the binary protocol, REST and gRPC all call these functions. Main thread only.
 */
import { isQuorum } from "../../core/bucket-kinds.ts";
import { Feature } from "../../cluster/api/features.ts";
import type { BucketRef } from "../../cluster/api/request.ts";
import {
  BUCKET_SETTINGS,
  contradictionIn,
  type GivenSettings,
  isLimit,
  parseSettings,
  settingsWhere,
  whyFixed,
} from "../../core/bucket-settings.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import type { KeyUseReport } from "../../core/reports/key-use-report.ts";
import type { Retirement } from "../../record/system/retirement-format.ts";
import { bucketDetails } from "../access/act-details.ts";
import { type BucketOperationName, bucketRights } from "../access/operation-rights.ts";
import { type Actor, bucketQuery, type Done, failureOf, isOperator, perform, type Task, waiterFor } from "./actor.ts";
import { isBucketName, INVALID_BUCKET } from "../access/bucket-name.ts";
import { countBucket } from "../scan/key-walk.ts";

/** A report of the hottest keys is charged to the user's share of the node. */
const REPORT_COST_MICROS = 1000;

export interface CountedBucket {
  readonly bucket: BucketRef;
  readonly keys: number;
  readonly bytes: number;
}

/**
 * A user who may create a bucket may set its first limits. They apply when `done` is called. Only an operator may raise
 * the limits that an earlier bucket of the name has left.
 */
export function createBucket(actor: Actor, name: string, given: GivenSettings, done: Done): void {
  createInPlaceOf(undefined, actor, name, given, done);
}

/** As `createBucket`. With an id, a restore drops that bucket in the same step (`Buckets.create`). */
export function createInPlaceOf(
  replacedId: number | undefined,
  actor: Actor,
  name: string,
  given: GivenSettings,
  done: Done,
): void {
  const { buckets } = actor.coordinator;
  onBucket(actor, name, act("bucket|create", "createBucket", name, given), done, (done) => {
    const settings = parseSettings(given);
    if (typeof settings === "string") return done(invalidArgument(settings));
    const contradiction = contradictionIn(settings);
    if (contradiction !== null) return done(invalidArgument(contradiction));
    const created: Done = (error) => {
      const limits = settingsWhere(settings, (row, wanted) => {
        const present = Number(buckets.ref(name).settings[row.field]);
        return (
          isLimit(row) && (isOperator(actor.principal) || present === 0 || (wanted !== 0 && Number(wanted) < present))
        );
      });
      if (error !== null || Object.keys(limits).length === 0) return done(error);
      const isOwn = !isOperator(actor.principal) && actor.coordinator.status.features.isAgreed(Feature.ownLimits);
      const operatorLimits = settingsWhere(buckets.ref(name).settings, ({ field }) => field in limits);
      buckets.alter(name, isOwn ? { ...limits, operatorLimits } : limits, waiterFor(done), 0);
    };
    const others = settingsWhere(settings, (row) => !isLimit(row));
    buckets.create(name, others, waiterFor(created), 0, replacedId);
  });
}

/** Changes all given settings or none. Limits need another right than the other settings, and have their own record. */
export function alterBucket(actor: Actor, name: string, given: GivenSettings, done: Done): void {
  const rows = BUCKET_SETTINGS.filter((row) => given[row.name] !== undefined);
  const alter = act("bucket|alter", "configureBucket", name, given);
  const quota = { ...alter, command: "bucket|quota", permits: isOperator };
  const work = (done: Done): void => {
    const changes = parseSettings(given);
    const fixed = rows.find(({ isChangeable }) => !isChangeable);
    if (typeof changes === "string") done(invalidArgument(changes));
    else if (fixed !== undefined) done(invalidArgument(whyFixed(fixed)));
    else actor.coordinator.buckets.alter(name, changes, waiterFor(done), 0);
  };
  if (!rows.some(isLimit)) onBucket(actor, name, alter, done, work);
  else if (rows.every(isLimit)) onBucket(actor, name, quota, done, work);
  else if (!alter.permits(actor.principal)) done(actor.refuse(alter));
  else perform(actor, quota, done, (done) => onBucket(actor, name, alter, done, work));
}

/** With `ifId` the outcome is CONFLICT unless the bucket has this id. */
export function dropBucket(actor: Actor, name: string, done: Done, terms: Omit<Retirement, "keepsQuota"> = {}): void {
  onBucket(actor, name, act("bucket|drop", "dropBucket", name), done, (done) =>
    actor.coordinator.buckets.drop(name, waiterFor(done), 0, { keepsQuota: !isOperator(actor.principal), ...terms }),
  );
}

/** With `ifId` the outcome is CONFLICT unless the bucket has this id. */
export function emptyBucket(actor: Actor, name: string, done: Done, ifId?: number): void {
  onBucket(actor, name, { ...need("flushdb", "emptyBucket", name), isAct: true }, done, (done) =>
    actor.coordinator.buckets.renew(name, waiterFor(done), 0, { ifId }),
  );
}

/** The buckets in which the actor has a right, sorted by name. */
export function listBuckets(actor: Actor, done: Done<readonly BucketRef[]>): void {
  const { buckets } = actor.coordinator;
  const refreshed: Done = (error) => done(error ?? buckets.list().filter(({ name }) => actor.principal.sees(name)));
  buckets.refresh(waiterFor(refreshed), 0);
}

/** Needs any right in the bucket. */
export function describeBucket(actor: Actor, name: string, done: Done<BucketRef>): void {
  const task = bucketQuery("bucket|info", name);
  onBucket(actor, name, task, done, (done) => lookUp(actor, name, done));
}

/** Walks over all keys of the bucket. */
export function measureBucket(actor: Actor, name: string, done: Done<CountedBucket>): void {
  onBucket(actor, name, need("bucket|info", "countKeys", name), done, (done) =>
    lookUp(actor, name, (bucket) => {
      if (bucket instanceof EnvelopeError) return done(bucket);
      countBucket(actor.coordinator, bucket, actor.pace, (error, { keys }, bytes) =>
        done(failureOf(error) ?? (bucket.id === 0 ? noSuchBucket(name) : { bucket, keys, bytes })),
      );
    }),
  );
}

/** The hottest keys of a bucket, and the number of its distinct keys in use. */
export function hotKeys(actor: Actor, name: string, done: Done<KeyUseReport>): void {
  const { coordinator, pace } = actor;
  onBucket(actor, name, need("bucket|hotkeys", "scan", name), done, (done) => {
    pace?.shares.charge(pace.tenant, REPORT_COST_MICROS);
    const found: Done = (error) =>
      error === null ? void coordinator.status.keyUse.report(name).then(done) : done(error);
    coordinator.buckets.lookUp(name, waiterFor(found), 0);
  });
}

export function noSuchBucket(name: string): EnvelopeError {
  return new EnvelopeError("NO_BUCKET", `no such bucket '${name}'`);
}

/** The shard of a bucket that lies in a single one. A quorum bucket lies in none. */
export function shownShard({ shard, settings }: BucketRef): { readonly shard?: number } {
  return shard === null || isQuorum(settings) ? {} : { shard };
}

function lookUp({ coordinator: { buckets } }: Actor, name: string, done: Done<BucketRef>): void {
  const found: Done = (error) => done(error ?? (buckets.ref(name).id === 0 ? noSuchBucket(name) : buckets.ref(name)));
  buckets.lookUp(name, waiterFor(found, "NO_BUCKET"), 0);
}

export function need(command: string, operation: BucketOperationName, name: string): Task {
  return { command, permits: (principal) => principal.may(bucketRights(operation), name, null), isAct: false };
}

export function act(command: string, operation: BucketOperationName, name: string, given: GivenSettings = {}): Task {
  return { ...need(command, operation, name), target: name, bucket: name, isAct: true, details: bucketDetails(given) };
}

/** Checks the name after the right and the record, so that the audit log has malformed acts too. */
export function onBucket<Value>(
  actor: Actor,
  name: string,
  task: Task,
  done: Done<Value>,
  work: (done: Done<Value>) => void,
): void {
  perform(actor, task, done, (done) => (isBucketName(name) ? work(done) : done(INVALID_BUCKET)));
}
