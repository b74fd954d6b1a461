/** Writes every key of a load before it is measured. A key whose write has met a passing fault is written again. */
import { EnvelopeError } from "../../core/errors.ts";
import { PASSING } from "../resp/resp-client.ts";
import { LOST_CONNECTION, type LoadCounts, type LoadOptions } from "./bench-load.ts";

const BATCH_BYTES = 100_000;
const CLIENTS = 4;
const PAUSE_MS = 100;
/** The fill ends if it has written no key for this time. */
export const STUCK_MS_MAX = 60_000;

/** Runs a load for so many operations. */
type Pass = (options: LoadOptions, opCount: number) => Promise<LoadCounts>;

/** Returns early after `stop`. Throws UNAVAILABLE. */
export async function fill(options: LoadOptions, keyCount: number, stop: AbortSignal, pass: Pass): Promise<void> {
  const pipeline = Math.ceil(BATCH_BYTES / Math.max(100, options.valueBytes));
  const writing = { ...options, clients: CLIENTS, pipeline, reads: 0 };
  // The keys from `unsent` upwards were never sent.
  let unsent = 0;
  let failed: number[] = [];
  let writtenMs = performance.now();
  while (!stop.aborted) {
    const repeated = failed;
    failed = [];
    const nextKey = (): number => repeated.pop() ?? unsent++;
    const onFailed = (key: number): void => void failed.push(key);
    const counts = await pass({ ...writing, nextKey, onFailed }, repeated.length + keyCount - unsent);
    failed = failed.concat(repeated);
    if (failed.length === 0 && unsent === keyCount) return;
    if (counts.opCount > 0) writtenMs = performance.now();
    throwIfFailed(counts, "the bucket was not filled", performance.now() - writtenMs < STUCK_MS_MAX);
    await Bun.sleep(PAUSE_MS);
  }
}

/** Throws UNAVAILABLE if an operation has failed. With `isPatient`, passing faults do not count. */
export function throwIfFailed({ errors }: LoadCounts, what: string, isPatient: boolean): void {
  for (const [word, { first }] of errors) {
    const mayPass = word === LOST_CONNECTION || PASSING.has(word);
    if (!isPatient || !mayPass) throw new EnvelopeError("UNAVAILABLE", `${what}: ${word} ${first}`);
  }
}
