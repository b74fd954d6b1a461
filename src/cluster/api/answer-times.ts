/**
 * Reports where the time of an operation went, for the slow-operation log and for traces. Operations are answered in
 * batches: all writes of an entry, all reads of a round. The code that answers a batch describes it here, and waiters
 * pick the description up during their `resolve`. So no operation carries or reads a time of its own. Main thread only.
 */
import { unreachable } from "../../core/assert.ts";
import type { Stages } from "../../core/reports/node-figures.ts";

/** Times are on the monotonic clock; NOT_YET if the step has not happened. */
export type AnswerTimes = EntryTimes | { readonly source: WaitedFor; readonly answeredMs: number };

/** The operation waited for a majority to confirm the leadership, or for the leader on another node. */
type WaitedFor = "round" | "leader";

export interface EntryTimes {
  readonly source: "entry";
  proposedMs: number;
  /** When the entry was synced on this node's disk. */
  syncedMs: number;
  committedMs: number;
  answeredMs: number;
}

export const NOT_YET = Number.POSITIVE_INFINITY;

/** `times` is null for answers that needed neither the log nor another node. */
export const ANSWERING: { times: AnswerTimes | null } = { times: null };

export function beginAnswers(source: WaitedFor, answeredMs: number): void {
  ANSWERING.times = { source, answeredMs };
}

export function endAnswers(): void {
  ANSWERING.times = null;
}

/**
 * Divides the time from `arrivedMs` to `endedMs` into stages, in whole microseconds. `takenMs`: when its handler ran.
 */
export function stageMicros(arrivedMs: number, takenMs: number, times: AnswerTimes | null, endedMs: number): Stages {
  let reached = 0;
  const until = (ms: number): number => {
    const before = reached;
    reached = Math.max(before, Math.round((Math.min(ms, endedMs) - arrivedMs) * 1000));
    return reached - before;
  };
  const [queue, sync, raft, apply] = stageEnds(takenMs, times);
  return { queue: until(queue), sync: until(sync), raft: until(raft), apply: until(apply), reply: until(endedMs) };
}

function stageEnds(takenMs: number, times: AnswerTimes | null): readonly [number, number, number, number] {
  if (times === null) return [takenMs, takenMs, takenMs, NOT_YET];
  switch (times.source) {
    case "entry": {
      const { proposedMs, syncedMs, committedMs, answeredMs } = times;
      // If the others have committed it first, the operation did not wait for this node's disk.
      return [proposedMs, syncedMs <= committedMs ? syncedMs : proposedMs, committedMs, answeredMs];
    }
    case "round":
    case "leader":
      return [takenMs, takenMs, times.answeredMs, times.answeredMs];
    default:
      return unreachable(times);
  }
}
