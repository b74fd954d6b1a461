/**
 * What the producers and workers of a run have seen of each job. At the end it must hold that
 *
 *   - an acknowledged job has been finished by a worker, or is still stored; a refused one has never existed
 *   - a job that was added in a transaction has existed exactly if that has committed
 *   - no two leases of a job overlap, by the clocks of the nodes that have granted them
 *   - the transaction of a handler has committed once, and not at all while its job is stored
 */
import type { JobReport, WireJob } from "../../wire/queue-format.ts";

export interface SeenJob {
  /** It is the job's value too. No other job has it, even if they share an id. */
  readonly name: string;
  /** Whether its handler finishes it in a transaction, which increments the key `done/NAME`. */
  readonly hasEffect: boolean;
  /** The transaction that adds it increments the key `added/NAME`. */
  readonly isAddedInTransaction: boolean;
  /** Null if the outcome is unknown. */
  isAdded: boolean | null;
  readonly leases: SeenLease[];
}

export interface SeenLease {
  readonly job: SeenJob;
  readonly taken: WireJob;
  readonly token: Uint8Array;
  /** The lease had begun at this time. */
  readonly begunMs: number;
  /** The ends that the last take or renewal may have set, and those of earlier ones that may still arrive. */
  ends: readonly number[];
  readonly lateEnds: (readonly number[])[];
  /** What the worker has sent to end the lease, and whether the database has confirmed it. */
  outcome: JobReport["outcome"] | null;
  isConfirmed: boolean;
}

/** What the database has of a job at the end. */
export interface JobTraces {
  readonly isStored: boolean;
  readonly addedCount: number;
  readonly doneCount: number;
}

export function faultOfJob(job: SeenJob, { isStored, addedCount, doneCount }: JobTraces): string | null {
  const { leases, hasEffect } = job;
  const isAdded = job.isAddedInTransaction ? addedCount > 0 : job.isAdded;
  const isDone = hasEffect ? doneCount > 0 : leases.some(({ outcome }) => outcome === "done");
  const finished = leases.find(({ outcome, isConfirmed }) => outcome === "done" && isConfirmed);
  if (doneCount > 1) return `has had its transaction committed ${doneCount} times`;
  if (job.isAdded !== null && job.isAdded !== isAdded) return "was added in a transaction with a wrong answer";
  if (isAdded === false && (isStored || leases.length > 0)) return "exists although it was not added";
  if ((isAdded === true || leases.length > 0) && !isStored && !isDone) return "is lost";
  if (isStored && (doneCount > 0 || finished !== undefined)) return "is still stored after its end";
  for (const earlier of leases) {
    const later = leases.find((lease) => lease !== earlier && overlaps(earlier, lease));
    if (later !== undefined)
      return `has overlapping leases, in attempts ${earlier.taken.attempt} and ${later.taken.attempt}`;
  }
  return null;
}

function overlaps(earlier: SeenLease, later: SeenLease): boolean {
  const distance = later.taken.attempt - earlier.taken.attempt;
  if (distance === 0) return earlier.outcome !== "returned" && later.outcome !== "returned";
  if (distance > 0 && earlier.isConfirmed && (earlier.outcome === "done" || earlier.outcome === "failed")) return true;
  return (
    distance === 1 && earlier.outcome === null && later.begunMs < Math.min(...earlier.ends, ...earlier.lateEnds.flat())
  );
}
