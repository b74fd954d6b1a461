import { expect, test } from "bun:test";
import { LargeTurns } from "../../../src/cluster/commit/large-turns.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { run, runCatching } from "../../../src/core/waiting.ts";

/** Transactions of these sizes arrive together. `open` has those that have begun, by their numbers. */
function arriving(...keyCounts: number[]) {
  const deferred: (() => void)[] = [];
  const turns = new LargeTurns((work) => deferred.push(work));
  const open = new Map<number, () => void>();
  let count = 0;
  const arrive = (keyCount: number): void => {
    const number = count++;
    function* work() {
      yield (resume) => open.set(number, resume);
      open.delete(number);
    }
    run(turns.inTurn(keyCount, work()));
  };
  for (const keyCount of keyCounts) arrive(keyCount);
  const openNextTurn = (): number[] => {
    for (const work of deferred.splice(0)) work();
    return [...open.keys()];
  };
  return { arrive, end: (number: number) => open.get(number)(), openNextTurn };
}

test("large transactions wait for the open ones, and a newcomer does not pass them", () => {
  const { arrive, end, openNextTurn } = arriving(10_000, 10_000, 10_000, 10_000, 10_000, 10_000);
  expect(openNextTurn()).toEqual([0, 1, 2, 3]);
  end(1);
  arrive(2_000);
  expect(openNextTurn()).toEqual([0, 2, 3, 4]);
  end(0);
  end(2);
  expect(openNextTurn()).toEqual([3, 4, 5, 6]);
});

test("a transaction that waits for memory lets another one run, and then needs a new turn", () => {
  const turns = new LargeTurns((work) => work());
  const steps: string[] = [];
  const resumes = new Map<string, () => void>();
  function* until(name: string) {
    steps.push(name);
    yield (resume) => resumes.set(name, resume);
  }
  function* reader() {
    yield* turns.aside(40_000, until("memory"));
    steps.push("reader");
  }
  for (const work of [reader(), until("first"), until("second")]) run(turns.inTurn(40_000, work));
  resumes.get("memory")();
  expect(steps).toEqual(["memory", "first", "second"]);
  resumes.get("first")();
  expect(steps.at(-1)).toBe("reader");
});

test("a transaction whose wait for memory fails leaves its turn once", () => {
  const turns = new LargeTurns((work) => work());
  function* failing() {
    yield (resume) => resume();
    throw new EnvelopeError("OVERLOADED", "no memory");
  }
  runCatching(turns.inTurn(40_000, turns.aside(40_000, failing())));
  let openCount = 0;
  function* endless() {
    yield () => openCount++;
  }
  for (let i = 0; i < 3; i++) run(turns.inTurn(30_000, endless()));
  expect(openCount).toBe(2);
});

test("a transaction with the most keys does not hold up the others", () => {
  const { end, openNextTurn } = arriving(131_072, 2_000, 2_000);
  expect(openNextTurn()).toEqual([0, 1]);
  end(1);
  expect(openNextTurn()).toEqual([0, 2]);
});
