/** What follows an attempt that has not applied all its jobs. */
import { expect, test } from "bun:test";
import { CONFLICT } from "../../../src/keys/evaluation.ts";
import {
  DELAYS_OTHERS,
  JobHistory,
  MISREAD,
  NO_MEMORY,
  nextStep,
} from "../../../src/modules/scripts/ports/next-step.ts";
import { errorResult, OK } from "../../../src/record/result.ts";

const ERRORS = {
  "a refusal": errorResult("QUOTA_EXCEEDED", ""),
  "a cut series": OK,
  "an unknown outcome": errorResult("UNKNOWN_OUTCOME", ""),
  "a lost shard": errorResult("UNAVAILABLE", ""),
  "a fence": errorResult("FENCED", ""),
  "a conflict": CONFLICT,
  "a wrong guess": MISREAD,
  "a delay": DELAYS_OTHERS,
  "no memory": NO_MEMORY,
};

// biome-ignore format: a table
const ROWS = [
  // error              culprit    way         further facts            step
  ["an unknown outcome", "unknown", "together", { isFinal: true },       "answer"],
  ["a conflict",         "own",     "byKey",    { isFinal: true },       "answer"],
  ["a wrong guess",      "unknown", "together", {},                      "repeat"],
  ["a refusal",          "own",     "together", {},                      "answer"],
  ["a refusal",          "unknown", "together", {},                      "split into transactions"],
  ["a refusal",          "first",   "together", {},                      "move aside"],
  ["a cut series",       "first",   "together", { setbackCount: 1 },     "move aside"],
  ["a refusal",          "first",   "together", { setbackCount: 2 },     "move all aside"],
  ["a refusal",          "first",   "byKey",    {},                      "move aside"],
  ["a refusal",          "first",   "byKey",    { setbackCount: 2 },     "move aside and shrink the batch"],
  ["a refusal",          "first",   "own",      {},                      "move aside and shrink the batch"],
  ["no memory",          "own",     "together", {},                      "move aside"],
  ["no memory",          "first",   "byKey",    {},                      "move aside"],
  ["no memory",          "own",     "byKey",    {},                      "wait for memory"],
  ["a delay",            "own",     "together", {},                      "move aside"],
  ["a delay",            "own",     "byKey",    {},                      "move aside"],
  ["a delay",            "unknown", "together", {},                      "split into transactions"],
  ["a delay",            "own",     "own",      {},                      "repeat"],
  ["a lost shard",       "unknown", "byKey",    { isHasty: true },       "repeat"],
  ["a lost shard",       "unknown", "byKey",    {},                      "wait for the shard"],
  ["a fence",            "own",     "together", {},                      "wait for the shard"],
  ["a lost shard",       "own",     "together", { isOverdue: true },     "answer"],
  ["a lost shard",       "unknown", "byKey",    { isOverdue: true },     "split into attempts"],
  ["a conflict",         "own",     "byKey",    { sharedKey: "" },       "move to the shared key"],
  ["a conflict",         "own",     "byKey",    { sharedKey: null },     "repeat with locks"],
  ["a conflict",         "unknown", "together", {},                      "repeat with locks"],
  ["a conflict",         "unknown", "together", { conflictCount: 1 },    "repeat with the locks of a commit"],
  ["a conflict",         "unknown", "together", { conflictCount: 3 },    "split into transactions"],
  ["a conflict",         "own",     "together", { conflictCount: 3 },    "move aside"],
  ["a conflict",         "own",     "byKey",    { conflictCount: 14 },   "repeat with the locks of a commit"],
  ["a conflict",         "own",     "byKey",    { conflictCount: 15 },   "answer"],
  ["a conflict",         "first",   "own",      { conflictCount: 15 },   "move aside and shrink the batch"],
];

test.each(ROWS)(
  "after %s with the culprit %p in the way %s and with %j, the step is %p",
  (name, culprit, way, facts, step) => {
    const history = Object.assign(new JobHistory(), facts);
    expect(nextStep({ error: ERRORS[name], culprit, ...facts }, history, way)).toBe(step);
  },
);

test("a job that had no effect gets an error only if the error is its own", () => {
  for (const error of Object.values(ERRORS)) {
    for (const way of ["together", "byKey", "own"]) {
      for (let count = 0; count <= 16; count++) {
        const history = Object.assign(new JobHistory(), { conflictCount: count, setbackCount: count });
        for (const culprit of ["first", "unknown"])
          expect(nextStep({ error, culprit, isOverdue: true }, history, way)).not.toBe("answer");
      }
    }
  }
});
