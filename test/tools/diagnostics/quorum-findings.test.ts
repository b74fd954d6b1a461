/** The findings about quorum buckets, from the figures of a healthy ring into which one fault at a time is put. */
import { expect, test } from "bun:test";
import { quorumFindings } from "../../../src/tools/diagnostics/quorum-findings.ts";
import { HOLDER_TEXTS, phaseText, ringOf } from "../../../src/core/reports/ring-view.ts";
import { visibleFigures } from "../../../src/server/monitor/metrics.ts";

const NAMES = ["n1", "n2", "n3"];
const HOUR_MS = 3_600_000;

function healthy(phase = "settled") {
  const quorum = () => ({
    ...{ epoch: 5, sweptLayout: 2, hints: [], hintBytesMax: 1000, damage: { lacking: [] } },
    layout: { number: 2, phase, hosts: NAMES, holders: NAMES },
    buckets: [{ name: "carts", replicas: 3 }],
    placements: [{ replicas: 3, owners: [] }],
    sweeps: { keyCount: null, last: null, wholeMs: 1, wholeAgeMs: 2 * HOUR_MS, intervalMs: HOUR_MS, unsweptDrops: 0 },
    shard: { storage: { tableEntries: 900, memtableEntries: 100 } },
  });
  return {
    nodes: NAMES.map((name) => ({ name, clockAheadMs: 0, report: { operations: [], keys: [], quorum: quorum() } })),
  };
}

const findingsOf = (figures) =>
  Array.from(quorumFindings(figures, ringOf(figures)), ({ message, advice }) => `${message} ${advice}`);

test.each([
  ["member", { clockAheadMs: 0.8 * HOUR_MS }, /clock of n1 is 48 min ahead/],
  ["quorum", { hints: [{ node: "n2", count: 3, bytes: 900 }] }, /hints on n1 take 900 B of/],
  ["quorum", { damage: { lacking: ["carts"] } }, /n1 .* counts for no level/],
  ["quorum", { placements: [{ replicas: 5 }] }, /5 replicas, but only 3 nodes/],
  ["sweeps", { unsweptDrops: 7 }, /n1 has dropped 7 hints/],
  ["sweeps", { wholeAgeMs: 26 * HOUR_MS }, /tombstones stay.*sweepBytesPerSecond/],
  ["sweeps", { wholeAgeMs: 26 * HOUR_MS, last: { missed: ["n3"] } }, /tombstones stay.*missed n3/],
])("%s with %j gives one finding", (part, fault, finding) => {
  const figures = healthy();
  expect(findingsOf(figures)).toEqual([]);
  const [member] = figures.nodes;
  const { quorum } = member.report;
  Object.assign({ member, quorum, sweeps: quorum.sweeps }[part], fault);
  expect(findingsOf(figures)).toEqual([expect.stringMatching(finding)]);
});

test("a move shows the progress of each holder, and the one that it waits for", () => {
  const figures = healthy("moving");
  figures.nodes[1].report.quorum.sweptLayout = 1;
  figures.nodes[1].report.quorum.sweeps.keyCount = 250;
  figures.nodes[2].report = null;
  const ring = ringOf(figures);
  expect(phaseText(ring)).toEndWith("1 of 3 nodes done");
  expect(ring.holders.map(HOLDER_TEXTS.Progress)).toEqual([
    "done",
    expect.stringMatching(/^250 keys, about 25/),
    "waiting",
  ]);
  expect(findingsOf(figures)).toEqual([expect.stringMatching(/waits for n3.*Start it.*remove n3 --force n3/)]);
});

test("the figures name no quorum bucket that the user cannot see", () => {
  const { report } = healthy().nodes[0];
  report.quorum.damage.lacking = ["carts"];
  const shown = (sees) => JSON.stringify(visibleFigures(report, { mayEverywhere: () => false, sees: () => sees }));
  expect([shown(true).match(/carts/g).length, shown(false).match(/carts/g)]).toEqual([2, null]);
});

test("the figures name no place or group of a bucket that the user cannot see", () => {
  const places = ["own", "foreign"].map((bucket) => ({ bucket, shard: 1, group: "shop", moves: "spread" }));
  const principal = { mayEverywhere: () => false, sees: (bucket) => bucket === "own" };
  expect(visibleFigures({ ...healthy().nodes[0].report, places }, principal).places).toEqual([places[0]]);
});
