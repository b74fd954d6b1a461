/** The life of a job, as a table. */
import { expect, test } from "bun:test";
import { AssertionError } from "../../../src/core/assert.ts";
import { addedJob, isSuspect, jobAfter, stateOf } from "../../../src/modules/queues/node/transitions.ts";
import { Stage, timedPlace, timeOfPlace } from "../../../src/record/job-format.ts";

const NOW = 1000;
const LEASE = `${Stage.running}fourteen bytes`;
const FORMER = timedPlace(Stage.waiting, 400, 7);
const TAKEN = { kind: "taken", lease: LEASE, leaseMs: 30, attempts: 5 };

const waiting = (attempt, attempts) => ({
  place: FORMER,
  entry: { attempt, attempts, valueBytes: 9, leaseEndMs: 0, note: "" },
});
const running = (attempt, attempts) => ({
  place: LEASE,
  entry: { attempt, attempts, valueBytes: 9, leaseEndMs: 900, note: FORMER },
});
const failed = (attempt, attempts) => ({ ...waiting(attempt, attempts), place: timedPlace(Stage.failed, 500) });

function shown(job) {
  if (job === null) return "gone";
  const { place, entry } = job;
  const state = stateOf(place, NOW);
  expect([entry.valueBytes, entry.leaseEndMs > 0]).toEqual([9, state === "running"]);
  const time = state === "running" ? entry.leaseEndMs : timeOfPlace(place);
  const note = entry.note === FORMER ? "its former place" : entry.note.slice(0, 19);
  const isWaitingSuspect = state === "waiting" && isSuspect(entry);
  return [`${state} ${time}`, `${entry.attempt}/${entry.attempts}`, note, isWaitingSuspect && "suspect"]
    .filter(Boolean)
    .join(", ");
}

// biome-ignore format: a table
test.each([
  ["a first take counts a run, and sets the attempts", waiting(0, 0), TAKEN, "running 1030, 1/5, its former place"],
  ["a take keeps the attempts of the producer", waiting(1, 3), TAKEN, "running 1030, 2/3, its former place"],
  ["a repeated take counts no further run", running(1, 3), TAKEN, "running 1030, 1/3, its former place"],
  ["a renewal moves the end of the lease", running(1, 3), { kind: "renewed", leaseMs: 50 }, "running 1050, 1/3, its former place"],
  ["a finished job is deleted", running(1, 3), { kind: "done" }, "gone"],
  ["a repeated job is delayed with its error", running(2, 3), { kind: "repeated", error: "E", delayMs: 5 }, "delayed 1005, 2/3, E"],
  ["without a delay it is due at once", running(2, 3), { kind: "repeated", error: "E", delayMs: 0 }, "waiting 1000, 2/3, E"],
  ["a failed job keeps its error", running(1, 3), { kind: "failed", error: "E" }, "failed 1000, 1/3, E"],
  ["a returned job gets back its place and its attempt", running(2, 3), { kind: "returned", former: FORMER }, "waiting 400, 1/3"],
  ["without a valid former place it is due at once", running(0, 3), { kind: "returned", former: LEASE }, "waiting 1000, 0/3"],
  ["a first lost lease makes the job due", running(1, 3), { kind: "leaseEnded" }, "waiting 900, 1/3, the lease has ended"],
  ["a second one makes it a suspect", running(2, 3), { kind: "leaseEnded" }, "waiting 900, 2/3, the lease has ended, suspect"],
  ["the last one fails it", running(3, 3), { kind: "leaseEnded" }, "failed 900, 3/3, the lease has ended"],
  ["a retried job has all its attempts", failed(3, 3), { kind: "retried" }, "waiting 1000, 0/3"],
  ["a waiting job can be removed", waiting(0, 3), { kind: "removed" }, "gone"],
  ["a failed job can be removed", failed(3, 3), { kind: "removed" }, "gone"],
])("%s", (_, job, event, expected) => {
  expect(shown(jobAfter(job, event, NOW))).toBe(expected);
});

test("a lost lease after an error of the handler counts as a first one", () => {
  const lose = (job) => jobAfter(jobAfter(job, TAKEN, 0), { kind: "leaseEnded" }, NOW);
  const once = lose(jobAfter(running(1, 5), { kind: "repeated", error: "E", delayMs: 0 }, NOW));
  expect([once, lose(once)].map(({ entry }) => isSuspect(entry))).toEqual([false, true]);
});

test.each([3, 4, 5, 9])("a job with %d attempts is a suspect before a second lost lease can fail it", (attempts) => {
  for (let errorCount = 0; errorCount <= attempts - 2; errorCount++) {
    let job = waiting(0, attempts);
    const run = (event) => (job = jobAfter(jobAfter(job, TAKEN, 0), event, NOW));
    for (let i = 0; i < errorCount; i++) run({ kind: "repeated", error: "E", delayMs: 0 });
    while (job.entry.attempt < attempts - 1) run({ kind: "leaseEnded" });
    expect([errorCount, isSuspect(job.entry)]).toEqual([errorCount, true]);
  }
});

test.each([
  ["waiting", waiting(1, 3), "taken removed"],
  ["running", running(1, 3), "taken renewed repeated failed returned leaseEnded done removed"],
  ["failed", failed(3, 3), "retried removed"],
  ["misplaced", { ...waiting(1, 3), place: "anything" }, "removed"],
])("a %s job takes only the events of its arrows", (_, job, expected) => {
  const isTaken = (kind) => {
    try {
      jobAfter(job, { ...TAKEN, kind, error: "E", delayMs: 0, former: FORMER }, NOW);
      return true;
    } catch (cause) {
      expect(cause).toBeInstanceOf(AssertionError);
      return false;
    }
  };
  const kinds = "taken renewed repeated failed returned leaseEnded retried done removed".split(" ");
  expect(kinds.filter(isTaken).join(" ")).toBe(expected);
});

test("a new job is delayed until its time", () => {
  expect([NOW, NOW + 1].map((dueMs) => shown(addedJob(dueMs, 0, 4, 9)))).toEqual([
    "waiting 1000, 0/4",
    "delayed 1001, 0/4",
  ]);
});
