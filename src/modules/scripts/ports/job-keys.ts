/** What a queue can tell from the keys of its jobs: their queue, their shards and their locks. Main thread only. */
import { byteString } from "../../../core/bytes/bytes.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { keysOf } from "../../../keys/overlay.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import { type Invocation, isJoined, type Job, type Step } from "../../../server/command-api/scripting.ts";
import { ScriptRoutes } from "../node.ts";
import { bytesOf } from "./conversions.ts";
import type { ScriptHost } from "./scheduler.ts";

/** A commit over shards takes about so many waits in a row: for its locks, its decision and its finish. */
const WAITS_OVER_SHARDS = 3;

function leadingStep({ steps }: Job): Step {
  return steps.find(({ kind }) => kind === "script") ?? steps[0]!;
}

/** Undefined for a script that declares no keys. */
export function firstKeyOf(job: Job): string | undefined {
  const step = leadingStep(job);
  return step.kind === "script" ? step.keys[0] : byteString(step.key);
}

/** The name of the job's queue in the way `byKey`. Without declared keys, the script is the best hint at them. */
export function keyQueueName(job: Job): string {
  return `${job.bucket}/${firstKeyOf(job) ?? (leadingStep(job) as Invocation).sha}`;
}

/** Whether one commit over shards takes fewer waits than the scripts and the commands would take in turns. */
export function paysOverShards(jobs: readonly Job[]): boolean {
  let waitCount = 0;
  let last: "script" | "write" | null = null;
  for (const job of jobs) {
    if (!isJoined(job)) {
      if (last !== "script") waitCount += 1;
      last = "script";
    } else if (!job.isPlain || job.isReadOnly) {
      // The writes behind a transaction wait for it.
      if (!job.isPlain && !job.isReadOnly) waitCount += 1;
      if (!job.isPlain || last === "script") last = null;
    } else {
      if (last !== "write") waitCount += 1;
      last = "write";
    }
  }
  return waitCount > WAITS_OVER_SHARDS;
}

/** The shards that a job needs, as far as it declares its keys. One without declared keys may need all. */
export function neededShards({ coordinator }: ScriptHost, { bucket, steps }: Job): ReadonlySet<number> {
  const ref = coordinator.buckets.ref(bucket);
  const keys = steps.flatMap((step) =>
    step.kind === "script" ? step.keys.map((name) => bytesOf(name)) : keysOf(bucket, step).map(({ key }) => key),
  );
  const routes = coordinator.partOf(ScriptRoutes);
  return new Set(keys.length === 0 ? shardsOf(ref) : keys.map((key) => routes.shardOf(ref, key)));
}

/**
 * The first transaction of a commit that would wait for a lock, or null. It is 0 unless the commit is a series. Locks
 * that delay a write for at most `ms` do not count.
 */
export function firstLocked(
  { coordinator }: ScriptHost,
  bucket: string,
  commit: Transaction,
  ms: number,
): number | null {
  const routes = coordinator.partOf(ScriptRoutes);
  if (!routes.hasLocks(coordinator.buckets.ref(bucket))) return null;
  const { conditions, operations } = commit;
  const isLocked = (name: string | undefined, key: Uint8Array, isWrite: boolean): boolean =>
    routes.isLocked(coordinator.buckets.ref(name ?? bucket), key, isWrite, ms);
  // A logged transaction claims the keys of its conditions like those that it writes.
  const isLogged = commit.series !== undefined || writes(commit);
  const condition = conditions.findIndex((one) => isLocked(one.bucket, one.key, isLogged));
  const operation = operations.findIndex((one) =>
    keysOf(bucket, one).some((used) => isLocked(used.bucket, used.key, one.kind === "write")),
  );
  if (condition < 0 && operation < 0) return null;
  const isIn = (place: number, count: number): boolean => place >= 0 && place < count;
  return (
    commit.series?.findIndex((end) => isIn(condition, end.conditionCount) || isIn(operation, end.operationCount)) ?? 0
  );
}

export function writes({ operations }: Transaction): boolean {
  return operations.some(({ kind }) => kind === "write");
}
