/**
 * Adds jobs, at once or in an interactive transaction. An add is three plain puts, and writes no key that other jobs
 * share. A job with a chosen id also reads the key of its value, which no worker changes. Main thread only.
 */
import { awaitedOk, awaitedValue } from "../../../cluster/api/request.ts";
import type { InteractiveTransaction } from "../../../cluster/interactive/interactive.ts";
import { isForQueues } from "../../../core/bucket-kinds.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Once } from "../../../record/command-format.ts";
import type { Result } from "../../../record/result.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import type { PutsOfJob } from "../../../server/binary/pending-requests.ts";
import { jobIdProblem, type NewJob, queueNameProblem } from "../../../wire/queue-format.ts";
import { NodeQueues } from "../node.ts";
import { addOperations, fixedBytesOfJob, unlessPresent, type WriteOperation } from "../node/job-steps.ts";
import { addedJob } from "../node/transitions.ts";
import type { Jobs } from "./jobs.ts";

export interface Adding {
  readonly jobs: readonly NewJob[];
  readonly attempts: number;
}

/** Returns for each job whether it was added. */
export function* addJobs(to: Jobs, adding: Adding, once: Once | undefined): Waiting<readonly boolean[]> {
  const { jobs } = adding;
  const puts = putsOf(to, adding);
  const operations = jobs.flatMap(({ isIdChosen }, at) => (isIdChosen ? [unlessPresent(puts[at]!)] : puts[at]!));
  const results = yield* to.transact({ conditions: [], operations }, once);
  let place = 0;
  return jobs.map(({ isIdChosen }, at) => {
    const result = results[place];
    place += isIdChosen ? 1 : puts[at]!.length;
    return result?.kind !== "error";
  });
}

/** The same in a transaction, whose commit adds the jobs. */
export function* addInTransaction(to: Jobs, adding: Adding, transaction: InteractiveTransaction): Waiting<boolean[]> {
  const bucket = to.bucket.name;
  const execute = (group: Transaction): Waiting<Result> =>
    awaitedValue((done) => transaction.execute(bucket, [group], Infinity, done));
  const flags: boolean[] = [];
  for (const [at, operations] of putsOf(to, adding).entries()) {
    if (!adding.jobs[at]!.isIdChosen) {
      yield* awaitedOk((done) => transaction.append(bucket, operations, done));
      flags.push(true);
      continue;
    }
    // A transaction reads all keys of a group that has a condition, so the condition gets a group of its own.
    const checked = yield* execute({ conditions: [{ kind: "absent", key: operations[0]!.key }], operations: [] });
    const isAbsent = checked.kind === "results" && checked.results[0]!.kind !== "error";
    if (isAbsent) yield* execute({ conditions: [], operations });
    flags.push(isAbsent);
  }
  return flags;
}

/** The same for the job of a draft. An open transaction gives the errors, so any such job is left to one. */
export const putsOfJob: PutsOfJob = (coordinator, job) => {
  const { bucket, queue, attempts } = job;
  const { id, settings } = coordinator.buckets.ref(bucket);
  if (id === 0 || !isForQueues(settings) || queueNameProblem(queue) !== null) return null;
  const to = { node: coordinator.partOf(NodeQueues), queue: byteString(queue) };
  const puts = caught(() => putsOf(to, { attempts, jobs: [job] })[0]!);
  return puts instanceof EnvelopeError ? null : puts;
};

/** For each job the puts of its value, its place and its entry. Throws INVALID_ARGUMENT and TOO_LARGE. */
function putsOf(
  { node, queue }: Pick<Jobs, "node" | "queue">,
  { jobs, attempts }: { readonly jobs: readonly Omit<NewJob, "isIdChosen">[]; readonly attempts: number },
): WriteOperation[][] {
  const { nowMs, transactionBytesMax } = node;
  return jobs.map(({ id: idBytes, atMs, delayMs, order, value }) => {
    const problem = jobIdProblem(idBytes);
    if (problem !== null) throw invalidArgument(problem);
    const id = byteString(idBytes);
    const bytesMax = transactionBytesMax - fixedBytesOfJob(queue, id.length);
    if (value.length > bytesMax)
      throw new EnvelopeError(
        "TOO_LARGE",
        `the value of the job has ${value.length} bytes, and valueBytesMax leaves room for ${Math.max(0, bytesMax)}`,
      );
    const dueMs = (atMs === null ? nowMs : node.toClusterMs(atMs)) + delayMs;
    return addOperations({ queue, id, ...addedJob(dueMs, order, attempts, value.length) }, value);
  });
}
