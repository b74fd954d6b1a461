/** When a read that the shard has not answered runs out of time. */
import { expect, test } from "bun:test";
import { PendingReads } from "../../../src/cluster/reads/pending-reads.ts";
import { NIL } from "../../../src/record/result.ts";

const TIMEOUT_MS = 1_000;
const APPLIED_INDEX = 5;

test("a read waits for its turn as long as the shard answers others, but not for an entry", () => {
  const reads = new PendingReads();
  const answers: string[] = [];
  const ask = (name: string, minIndex: number): number =>
    reads.ask({ resolve: (_, { kind }) => answers.push(`${name} ${kind}`) }, 0, null, false, 0, minIndex);
  const tick = (nowMs: number): string[] => {
    reads.expire(nowMs - TIMEOUT_MS, nowMs, APPLIED_INDEX);
    return answers.splice(0);
  };
  const first = ask("first", 0);
  ask("queued", APPLIED_INDEX);
  ask("unapplied", APPLIED_INDEX + 1);
  reads.answered(first, NIL, () => null);
  expect(tick(900)).toEqual(["first nil"]);
  expect(tick(1_899)).toEqual(["unapplied error"]);
  expect(tick(1_900)).toEqual(["queued error"]);
});

test("a read that the shard never answers fails after twelve timeouts, although it answers others", () => {
  const reads = new PendingReads();
  let nowMs = 0;
  let failedMs = null;
  reads.ask({ resolve: () => (failedMs = nowMs) }, 0, null, false, 0, 0);
  for (; nowMs < 20 * TIMEOUT_MS; nowMs += 500) {
    reads.answered(reads.ask({ resolve() {} }, 0, null, false, nowMs, 0), NIL, () => null);
    reads.expire(nowMs - TIMEOUT_MS, nowMs, APPLIED_INDEX);
  }
  expect(failedMs).toBe(12 * TIMEOUT_MS);
});
