/**
 * The operations on the jobs of one queue, for every port. The caller has checked the rights, and the bytes that it
 * passes do not change. Main thread only.
 */
import { awaitedValue, type BucketRef, type Ordering, resultOf, waiterOf } from "../../../cluster/api/request.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { slabCopy } from "../../../core/bytes/slab-bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { stampMs } from "../../../core/stamp.ts";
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
import type { Transaction } from "../../../record/transaction-format.ts";
import { JOBS_MAX, type JobCounts, type JobState, queueNameProblem, type WireJob } from "../../../wire/queue-format.ts";
import {
  type FoundJob,
  firstFitting,
  foundJob,
  inTransactions,
  jobsIn,
  type KeySpan,
  type Move,
  moveOf,
  moveOperation,
  type StoredValue,
  storedValueOf,
} from "../node/job-steps.ts";
import type { LocalQueue } from "../node/local-queue.ts";
import { stateOf } from "../node/transitions.ts";
import { NodeQueues } from "../node.ts";
import { decodeListCursor, encodeListCursor, type ListBounds } from "./list-cursor.ts";
import { SuspectSlot } from "./suspect-slot.ts";

const NO_JOBS: JobCounts = { waiting: 0, delayed: 0, running: 0, failed: 0 };
/** The stamps of a shard may be this far ahead of the time of a node. */
const STAMP_LEAD_MS_MAX = 1_000;
/** Longer than any place, so a move from it changes nothing. */
const NO_PLACE = "\x00".repeat(PLACE_BYTES + 1);
const SUSPECT_SLOTS = new WeakMap<Ordering, SuspectSlot>();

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

  get suspectSlot(): SuspectSlot {
    return SUSPECT_SLOTS.getOrInsertComputed(this.#ordering, () => new SuspectSlot());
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
      const place = yield* this.placeOf(id);
      if (place === null || place === missed) return null;
      const key = entryKey(this.queue, place, id);
      const [entry, value] = yield* runAll([this.read(key), this.read(valueKey(this.queue, id))]);
      if (entry && value) return this.described(foundJob(key, byteString(entry.bytes)), value.bytes);
      missed = place;
    }
  }

  /**
   * A page in the order of the jobs' times. The list ends with the job that was the last one at its start, and leaves
   * out jobs that are added later. A job that moves meanwhile may be missing, or come twice.
   */
  *list(state: JobState, cursor: Uint8Array | null, count: number): Waiting<JobPage> {
    const span = this.#spanOf(state);
    const { after = span.after ?? null, bounds = null } = cursor === null ? {} : decodeListCursor(byteString(cursor));
    const page = yield* this.local.scan({ ...span, after }, clamped(count), { account: this.#ordering.account });
    const within = jobsIn(page).filter(({ place }) => bounds === null || place <= bounds.lastPlace);
    const found = firstFitting(within, this.node.transactionBytesMax);
    const values = yield* runAll(found.map(({ id }) => this.read(valueKey(this.queue, id))));
    const addedMsMax = (bounds?.beganMs ?? Infinity) + STAMP_LEAD_MS_MAX;
    const jobs = found.flatMap((job, at) => {
      const value = values[at];
      return value && stampMs(value.stamp) <= addedMsMax ? [this.described(job, value.bytes)] : [];
    });
    const isLast = found.length === within.length && (!page.isCut || within.length < page.rows.length);
    if (isLast) return { jobs, cursor: null };
    return {
      jobs,
      cursor: bytesOfString(encodeListCursor(found.at(-1)!.key, bounds ?? (yield* this.#boundsOf(span)))),
    };
  }

  /**
   * Removes any job or a failed one, or makes a failed one due with all its attempts. False if there is no such job.
   * Throws CONFLICT if the job has moved meanwhile. It always writes, so that a repeated request gets the first outcome
   * of its session.
   */
  *change(id: string, change: "retry" | "remove" | "removeFailed", once?: Once): Waiting<boolean> {
    const { queue } = this;
    const place = yield* this.placeOf(id);
    const job = change === "retry" ? yield* this.find(id) : null;
    const isConcerned = (place: string | null): boolean =>
      place !== null && (change === "remove" || place[0] === Stage.failed);
    const valueBytes = job?.value?.length ?? 0;
    const entry = { attempt: job?.attempt ?? 0, attempts: job?.attempts ?? 0, valueBytes, leaseEndMs: 0, note: "" };
    const event = { kind: change === "retry" ? "retried" : "removed" } as const;
    const move = moveOperation(
      place !== null && isConcerned(place)
        ? moveOf({ queue, id, place, entry }, event, this.node.nowMs)
        : { queue, id, from: NO_PLACE, to: null },
    );
    const look = { kind: "read", key: bytesOfString(placeKey(queue, id)), metadataOnly: false } as const;
    const [moved, present] = yield* this.transact({ conditions: [], operations: [move, look] }, once);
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
      const places = yield* runAll(missed.map(([key]) => this.placeOf(jobName(key).id)));
      const hasMoved = places.some((place, at) => place !== null && place !== missed[at]![1].slice(0, PLACE_BYTES));
      if (!hasMoved) return isCut ? bytesOfString(rows.at(-1)![0]) : null;
    }
  }

  /** Returns the result of each move, which is nil if the job was not there. */
  *move(moves: readonly Move[]): Waiting<readonly Result[]> {
    const transactions = inTransactions(moves, this.node.transactionBytesMax);
    return (yield* runAll(transactions.map((operations) => this.transact({ conditions: [], operations })))).flat();
  }

  /** The results own their bytes. */
  *transact(transaction: Transaction, once?: Once): Waiting<readonly Result[]> {
    const { bucket } = this;
    const keys = this.#coordinator.keysOf(bucket);
    const options = { once, isVersioned: false };
    const result = orThrow(
      yield* resultOf((waiter, tag) => keys.transact(this.#ordering, bucket, transaction, waiter, tag, options), owned),
    );
    return result.kind === "results" ? result.results : [];
  }

  described({ id, place, entry }: FoundJob, value: Uint8Array | null): WireJob {
    const state = stateOf(place, this.node.nowMs);
    return {
      id: bytesOfString(id),
      state,
      attempt: entry.attempt,
      attempts: entry.attempts,
      timeMs: this.node.toOwnMs(state === "running" ? entry.leaseEndMs : timeOfPlace(place)),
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

  *#boundsOf(span: KeySpan): Waiting<ListBounds> {
    const [last] = jobsIn(yield* this.local.scan({ ...span, isReverse: true }, 1));
    return { lastPlace: last?.place ?? "", beganMs: this.node.nowMs };
  }

  *placeOf(id: string): Waiting<string | null> {
    const place = yield* this.read(placeKey(this.queue, id));
    return place && byteString(place.bytes).slice(0, PLACE_BYTES);
  }

  *read(key: string): Waiting<StoredValue | null> {
    const { bucket } = this;
    const name = rangeOf(bytesOfString(key));
    return yield* awaitedValue<StoredValue | null>((done) => {
      const waiter = waiterOf((result) => done(storedValueOf(result)));
      this.#coordinator.keysOf(bucket).readStamped(this.#ordering, bucket, name, false, waiter, 0);
    });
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
  if (result.kind !== "version") return result;
  return { ...result, value: slabCopy(result.value) };
}
