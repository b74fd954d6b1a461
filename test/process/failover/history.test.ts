/** The checks of the failover runs accept a correct history, and name each kind of wrong one. */
import { expect, test } from "bun:test";
import { counterProblems, listProblems, type Outcome } from "./history.ts";

const write = (value: number, outcome: Outcome = "done", client = "a") => {
  return { client, command: "INCR", isWrite: true, outcome, value };
};
const read = (value: number) => ({ ...write(value), command: "GET", isWrite: false });

test.each([
  ["a correct history", [write(1), read(1), write(2)], 2, []],
  ["an unknown write that ran", [write(1), write(0, "maybe"), write(3)], 3, []],
  ["a lost write", [write(1), write(1)], 1, ["lost"]],
  ["a repeated write", [write(1), write(3)], 3, ["twice"]],
  ["a refused write that ran", [write(1), write(0, "never")], 2, ["twice"]],
  ["swapped writes", [write(2), write(1)], 2, ["out of order"]],
  ["a read that sees a later write", [write(1), read(2), write(2)], 2, ["out of order"]],
  ["a read that misses an earlier write", [write(1), read(0)], 1, ["out of order"]],
  ["one sum for two clients", [write(1), write(1, "done", "b")], 2, ["out of order"]],
])("a counter with %s", (_, accesses, final, kinds) => {
  expect(counterProblems("k", accesses, final).map(({ kind }) => kind)).toEqual(kinds);
});

test.each([
  ["a correct history", ["y", "x"], []],
  ["a lost element", ["x"], ["lost"]],
  ["an element for two consumers", ["xy", "y"], ["twice"]],
  ["a refused element", ["xyz"], ["twice"]],
  ["swapped elements", ["yx"], ["out of order"]],
])("a list with %s", (_, takings, kinds) => {
  const pushes = [..."xyz"].map((element) => ({ client: "a", element, outcome: element === "z" ? "never" : "done" }));
  const elements = takings.map((letters) => [...letters]);
  expect(listProblems("k", pushes, elements).map(({ kind }) => kind)).toEqual(kinds);
});
