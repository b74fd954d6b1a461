/** What a queue can tell from the keys of its jobs: their queue, their shards and their locks. Main thread only. */
import { byteString } from "../../../core/bytes/bytes.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { type BucketKey, keysOf } from "../../../keys/overlay.ts";
import type { Condition, Transaction } from "../../../record/transaction-format.ts";
import { type Invocation, isJoined, type Job, type Step } from "../../../server/command-api/scripting.ts";
import { ScriptRoutes } from "../node.ts";
import { bytesOf } from "./conversions.ts";
import { HISTORIES, historyOf } from "./next-step.ts";
import type { ScriptHost } from "./scheduler.ts";

/** A commit over shards takes about so many waits in a row: for its locks, its decision and its finish. */
const WAITS_OVER_SHARDS = 3;
/** For each script, the key of its last conflict with another queue: a place in KEYS, or a key in its source. */
const sharedKeys = new WeakMap<object, number | string>();

function leadingStep({ steps }: Job): Step {
  return steps.find(({ kind }) => kind === "script") ?? steps[0]!;
}

/** The key that names the job's queue in the way `byKey`. Undefined for a script that declares no keys. */
export function queueKeyOf(job: Job): string | undefined {
  const step = leadingStep(job);
  const own = HISTORIES.get(job)?.sharedKey;
  if (step.kind !== "script") return own ?? byteString(step.key);
  const usual = sharedKeys.get(step.script ?? step) ?? 0;
  return own ?? (typeof usual === "string" ? usual : (step.keys[usual] ?? step.keys[0]));
}

/** Without declared keys, the script is the best hint at them. */
export function keyQueueName(job: Job): string {
  return `${job.bucket}/${queueKeyOf(job) ?? (leadingStep(job) as Invocation).sha}`;
}

/** Gives the job the queue of this key. Later jobs of its script use their corresponding key, if that is known. */
export function shareKey(job: Job, key: string): void {
  const step = leadingStep(job);
  historyOf(job).sharedKey = key;
  if (step.kind !== "script" || step.script === null) return;
  const { keys, script } = step;
  if (keys.includes(key)) sharedKeys.set(script, keys.indexOf(key));
  else if (script.source.includes(`'${key}'`) || script.source.includes(`"${key}"`)) sharedKeys.set(script, key);
}

/** Whether one commit over shards takes fewer waits than the scripts and the commands would take in turns. */
export function paysOverShards(jobs: readonly Job[]): boolean {
  let waitCount = 0;
  let last = "";
  for (const job of jobs) {
    const kind = !isJoined(job) ? "script" : job.isReadOnly ? "read" : job.isPlain ? "write" : "transaction";
    // Neighbours of one kind share a wait, unless they are transactions. A plain read does not separate writes.
    if (kind === "transaction" || (kind !== "read" && kind !== last)) waitCount += 1;
    if (!isJoined(job) || !job.isPlain || kind !== "read" || last !== "write") last = kind;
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
 * The place of the first transaction in a commit that would wait for a lock, or -1. Locks that delay a write for at
 * most `ms` do not count.
 */
export function firstLocked({ coordinator }: ScriptHost, bucket: string, commit: Transaction, ms: number): number {
  const routes = coordinator.partOf(ScriptRoutes);
  if (!routes.hasLocks(coordinator.buckets.ref(bucket))) return -1;
  const { conditions, operations, series } = commit;
  const isLocked = (one: Condition | BucketKey, isWrite: boolean): boolean =>
    routes.isLocked(coordinator.buckets.ref(one.bucket ?? bucket), one.key, isWrite, ms);
  // A logged transaction claims the keys of its conditions like those that it writes.
  const isLogged = series !== undefined || writes(commit);
  const condition = conditions.findIndex((one) => isLocked(one, isLogged));
  const operation = operations.findIndex((one) =>
    keysOf(bucket, one).some((key) => isLocked(key, one.kind === "write")),
  );
  const isIn = (place: number, count: number): boolean => place >= 0 && place < count;
  const ends = series ?? [{ conditionCount: conditions.length, operationCount: operations.length }];
  return ends.findIndex((end) => isIn(condition, end.conditionCount) || isIn(operation, end.operationCount));
}

export function writes({ operations }: Transaction): boolean {
  return operations.some(({ kind }) => kind === "write");
}
