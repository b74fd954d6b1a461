/** The limit of all clients' memory costs nothing while it is kept. */
import { expect, test } from "bun:test";
import { MemoryPool } from "../../../src/core/memory-pool.ts";
import type { Clock } from "../../../src/env/clock.ts";
import { ClientMemory } from "../../../src/server/port/client-memory.ts";

test("connections are inspected once a turn beyond the limit, and never below it", () => {
  const deferred: (() => void)[] = [];
  const clock = { soon: (run: () => void) => void deferred.push(run), after() {}, monotonicMs: () => 0 } as Clock;
  const pool = new MemoryPool(100, clock);
  const holder = {
    requestBytes: 100,
    countedBytes: 0,
    account: pool.open("connection"),
    settle() {},
    abort: () => memory.forget(holder),
  };
  const memory: ClientMemory = new ClientMemory(100, pool, () => [holder], clock);
  memory.count(holder);
  expect(deferred).toHaveLength(0);
  holder.requestBytes = 101;
  memory.count(holder);
  memory.count(holder);
  expect(deferred).toHaveLength(1);
  deferred[0]?.();
  expect([memory.bytes, memory.cutOffCount]).toEqual([0, 1]);
});
