/** Work that waits for callbacks gets each answer, whether it comes during the request or later. */
import { expect, test } from "bun:test";
import { EnvelopeError } from "../../src/core/errors.ts";
import { awaited, catching, gather, run, runAll, runCatching } from "../../src/core/waiting.ts";
import { longTest } from "../scale.ts";

longTest("a million answers that come at once need no deep stack, and late ones continue the same work", () => {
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

test("works that run at once all end before the first error is thrown, and only the named errors are caught", () => {
  const resumes = [];
  const outcomes = [];
  function* failing(error) {
    yield (resume) => resumes.push(resume);
    throw error;
  }
  const errors = [new EnvelopeError("CONFLICT", "first"), new EnvelopeError("IO", "second")];
  runCatching(runAll(errors.map(failing)), (outcome) => outcomes.push(outcome));
  resumes.pop()();
  expect(outcomes).toEqual([]);
  resumes.pop()();
  expect(outcomes).toEqual([errors[0]]);
  run(catching(failing(errors[1]), "CONFLICT"));
  expect(resumes.pop()).toThrow("second");
  runCatching(failing(new TypeError("a defect")));
  expect(resumes.pop()).toThrow("a defect");
});
