/** The measurement of single cells of the table of costs. */
import { expect, test } from "bun:test";
import type { Cell } from "./cells.ts";
import { COUNT, type Load } from "./loads.ts";
import { measure } from "./measure.ts";

const CELL: Cell = { load: "update of one key", setUp: "plain", place: "a follower", clients: 3 };

test("a cell has the same cost each time, although its clients pause at random", async () => {
  const cost = await measure(CELL);
  expect(cost.runs).toBeGreaterThan(1);
  expect(await measure(CELL)).toEqual(cost);
});

test("a value is counted once in the log and once in a table, without padding", async () => {
  const cost = await measure(CELL, {
    pipeline: ({ key }) => [[`SET ${key} ${"1".repeat(2000)}`, "OK"]],
    after: () => [],
  });
  expect(cost.bytes).toBeWithin(4000, 4400);
});

test.each<[string, Load, string]>([
  ["an error", { pipeline: () => [["LPOP first", "1"]], after: () => [] }, "WRONGTYPE"],
  ["a counter that stands still", { pipeline: () => [["GET first", COUNT]], after: () => [] }, "repeated a value"],
  ["missing data", { pipeline: () => [["PING", "PONG"]], after: () => [["EXISTS k", "1"]] }, 'got "0"'],
])("a load with %s has no cost", async (_, load, message) => {
  expect(await measure(CELL, load).catch(String)).toContain(message);
});
