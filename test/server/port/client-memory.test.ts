/** The limit of all clients' memory costs nothing while it is kept. */
import { expect, test } from "bun:test";
import type { Clock } from "../../../src/env/clock.ts";
import { ClientMemory } from "../../../src/server/port/client-memory.ts";

test("connections are inspected once a turn beyond the limit, and never below it", () => {
  const deferred: (() => void)[] = [];
  const clock = { soon: (run: () => void) => void deferred.push(run) } as Clock;
  const holder = { heldBytes: 100, countedBytes: 0, abort: () => memory.forget(holder) };
  const memory: ClientMemory = new ClientMemory(100, () => [holder], clock);
  memory.count(holder);
  expect(deferred).toHaveLength(0);
  holder.heldBytes = 101;
  memory.count(holder);
  memory.count(holder);
  expect(deferred).toHaveLength(1);
  deferred[0]?.();
  expect([memory.bytes, memory.cutOffCount]).toEqual([0, 1]);
});
