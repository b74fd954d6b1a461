/** Indexes of earlier releases lack the entries for values of another type, or the marks of stale entries. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { corruption } from "../../../src/core/errors.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { partsOf } from "../../../src/indexing/entry-format.ts";
import { coveringOf } from "../../../src/modules/query/plan/covering.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { ALL_KEYS, counting } from "./memory-runs.ts";
import { EntryWriter } from "../../../src/modules/query/shard/entry-writer.ts";
import { VersionKind } from "../../../src/record/version.ts";

/** An index as releases create it now, and as they stored it then. */
function nowAndThen(fields: object) {
  const stored = { ...parseDefinition("index", { fields }), number: 1 };
  return [{ ...stored, listsStrays: true }, stored];
}

const NUMBERS = nowAndThen({ n: "number" });

test("writes add no entries for other types to an index from before 0.2.0", () => {
  expect(NUMBERS.map((index) => partsOf(index)[0].read[0].type)).toEqual(["any", "number"]);
});

test("a sorted query walks no mistyped documents in an index without their entries", () => {
  const plans = NUMBERS.map((index) => planQuery([index], { orderBy: "n" }, ALL_KEYS).plans[0]);
  expect(plans.map(({ scan }) => scan.mistyped.length > 0)).toEqual([true, false]);
});

test("countBy does not take the entries of an index from before 0.2.0 for all values", () => {
  const plans = NUMBERS.map((index) => planQuery([index], {}, counting("n")).plans[0]);
  expect(plans.map(({ scan, index }) => coveringOf(scan, index).held.length)).toEqual([1, 0]);
});

test("a write over a damaged value adds no mark of stale entries to an index from before those marks", () => {
  const entryCounts = [{ ...NUMBERS[0], marksStale: true }, NUMBERS[0]].map((definition) => {
    let count = 0;
    const isPresentAt = () => {
      throw corruption("a table", 0, "a bad block");
    };
    const context = { isPresentAt, store: { active: { warm() {} }, write: () => ++count > 0 } };
    const writer = new EntryWriter(context, { earlierVersions: () => new Map(), damaged() {} }, () => undefined);
    writer.buckets.set(1, [{ definition, state: "ready" }]);
    const version = {
      bucket: 1,
      keyBytes: utf8("k"),
      kind: VersionKind.value,
      valueBytes: utf8('{"n":1}'),
      expiryMs: 0,
    };
    Array.from(writer.follow(1, [version], []));
    return count;
  });
  expect(entryCounts).toEqual([2, 1]);
});
