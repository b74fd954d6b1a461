/** Work that waits for callbacks gets each answer, whether it comes during the request or later. */
import { expect, test } from "bun:test";
import { awaited, gather, run } from "../../src/core/waiting.ts";

test("a million answers that come at once need no deep stack, and late ones continue the same work", () => {
  const late = [];
  let sum = 0;
  function* work() {
    for (let i = 1; i <= 1_000_000; i++)
      sum += yield* awaited((done) => (i % 400_000 === 0 ? late.push(() => done(i)) : done(i)));
  }
  run(work());
  expect(sum).toBe((399_999 * 400_000) / 2);
  while (late.length > 0) late.pop()();
  expect(sum).toBe((1_000_000 * 1_000_001) / 2);
});

test("gathered values keep the order of their requests, and no request means no wait", () => {
  const [answers, ends] = [[], []];
  gather(
    3,
    (place, answer) => (place === 1 ? answer("b") : answers.push(answer)),
    (values) => ends.push(values),
  );
  answers[1]("c");
  expect(ends).toEqual([]);
  answers[0]("a");
  gather(
    0,
    () => undefined,
    (values) => ends.push(values),
  );
  expect(ends).toEqual([["a", "b", "c"], []]);
});
