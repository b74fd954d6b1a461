/**
 * Runs a query so that all its steps read one moment. An attempt that loses its moment is dropped as a whole.
 *
 *   one shard   The first step reads the present, and tells its moment (shard/store/query-moments.ts). A second attempt
 *               has the shard hold a moment before any step.
 *   several     Each shard tells its moment, and its first step then fails if the bucket has changed since. If none
 *               fails, all these states existed together between the two rounds. The only node saves the first round:
 *               it takes the ends of the logs. The steps may lack some of those writes, but none is acknowledged yet.
 *   otherwise   The steps read a snapshot (cluster/moments/query-snapshots.ts). A shard with a full disk cannot pin it,
 *               but takes no writes either. Its steps read a moment that it has told before the snapshot was taken.
 *
 * Main thread only.
 */
import { Feature } from "../../../cluster/api/features.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { QuerySnapshot } from "../../../cluster/moments/query-snapshots.ts";
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { stampMs } from "../../../core/stamp.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { type IndexAnswers, isUnready, type Progress, type StepQuery } from "../../../indexing/index-reads.ts";
import type { ShardMoment, ShardStep } from "../../../indexing/query-types.ts";
import { NodeIndexes } from "../node.ts";
import type { PlannedQuery } from "../plan/planner.ts";
import { keepTurn, type Requester, readShards } from "./shard-reads.ts";

const ATTEMPTS_MAX = 8;
const NO_MOMENT = new EnvelopeError(
  "UNAVAILABLE",
  "the bucket kept changing during the query, and no snapshot could be kept; it is safe to retry",
);
const NOT_UPGRADED = invalidArgument("a snapshot has no queries until every member has been upgraded from 0.11.0");
const NOT_READY = new EnvelopeError("NO_INDEX", "no index for this query was ready when the snapshot was taken");

/** How the steps of one attempt read the shards. */
export interface Reading {
  /** Runs before each round. */
  prepare?(steps: readonly ShardStep[]): Waiting;
  at(step: StepQuery["step"], shard: number): StepQuery;
  /** Gets each answer, also if another step of its round fails. */
  took?(shard: number, answer: IndexAnswers["step"]): void;
  end?(): void;
}

const AS_GIVEN: Reading = { at: (step) => ({ kind: "step", step }) };

/** `run` continues from the rounds that it gets. Those of `begun` are used only if they `fit` its plans. */
export function* atOneMoment<Value>(
  requester: Requester,
  bucket: BucketRef,
  begun: (Progress & { readonly fits: boolean }) | undefined,
  run: (reading: Reading, rounds: Progress["rounds"]) => Waiting<Value>,
): Waiting<Value> {
  const { coordinator } = requester.actor;
  if (requester.within !== undefined || requester.spansMoments || !coordinator.features.isAgreed(Feature.querySteps))
    return yield* run(AS_GIVEN, begun?.fits ? begun.rounds : []);
  const indexes = coordinator.partOf(NodeIndexes);
  if (begun?.fits === false) new ShardsReading(requester, bucket, false, begun.moments).end();
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { id } = bucket;
    const continued = attempt === 0 && begun?.fits && begun.moments !== undefined ? begun : undefined;
    const reading =
      continued === undefined
        ? yield* readingFor(requester, bucket, attempt)
        : new ShardsReading(requester, bucket, false, continued.moments);
    const outcome = yield* catching(wrapped(run(reading, continued?.rounds ?? [])));
    reading.end?.();
    if (outcome instanceof EnvelopeError && outcome.code !== "HISTORY_GONE") throw outcome;
    // A step follows an emptied bucket to its new id, which has no keys in an earlier snapshot.
    if (!(outcome instanceof EnvelopeError) && bucket.id === id) return outcome.value;
    indexes.restartCount += 1;
  }
  throw NO_MOMENT;
}

/** Runs a query on the bucket that had the name in a user's snapshot, with the indexes that were ready then. */
export function* inSnapshot<Value>(
  { actor: { coordinator }, bucket: name, snapshot }: Requester,
  plan: (bucket: BucketRef) => PlannedQuery,
  run: (bucket: BucketRef, planned: PlannedQuery, reading: Reading) => Waiting<Value | EnvelopeError>,
): Waiting<Value> {
  const { stamp, owner } = snapshot!;
  if (!coordinator.features.isAgreed(Feature.querySteps)) throw NOT_UPGRADED;
  const bucket = { ...coordinator.buckets.ref(name), ...(yield* coordinator.moments.bucketAt(name, stamp)) };
  const planned = plan(bucket);
  for (const prefix of planned.query.scope.prefixes)
    yield* coordinator.moments.checkRead({ owner, stamp, name, id: bucket.id, key: bytesOfString(prefix) });
  const past = { moment: stamp, outlivesFence: true } as const;
  const outcome = yield* run(bucket, planned, { at: (step) => ({ kind: "step", step: { ...step, past } }) });
  if (outcome instanceof EnvelopeError) throw NOT_READY;
  return outcome;
}

/** Tells an error that `work` returns from one that it throws. */
function* wrapped<Value>(work: Waiting<Value>): Waiting<{ readonly value: Value }> {
  return { value: yield* work };
}

function* readingFor(requester: Requester, bucket: BucketRef, attempt: number): Waiting<Reading> {
  const { coordinator } = requester.actor;
  const indexes = coordinator.partOf(NodeIndexes);
  const isSpread = shardsOf(bucket).length > 1;
  const isMet = isSpread ? attempt > 0 || indexes.isLocked(bucket) : attempt > 1;
  // Few shards lack a pin, so the first snapshot does without this round.
  const told = isSpread && attempt > 1 ? yield* momentsOf(requester, bucket) : [];
  const snapshot = isMet ? yield* indexes.snapshots.join(coordinator.moments) : null;
  if (snapshot === null) return new ShardsReading(requester, bucket, !isSpread && attempt > 0);
  return readingOf(snapshot, new Map(shardsOf(bucket).map((shard, at) => [shard, told[at]])));
}

function readingOf(snapshot: QuerySnapshot, told: ReadonlyMap<number, ShardMoment | undefined>): Reading {
  function at(step: StepQuery["step"], shard: number): StepQuery {
    const stamp = snapshot.use();
    const query = { kind: "step", step: { ...step, past: { moment: stamp } } } as const;
    const before = told.get(shard);
    return before === undefined ? query : { ...query, moment: { ...before, nowMs: stampMs(stamp) } };
  }
  return { at, end: () => snapshot.leave() };
}

/** In the order of the shards. The only shard of a bucket holds its moment. */
function momentsOf(requester: Requester, bucket: BucketRef): Waiting<readonly ShardMoment[]> {
  const shards = shardsOf(bucket);
  const query = () => ({ kind: "moment", holds: shards.length === 1 }) as const;
  const asked = shards.map((shard) => ({ shard, query }));
  return readShards(requester, bucket, asked);
}

/** Reads the moments that the shards tell. */
class ShardsReading implements Reading {
  readonly #requester: Requester;
  readonly #bucket: BucketRef;
  readonly #holdsFirst: boolean;
  readonly #moments = new Map<number, ShardMoment>();
  /** Each of the steps that a round has for one shard may get a hold. */
  readonly #held: [number, ShardMoment][] = [];

  constructor(requester: Requester, bucket: BucketRef, holdsFirst: boolean, moments: Progress["moments"] = []) {
    this.#requester = requester;
    this.#bucket = bucket;
    this.#holdsFirst = holdsFirst;
    this.#noteAll(moments);
  }

  *prepare(steps: readonly ShardStep[]): Waiting {
    const shards = shardsOf(this.#bucket);
    if (this.#moments.size > 0) return;
    // Two steps in one shard could read two states.
    const isOneEach = steps.length === shards.length && steps.every(({ shard }, at) => shard === shards[at]);
    if (isOneEach && shards.length === 1 && !this.#holdsFirst) return;
    const { coordinator } = this.#requester.actor;
    const takesEnds = isOneEach && shards.length > 1 && coordinator.moments.isLocal;
    const ends = takesEnds ? coordinator.partOf(NodeIndexes).logEnds(this.#bucket) : null;
    if (ends !== null) return this.#noteAll(ends);
    const moments = yield* momentsOf(this.#requester, this.#bucket);
    // A wait between the two rounds would give writes more time to meet the query.
    keepTurn(this.#requester);
    // Keys that one transaction has given the same expiry must expire together.
    const nowMs = Math.max(...moments.map((moment) => moment.nowMs));
    this.#noteAll(moments.map((moment) => ({ ...moment, nowMs })));
  }

  at(step: StepQuery["step"], shard: number): StepQuery {
    return { kind: "step", step, moment: this.#moments.get(shard) ?? "present" };
  }

  took(shard: number, answer: IndexAnswers["step"]): void {
    if (!isUnready(answer)) this.#note(shard, answer.moment!);
  }

  end(): void {
    const indexes = this.#requester.actor.coordinator.partOf(NodeIndexes);
    for (const [shard, moment] of this.#held) indexes.release(this.#bucket, shard, moment);
  }

  /** They are in the order of the shards. After a move, the bucket may have fewer. */
  #noteAll(moments: readonly ShardMoment[]): void {
    for (const [at, shard] of shardsOf(this.#bucket).slice(0, moments.length).entries())
      this.#note(shard, moments[at]!);
  }

  #note(shard: number, moment: ShardMoment): void {
    const known = this.#moments.get(shard);
    if (moment.hold !== 0 && moment.hold !== known?.hold) this.#held.push([shard, moment]);
    if (moment.hold !== 0 || !known?.hold) this.#moments.set(shard, moment);
  }
}
