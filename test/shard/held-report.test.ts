/** A report of applied entries wakes main only if main waits for it, or after a short time. */
import { expect, test } from "bun:test";
import { HeldReport } from "../../src/shard/held-report.ts";

const applied = (appliedIndex, more = {}) => ({ type: "applied", appliedIndex, results: [], system: [], ...more });
const PERSISTED = { type: "persisted", lastIndex: 9, lastTerm: 1 };

/** Holds the report of entry 2. */
function holding() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const sent = [];
  const report = new HeldReport(clock, (reply) => sent.push(reply));
  report.noteRequest({ type: "append", mayHoldReports: true });
  report.reply(applied(1));
  clock.nowMs = 3;
  report.reply(applied(2));
  report.sendIfDue();
  expect(sent).toEqual([]);
  return { clock, sent, report };
}

test.each([PERSISTED, applied(3, { results: [{}] }), applied(3, { system: [{}] })])(
  "the newest report leaves before the reply %j",
  (reply) => {
    const { sent, report } = holding();
    report.reply(reply);
    expect(sent).toEqual([applied(2), reply]);
  },
);

test.each([{ type: "commit" }, { type: "append", mayHoldReports: false }])(
  "the request %j ends the hold",
  (request) => {
    const { sent, report } = holding();
    report.noteRequest(request);
    report.reply(applied(3));
    expect(sent).toEqual([applied(2), applied(3)]);
  },
);

test("a later report does not extend the hold", () => {
  const { clock, sent, report } = holding();
  expect(report.dueInMs).toBe(12);
  clock.nowMs = 15;
  report.sendIfDue();
  expect(sent).toEqual([applied(2)]);
  expect(report.dueInMs).toBe(Number.POSITIVE_INFINITY);
});
