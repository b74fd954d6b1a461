/** A damaged follower fetches ranges from another member, piece by piece. */
import { REPAIR_CALL } from "../../../src/cluster/catch-up/repair-frame-format.ts";
import { testCalls } from "../peers/test-calls.ts";
import { expect, test } from "bun:test";
import { RangeFetch } from "../../../src/cluster/catch-up/range-fetch.ts";
import type { Answer } from "../../../src/cluster/link/shard-questions.ts";
import { logIndex, nodeId } from "../../../src/core/ids.ts";
import { OK } from "../../../src/record/result.ts";
import { QUIET } from "../leading-group.ts";

const SOURCE = nodeId(2);
const BYTES = new Uint8Array(1);

/** A follower that has asked for the first piece. */
function fetching() {
  const events: string[] = [];
  const asked: ((answer: Answer) => void)[] = [];
  const answer = (fields) => asked.shift()?.({ requestId: 0, ...fields });
  const calls = testCalls(REPAIR_CALL, (ask) => events.push(ask.kind === "read" ? `read ${ask.ordinal}` : ask.kind));
  const { clock, peerCalls } = calls;
  const fetch = new RangeFetch(0, clock, QUIET, {
    ask: ({ type }, done) => {
      events.push(type);
      asked.push(done);
    },
    tell: ({ type }) => events.push(type),
    peerCalls,
    timeoutFactor: 1,
    others: () => [SOURCE],
    isLeading: () => false,
    handTo: () => events.push("handTo"),
  });
  fetch.tick(true);
  answer({ type: "repairWanted", minIndex: 1, ranges: [{ smallest: BYTES, largest: BYTES }] });
  calls.give(SOURCE, { kind: "opened", number: 1, id: 7, index: logIndex(1), isWhole: true });
  answer({ type: "done", result: OK });
  expect(events.splice(0)).toEqual(["repairBegin", "open", "repairAt", "read 0"]);
  return { fetch, calls, events, answer };
}

test("the repair ends with the last piece", () => {
  const { calls, events, answer } = fetching();
  for (const isLast of [false, true]) {
    calls.give(SOURCE, { kind: "piece", number: 1, bytes: BYTES });
    answer({ type: "repairTaken", isLast });
  }
  expect(events).toEqual(["repairPiece", "read 1", "repairPiece", "close", "repairEnd"]);
});

test("a piece is requested again after two seconds, and the repair is abandoned after ten", () => {
  const { fetch, calls, events } = fetching();
  const seen = [2000, 1, 8000].map((ms) => {
    calls.pass(ms);
    fetch.tick(true);
    return events.splice(0);
  });
  expect(seen).toEqual([[], ["read 0"], ["read 0", "close", "repairAbandon"]]);
});
