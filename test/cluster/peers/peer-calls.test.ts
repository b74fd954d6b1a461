/** A question to a peer ends exactly once: with its own answer, or with none. */
import { expect, test } from "bun:test";
import { record, u32 } from "../../../src/core/bytes/message-fields.ts";
import { FrameType } from "../../../src/wire/peer-frame-format.ts";
import { testCalls } from "./test-calls.ts";

const MESSAGE = record({ id: u32, value: u32 });
const CALL = {
  frames: [FrameType.question, FrameType.answer],
  question: MESSAGE,
  answer: MESSAGE,
  pairs: (a, b) => a.id === b.id,
};

function requester() {
  const events = [];
  const calls = testCalls(CALL, ({ id }) => events.push(`ask ${id}`));
  const ask = (id, more = {}) =>
    calls.peerCalls.ask(
      CALL,
      { node: 2, shard: 0, question: { id, value: 0 }, isOver: (ms) => ms > 500, ...more },
      (answer) => events.push(`${id}: ${answer?.value ?? "none"}`),
    );
  return { ...calls, events, ask };
}

test("answers of another node, shard or question are ignored, and so is a repeated one", () => {
  const { ask, give, events } = requester();
  ask(1);
  ask(2);
  give(3, { id: 1, value: 10 });
  give(2, { id: 1, value: 11 }, 1);
  give(2, { id: 2, value: 12 });
  give(2, { id: 2, value: 13 });
  give(2, { id: 1, value: 14 });
  expect(events).toEqual(["ask 1", "ask 2", "2: 12", "1: 14"]);
});

test("a question that cannot be sent fails at once, unless it is repeated", () => {
  const { ask, line, pass, give, events } = requester();
  line.isUp = false;
  ask(1);
  ask(2, { repeatMs: 100 });
  line.isUp = true;
  for (const ms of [60, 60, 60, 400]) pass(ms);
  give(2, { id: 2, value: 1 });
  expect(events).toEqual(["1: none", "ask 2", "2: none"]);
});

test("a new connection repeats the questions to its peer without their delay", () => {
  const { ask, peerCalls, pass, events } = requester();
  ask(1, { repeatMs: 400 });
  ask(2, { repeatMs: 400, node: 3 });
  ask(3);
  peerCalls.connected(2);
  for (const ms of [20, 20]) pass(ms);
  expect(events).toEqual(["ask 1", "ask 2", "ask 3", "ask 1"]);
});

test("a node that stops ends its questions", () => {
  const { ask, turns, pass, events } = requester();
  ask(1);
  turns.isStopped = true;
  pass(20);
  expect(events).toEqual(["ask 1", "1: none"]);
});
