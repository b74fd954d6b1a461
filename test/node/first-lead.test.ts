/** A starting node asks for the lead of the first shard, until it has it or cannot get it. */
import { expect, test } from "bun:test";
import { EnvelopeError } from "../../src/core/errors.ts";
import { takeFirstLead } from "../../src/node/first-lead.ts";

/** `answer` gets the number of each request, and returns the leader after it. The clock skips every pause. */
async function takeLead(answer, stop = new AbortController().signal) {
  const state = { leader: "n2", requestCount: 0, nowMs: 0 };
  const after = (delayMs, run) => {
    state.nowMs += delayMs;
    setImmediate(run);
  };
  function* transferShard() {
    yield (resume) => queueMicrotask(resume);
    state.leader = answer(++state.requestCount);
  }
  const coordinator = { status: { nodeName: "n1", shards: () => [state] }, members: { transferShard } };
  const clock = { monotonicMs: () => state.nowMs, after };
  await takeFirstLead({ node: { coordinator }, environment: { clock } }, stop);
  return state;
}

function refuse(code) {
  throw new EnvelopeError(code, "refused");
}

test("a node that lags behind asks until it leads", async () => {
  const state = await takeLead((count) => (count < 5 ? refuse("UNAVAILABLE") : "n1"));
  expect(state).toMatchObject({ leader: "n1", requestCount: 5 });
});

test("any other refusal ends the wait", async () => {
  expect(await takeLead(() => refuse("CONFIG"))).toMatchObject({ leader: "n2", requestCount: 1 });
});

test("a node that never gets the lead gives up after ten seconds", async () => {
  expect(await takeLead(() => "n2")).toMatchObject({ leader: "n2", nowMs: 10_000 });
});

test("a stop ends the wait", async () => {
  const stop = new AbortController();
  const answer = () => {
    stop.abort();
    return "n2";
  };
  expect(await takeLead(answer, stop.signal)).toMatchObject({ requestCount: 1 });
});
