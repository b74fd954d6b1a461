/**
 * The operations on the jobs of one queue, for every port. The caller has checked the rights, and the bytes that it
 * passes do not change. Main thread only.
 */
import { type BucketRef, type Ordering, resultOf } from "../../../cluster/api/request.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { slabCopy } from "../../../core/bytes/slab-bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { runAll, type Waiting } from "../../../core/waiting.ts";
import { type Once, rangeOf } from "../../../record/command-format.ts";
import {
  entryKey,
  jobName,
  PLACE_BYTES,
  placeKey,
  Stage,
  timedPlace,
  timeOfPlace,
  valueKey,
} from "../../../record/job-format.ts";
import { orThrow, type Result } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import { JOBS_MAX, type JobCounts, type JobState, queueNameProblem, type WireJob } from "../../../wire/queue-format.ts";
import {
  type FoundJob,
  firstFitting,
  foundJob,
  inTransactions,
  jobsIn,
  type KeySpan,
  type Move,
  moveOperation,
} from "../node/job-steps.ts";
import type { LocalQueue } from "../node/local-queue.ts";
import { NodeQueues } from "../node.ts";

const NO_JOBS: JobCounts = { waiting: 0, delayed: 0, running: 0, failed: 0 };

export interface JobPage {
  readonly jobs: readonly WireJob[];
  /** Null on the last page. */
  readonly cursor: Uint8Array | null;
}

/** Throws NO_BUCKET, or INVALID_ARGUMENT for an invalid name or a bucket of other data. */
export function* openQueue(
  coordinator: Coordinator,
  ordering: Ordering,
  bucket: string,
  name: Uint8Array,
): Waiting<Jobs> {
  const problem = queueNameProblem(name);
  if (problem !== null) throw invalidArgument(problem);
  const queue = byteString(name);
  return new Jobs(coordinator, ordering, yield* coordinator.partOf(NodeQueues).bucketNamed(bucket), queue);
}

export class Jobs {
  readonly node: NodeQueues;
  readonly bucket: BucketRef;
  readonly queue: string;
  readonly #coordinator: Coordinator;
  readonly #ordering: Ordering;

  constructor(coordinator: Coordinator, ordering: Ordering, bucket: BucketRef, queue: string) {
    this.node = coordinator.partOf(NodeQueues);
    this.bucket = bucket;
    this.queue = queue;
    this.#coordinator = coordinator;
    this.#ordering = ordering;
  }

  get local(): LocalQueue {
    return this.node.queueOf(this.bucket, this.queue);
  }

  *counts(): Waiting<JobCounts> {
    const [{ waiting, delayed, running, failed } = NO_JOBS] = yield* this.node.count(this.bucket, this.queue);
    return { waiting, delayed, running, failed };
  }

  /** The time for which the first job has been due; 0 if none is. */
  *oldestDueMs(): Waiting<number> {
    const [first] = jobsIn(yield* this.local.scan(this.#spanOf("waiting"), 1));
    return first === undefined ? 0 : Math.max(0, this.node.nowMs - timeOfPlace(first.place));
  }

  *find(id: string): Waiting<WireJob | null> {
    for (let missed: string | null = null; ; ) {
      const place = yield* this.#placeOf(id);
      if (place === null || place === missed) return null;
      const key = entryKey(this.queue, place, id);
      const [entry = null, value = null] = yield* runAll([this.#read(key), this.#read(valueKey(this.queue, id))]);
      if (entry !== null && value !== null) return this.described(foundJob(key, byteString(entry)), value);
      missed = place;
    }
  }

  /** A page in the order of the jobs' times. A job that moves meanwhile may be missing, or come twice. */
  *list(state: JobState, cursor: Uint8Array | null, count: number): Waiting<JobPage> {
    const span = this.#spanOf(state);
    const after = cursor === null ? (span.after ?? null) : byteString(cursor);
    const page = yield* this.local.scan({ ...span, after }, clamped(count), { account: this.#ordering.account });
    const found = firstFitting(jobsIn(page), this.node.transactionBytesMax);
    const values = yield* runAll(found.map(({ id }) => this.#read(valueKey(this.queue, id))));
    const isLast = !page.isCut && found.length === page.rows.length;
    return {
      jobs: found.flatMap((job, at) => (values[at] ? [this.described(job, values[at])] : [])),
      cursor: isLast ? null : bytesOfString(found.at(-1)!.key),
    };
  }

  /**
   * Removes any job or a failed one, or makes a failed one due with all its attempts. False if there is no such job.
   * Throws CONFLICT if the job has moved meanwhile. It always writes, so that a repeated request gets the first outcome
   * of its session.
   */
  *change(id: string, change: "retry" | "remove" | "removeFailed", once?: Once): Waiting<boolean> {
    const { queue } = this;
    const place = yield* this.#placeOf(id);
    const job = change === "retry" ? yield* this.find(id) : null;
    const isConcerned = (place: string | null): boolean =>
      place !== null && (change === "remove" || place[0] === Stage.failed);
    const entry = {
      attempt: 0,
      attempts: job?.attempts ?? 0,
      valueBytes: job?.value?.length ?? 0,
      leaseEndMs: 0,
      note: "",
    };
    const to = change !== "retry" ? null : { place: timedPlace(Stage.waiting, this.node.nowMs), entry };
    const move = moveOperation({ queue, id, from: isConcerned(place) ? place! : "", to });
    const look = { kind: "read", key: bytesOfString(placeKey(queue, id)), metadataOnly: false } as const;
    const [moved, present] = yield* this.transact([move, look], once);
    if (moved?.kind !== "nil") return true;
    if (!isConcerned(present?.kind === "version" ? byteString(present.value) : null)) return false;
    throw new EnvelopeError("CONFLICT", "the job has changed its state meanwhile; nothing was done");
  }

  /**
   * Removes a page of the jobs, and returns the cursor of the next one. It goes by the ids, which a move does not
   * change, and from the highest down, so that producers cannot keep it from ending.
   */
  *clear(cursor: Uint8Array | null): Waiting<Uint8Array | null> {
    const { queue } = this;
    const span = { prefix: placeKey(queue, ""), before: cursor && byteString(cursor), isReverse: true };
    for (;;) {
      const { rows, isCut } = yield* this.local.scan(span, JOBS_MAX);
      const removal = ([key, place]: readonly [string, string]): Move => {
        return { queue, id: jobName(key).id, from: place.slice(0, PLACE_BYTES), to: null };
      };
      const results = yield* this.move(rows.map(removal));
      const missed = rows.filter((_, at) => results[at]!.kind === "nil");
      const places = yield* runAll(missed.map(([key]) => this.#placeOf(jobName(key).id)));
      const hasMoved = places.some((place, at) => place !== null && place !== missed[at]![1].slice(0, PLACE_BYTES));
      if (!hasMoved) return isCut ? bytesOfString(rows.at(-1)![0]) : null;
    }
  }

  /** Returns the result of each move, which is nil if the job was not there. */
  *move(moves: readonly Move[]): Waiting<readonly Result[]> {
    const transactions = inTransactions(moves, this.node.transactionBytesMax);
    return (yield* runAll(transactions.map((operations) => this.transact(operations)))).flat();
  }

  /** The results own their bytes. */
  *transact(operations: readonly TransactionOperation[], once?: Once): Waiting<readonly Result[]> {
    const { bucket } = this;
    const keys = this.#coordinator.keysOf(bucket);
    const options = { once, isVersioned: false };
    const result = orThrow(
      yield* resultOf(
        (waiter, tag) => keys.transact(this.#ordering, bucket, { conditions: [], operations }, waiter, tag, options),
        owned,
      ),
    );
    return result.kind === "results" ? result.results : [];
  }

  described({ id, place, entry }: FoundJob, value: Uint8Array | null): WireJob {
    const isRunning = place[0] === Stage.running;
    const timeMs = isRunning ? entry.leaseEndMs : timeOfPlace(place);
    const ofWaiting = timeMs <= this.node.nowMs ? "waiting" : "delayed";
    return {
      id: bytesOfString(id),
      state: isRunning ? "running" : place[0] === Stage.failed ? "failed" : ofWaiting,
      attempt: entry.attempt,
      attempts: entry.attempts,
      timeMs,
      place: bytesOfString(place),
      error: bytesOfString(entry.leaseEndMs === 0 ? entry.note : ""),
      value,
    };
  }

  #spanOf(state: JobState): KeySpan {
    const { queue } = this;
    if (state === "running" || state === "failed") return { prefix: entryKey(queue, Stage[state]) };
    const prefix = entryKey(queue, Stage.waiting);
    const horizon = entryKey(queue, timedPlace(Stage.waiting, this.node.nowMs + 1));
    return state === "waiting" ? { prefix, before: horizon } : { prefix, after: horizon };
  }

  *#placeOf(id: string): Waiting<string | null> {
    const place = yield* this.#read(placeKey(this.queue, id));
    return place && byteString(place).slice(0, PLACE_BYTES);
  }

  *#read(key: string): Waiting<Uint8Array | null> {
    const { bucket } = this;
    const keys = this.#coordinator.keysOf(bucket);
    const name = rangeOf(bytesOfString(key));
    const result = orThrow(
      yield* resultOf((waiter, tag) => keys.readStamped(this.#ordering, bucket, name, false, waiter, tag), owned),
    );
    return result.kind === "stamped" ? result.value : null;
  }
}

/** A number of jobs that one request may concern. */
export function clamped(count: number): number {
  return Math.max(1, Math.min(count, JOBS_MAX));
}

function owned(result: Result): Result {
  if (result.kind === "written") return owned(result.result);
  if (result.kind === "results") return { kind: "results", results: result.results.map(owned) };
  if (result.kind === "bytes") return { kind: "bytes", bytes: slabCopy(result.bytes) };
  if (result.kind !== "version" && result.kind !== "stamped") return result;
  return { ...result, value: slabCopy(result.value) };
}
