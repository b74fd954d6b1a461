/** A worker waits for further requests only as long as its disk would block it anyway. */
import { expect, test } from "bun:test";
import { ReadGathering } from "../../../src/shard/announce/read-gathering.ts";

test.each([
  ["a slow read", 4, 0, [1, 1, 1, 1]],
  ["a stall", 5000, 0, [2, 2, 2, 2]],
  ["a fast read", 0.25, 0, []],
  ["computing", 4, 4, []],
])("the pauses under a steady stream of requests, after a turn with %s", (_, turnMs, processorMs, expected) => {
  let nowMs = 0;
  let threadMs = 0;
  const pauses = [];
  const gathering = new ReadGathering({ monotonicMs: () => nowMs, threadMs: () => threadMs }, (ms) => {
    pauses.push(ms);
    nowMs += ms;
  });
  expect(gathering.gather()).toBe(false);
  nowMs += turnMs;
  threadMs += processorMs;
  gathering.endTurn();
  for (let i = 0; i < 10 && gathering.gather(); i++);
  expect(pauses).toEqual(expected);
});
