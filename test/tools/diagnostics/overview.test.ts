/** Rates and findings, from the figures of a healthy cluster into which one fault at a time is put. */
import { expect, test } from "bun:test";
import { TopScreen } from "../../../src/cli/terminal/top-screen.ts";
import { ElectionCounts } from "../../../src/cluster/group/group-state.ts";
import { withSample } from "../../../src/console/live.ts";
import { lagReportOf } from "../../../src/core/reports/lag-report.ts";
import { LATENCY_BOUNDS_MS, STORAGE_FIGURES } from "../../../src/core/reports/node-figures.ts";
import { CatchUp } from "../../../src/core/reports/catch-up.ts";
import { diagnose } from "../../../src/tools/diagnostics/diagnosis.ts";
import { growthText } from "../../../src/tools/diagnostics/growth-text.ts";
import { noticesIn } from "../../../src/tools/diagnostics/notices.ts";
import { overviewOf } from "../../../src/tools/diagnostics/overview.ts";

const NAMES = ["n1", "n2", "n3"];
const times = (count: number, ms: number) => ({
  count,
  sumMs: count * ms,
  counts: LATENCY_BOUNDS_MS.map((bound) => (bound === ms ? count : 0)),
});

/** Each node serves 100 reads a second. */
function figuresAt(seconds: number, leaders = NAMES) {
  const reads = times(100 * seconds, 10);
  const shardsOf = (name: string) =>
    leaders.map((leader, shard) => ({
      ...{ shard, leader, role: leader === name ? "leader" : "follower", term: 1, voters: NAMES, learners: [] },
      ...{ readable: true, disk: "well", quarantined: 0, lags: [], levels: [], differing: [], recentLeaderChanges: 0 },
      ...{ writeTimes: times(10 * seconds, 1), syncTimes: times(10 * seconds, 1) },
      storage: Object.fromEntries(STORAGE_FIGURES.map((figure) => [figure, 0])),
    }));
  const reportOf = (name: string) => ({
    ...{ version: "1.0.0", bunVersion: "1.4.4", timeMs: 0, uptimeMs: 1000 * seconds, cpuMs: 250 * seconds },
    ...{ openFiles: 50, openFilesMax: 65_536, disk: { freeBytes: 1e11 }, connections: { open: 1, max: 100 } },
    ...{ mappedFiles: 0, mappedFilesMax: 49_147, electionMs: 1000, leaderPriority: 1, keys: [], cores: 0 },
    memoryBytes: { tableIndexes: 0 },
    memoryUse: { plannedBytes: 0, anonymousBytes: 0, limitBytes: 2 ** 34 },
    ...{
      addresses: {},
      peers: [],
      errors: {},
      figures: {},
      totals: { read: reads, write: times(0, 1) },
      shards: shardsOf(name),
      threads: [],
    },
    operations: [{ protocol: "resp", command: "get", bucket: "shop", kind: "read", latencies: reads }],
  });
  const nodes = NAMES.map((name) => ({ name, problem: null, roundTripMs: 1, clockAheadMs: 0, report: reportOf(name) }));
  return { node: "n1", nodes };
}

test("rates add up over nodes, without one that has restarted", () => {
  const now = figuresAt(12);
  expect(overviewOf(null, now).opsPerSecond).toBeNull();
  now.nodes[2] = figuresAt(1).nodes[2];
  expect(overviewOf(figuresAt(10), now)).toMatchObject({
    ...{ health: "healthy", opsPerSecond: 200, readP50Ms: 7.5, writeP99Ms: null },
    nodes: [{ cpu: 0.25, leads: 1 }, { opsPerSecond: 100 }, { opsPerSecond: null }],
    buckets: [{ name: "shop", readsPerSecond: 200 }],
  });
});

test("the history of the charts is bounded, and ascends after the clock was set back", () => {
  let history = [];
  for (let second = 0; second < 3600; second++) history = withSample(history, { timeMs: 1000 * second, values: {} });
  expect(history.length).toBe(300);
  expect(withSample(history, { timeMs: 5, values: {} }).length).toBe(1);
});

const findingsOf = (now): string[] =>
  diagnose(figuresAt(999), now).flatMap(({ check, findings }) =>
    findings.map(({ message, advice }) => `${check}: ${message} ${advice}`),
  );

test.each([
  ["member", { report: null, problem: "timeout" }, /^members: n2 does not answer.*If it runs.*refuse/],
  ["member", { report: null, problem: "timeout", state: "leaving" }, /^members: n2 is being removed.*cluster status$/],
  ["member", { clockAheadMs: -900 }, /^clock-skew: .* n2 is 900 ms behind.*NTP/],
  ["member", { report: null, problem: "outdated" }, /^versions: .* release on n2/],
  ["report", { version: "1.1.0" }, /^versions: .*1.0.0.* on n1, n3; 1.1.0.* on n2/],
  ["report", { peers: [{ name: "n3", connected: false }] }, /^members: n2 cannot reach n3/],
  ["report", { openFilesMax: 1024 }, /^file-limits: .*ulimit -n 65536/],
  ["report", { mappedFiles: 49_147, mappedFilesMax: 49_147 }, /^file-limits: .*vm.max_map_count=1048576/],
  ["report", { openFiles: 60_000 }, /^file-limits: .*ulimit -n 131072/],
  ["report", { disk: { freeBytes: 1e8 } }, /^disk-space: .*95.4 MiB free/],
  ["report", { certificateExpiryMs: 86_400_000 }, /^certificates: .*in 1 d/],
  [
    "report",
    { certificateExpiryMs: 76_000, expiringCertificate: { kind: "authority", subject: "CN=old", path: "ca.pem" } },
    /^certificates: The authority that n2 depends on \(CN=old in ca.pem\) expires in .*Change the authority/,
  ],
  ["shard", { syncTimes: { count: 10_000, sumMs: 12_000 } }, /^disk-speed: .*n2.*68.7 ms/],
  ["shard", { disk: "slow" }, /^disk-speed: .*n2/],
  ["shard", { disk: "hung" }, /^disk-speed: The disk of n2 hangs/],
  [
    "report",
    { electionMs: 300, peers: [{ name: "n3", connected: true, roundTripMs: 250 }] },
    /^distance: .*n2 to n3 takes 250 ms.*electionMs = 1500/,
  ],
  ["shard", { disk: "full" }, /^disk-space: .*n2 is full/],
  ["shard", { quarantined: 2 }, /^storage: n2 has 2 damaged files/],
  ["shard", { readable: false }, /^replication: .*no leader of shard 1. All members answer/],
  ["shard", { lags: [{ name: "n3", entries: 20_000 }] }, /^replication: n3 is 20,000 entries behind/],
  ["storage", { tableBytes: 2 ** 30 }, /^shard-balance: .*shard 1 holds 1 GiB/],
])("%s with %j gives one finding", (part, fault, finding) => {
  const now = figuresAt(1000);
  const member = now.nodes[1];
  const shard = member.report.shards[1];
  Object.assign({ member, report: member.report, shard, storage: shard.storage }[part], fault);
  expect(findingsOf(now)).toEqual([expect.stringMatching(finding)]);
});

test("the advice for a member that is down begins with the state of the data, if all shards have a leader", () => {
  const adviceWith = (leaders: string[], voters = NAMES): string => {
    const now = figuresAt(1000, leaders);
    Object.assign(now.nodes[2], { report: null, problem: "unreachable" });
    for (const { report } of now.nodes.slice(0, 2)) report.shards[1].voters = voters;
    return diagnose(null, now)[0].findings[0].advice;
  };
  const available = "All data is available. One more failure can stop the reads and writes";
  expect(adviceWith(["n1", "n2"])).toStartWith(`${available} until a node is back. Start n3`);
  expect(adviceWith(["n1", "n2"], [...NAMES, "n4", "n5"])).toStartWith(`${available} of shard 0 until`);
  expect(adviceWith(["n1", "n3"])).toStartWith("Start n3");
});

test("a member that is far behind is an error only if it does not catch up, whichever node knows that", () => {
  const now = figuresAt(1000);
  now.nodes[1].report.shards[1].lags = [{ name: "n3", entries: 20_000 }];
  const lagging = (cause) => [{ name: "n3", ...lagReportOf("n3", [{ shard: 1, node: 3, entries: 20_000, cause }]) }];
  now.nodes[0].report.lagging = lagging(undefined);
  expect([findingsOf(now), noticesIn(null, now).map(({ message }) => message)]).toEqual([
    [],
    ["n3 is catching up in shard 1: it is 20,000 entries behind."],
  ]);
  now.nodes[1].report.lagging = lagging("mtu");
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^replication: n3 does not catch up in shard 1: .*MTU/)]);
  now.nodes[1].report.lagging = lagging("constructor");
  expect(findingsOf(now)).toEqual([expect.stringContaining('names the cause "constructor"')]);
});

test("a member that is connected but sends no figures may lose large packets", () => {
  const now = figuresAt(1000);
  now.nodes[0].report.peers = [{ name: "n2", connected: true }];
  Object.assign(now.nodes[1], { report: null, problem: "timeout" });
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^members: n2 does not answer.*MTU/)]);
});

test("leaders are compared only among equal priorities", () => {
  const now = figuresAt(1000, ["n1", "n1", "n1"]);
  now.nodes[0].report.leaderPriority = 1;
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^leader-balance: /)]);
  now.nodes[0].report.leaderPriority = 2;
  expect(findingsOf(now)).toEqual([]);
});

test("a round trip of a third of the election timeout is shown, and is no finding", () => {
  const now = figuresAt(1000);
  Object.assign(now.nodes[0].report, { electionMs: 300, peers: [{ name: "n3", connected: true, roundTripMs: 100 }] });
  expect(findingsOf(now)).toEqual([]);
  expect(overviewOf(null, now).nodes.map(({ roundTripMs }) => roundTripMs)).toEqual([null, null, 100]);
});

test("a cluster time that is ahead of all clocks gives one finding", () => {
  const now = figuresAt(1000);
  for (const { report } of now.nodes) report.figures = { ...report.figures, clock_behind_ms: 3_600_000 };
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^clock-skew: The cluster time is .* ahead of every/)]);
});

test("an encrypted node draws warnings for plain members and for its ports without TLS", () => {
  const now = figuresAt(1000);
  Object.assign(now.nodes[0].report, { encryption: { plainPorts: [] } });
  Object.assign(now.nodes[1].report, { encryption: { plainPorts: ["peer"] } });
  expect(findingsOf(now)).toEqual([
    expect.stringMatching(/^encryption: n2 .* no TLS: peer/),
    expect.stringMatching(/^encryption: n3 stores its data unencrypted/),
  ]);
});

test("a slow answer is no clock skew, and uneven leaders get a command", () => {
  const now = figuresAt(1000);
  Object.assign(now.nodes[1], { clockAheadMs: 400, roundTripMs: 800 });
  expect(findingsOf(now)).toEqual([]);
  expect(findingsOf(figuresAt(1000, ["n1", "n1", "n2"]))).toEqual([expect.stringMatching(/cluster transfer 0 n3$/)]);
});

/** Each shard has a worker, and those of n2 are busy for these shares of the time. */
function capacityAdvice(cores: number, shares: number[]): string[] {
  const [earlier, now] = [999, 1000].map((seconds) => {
    const figures = figuresAt(seconds, NAMES.slice(0, shares.length));
    const { report } = figures.nodes[1];
    const threads = shares.map((share) => ({ rings: {}, cpuMs: 1000 * seconds * share }));
    Object.assign(report, { cores, threads, cpuMs: threads.reduce((sum, one) => sum + one.cpuMs, report.cpuMs) });
    for (const shard of report.shards) shard.thread = shard.shard;
    return figures;
  });
  const { findings } = diagnose(earlier, now).find(({ check }) => check === "capacity");
  return findings.map(({ message, advice }) => `${message} ${advice}`);
}

test("a busy thread beside an idle core gets the command that helps", () => {
  expect(capacityAdvice(8, [0.95])).toEqual([expect.stringMatching(/shard 0 limits n2: it is 95 % .* shards 4$/)]);
  expect(capacityAdvice(8, [0.1, 0.9])).toEqual([expect.stringMatching(/shard 1 limits .* Spread .* shards 2$/)]);
  expect([capacityAdvice(8, [0.5]), capacityAdvice(2, [0.95]), capacityAdvice(4, [0.9, 0.9, 0.9])].flat()).toEqual([]);
});

test("a node without data is a finding only if there are too few replicas for it", () => {
  const withFourth = (leaders: string[]) => {
    const now = figuresAt(1000, leaders);
    now.nodes.push({ ...now.nodes[2], name: "n4" });
    return findingsOf(now);
  };
  expect(withFourth(["n1"])).toEqual([expect.stringMatching(/^capacity: n4 holds no data.* cluster shards 4$/)]);
  expect(withFourth(["n1", "n2"])).toEqual([]);
});

test("the progress of a growth begins with the time left", () => {
  const move = { bucket: "b", phase: "copying", round: 1, keysCopied: 1000, keysExpected: 4000 };
  const progress = { shardCount: 4, wantedCount: 4, move, queued: ["c"], msLeft: 12_300, openTickets: [1] };
  expect(growthText(progress)).toBe(
    "Growing to 4 shards, about 12 s left: 'b' has copied 1,000 of about 4,000 keys; 1 bucket waiting.",
  );
});

const noticesOf = (now, earlier = figuresAt(999)): string[] =>
  noticesIn(earlier, now).map(({ topic, message, advice }) => `${topic}: ${message} ${advice}`);

/** Sets the times for which the main thread of n2 has run, and has waited for a core. */
function withWait(figures, ranMs: number, waitedMs: number) {
  figures.nodes[1].report.mainThread = { ranMs, waitedMs };
  return figures;
}

test.each(["snapshot", "history", "purge"])(
  "much space that is held (%s) gives a notice, and changes no check",
  (holder) => {
    const now = figuresAt(1000);
    for (const { report } of now.nodes) for (const { storage } of report.shards) storage.tableBytes = 1e8;
    const { storage } = now.nodes[1].report.shards[0];
    storage[`${holder}HeldBytes`] = 2e7;
    expect(noticesOf(now)).toEqual([]);
    storage[`${holder}HeldBytes`] = 9e7;
    expect(noticesOf(now)).toEqual([expect.stringMatching(new RegExp(`^space: .* on n2 .*${holder}`))]);
    expect(diagnose(figuresAt(999), now).flatMap(({ findings }) => findings)).toEqual([]);
  },
);

test("frequent elections give one notice, and change no check", () => {
  const now = figuresAt(1000);
  for (const { report } of now.nodes) for (const shard of report.shards) shard.recentLeaderChanges = 4;
  expect(noticesOf(now)).toEqual([]);
  now.nodes[0].report.shards[2].recentLeaderChanges = 31;
  now.nodes[1].report.shards[2].recentLeaderChanges = 30;
  expect(noticesOf(now)).toEqual([expect.stringMatching(/^elections: .* shard 2 .* 31 .*electionMs/s)]);
  expect(findingsOf(now)).toEqual([]);
});

test("memory without headroom gives a notice, and changes no check", () => {
  const MIB = 2 ** 20;
  const using = (plannedMib: number, usedMib: number, limitBytes: number, isPlanTooSmall = false) => {
    const now = figuresAt(1000);
    now.nodes[1].report.isPlanTooSmall = isPlanTooSmall;
    now.nodes[1].report.memoryUse = { plannedBytes: plannedMib * MIB, anonymousBytes: usedMib * MIB, limitBytes };
    expect(findingsOf(now)).toEqual([]);
    return noticesOf(now);
  };
  expect(using(512, 500, 768 * MIB)).toEqual([]);
  expect(using(768, 100, 768 * MIB)).toEqual([expect.stringMatching(/^memory: n2 plans .* at most 512MiB/)]);
  expect(using(0, 700, 768 * MIB)).toEqual([expect.stringMatching(/^memory: n2 uses 700/)]);
  expect(using(512, 500, 4096 * MIB, true)).toEqual([
    expect.stringMatching(/^memory: n2 slows .*\. Raise memoryBytes/),
  ]);
  expect(using(512, 700, 768 * MIB, true)).toEqual([expect.stringMatching(/^memory: n2 slows .*more memory, and/)]);
});

test("indexes of tables that outgrow a quarter of the plan give a notice", () => {
  const MIB = 2 ** 20;
  const using = (indexMib: number, plannedMib: number) => {
    const now = figuresAt(1000);
    now.nodes[1].report.memoryBytes = { tableIndexes: indexMib * MIB };
    now.nodes[1].report.memoryUse = { plannedBytes: plannedMib * MIB, anonymousBytes: 0, limitBytes: 1536 * MIB };
    return noticesOf(now);
  };
  expect(using(128, 512)).toEqual([]);
  expect(using(129, 512)).toEqual([expect.stringMatching(/^memory: The filters and indexes .* n2 .* 516MiB/)]);
  expect(using(256, 0)).toEqual([]);
  expect(using(257, 0)).toHaveLength(1);
});

test("a stalled change of members gives one notice, and changes no check", () => {
  const now = figuresAt(1000);
  for (const { report } of now.nodes) report.stalls = [{ name: "n3", stall: "The removal of n3 has stalled." }];
  expect(noticesOf(now)).toEqual([expect.stringMatching(/^progress: The removal of n3 .* not connected/)]);
  expect(findingsOf(now)).toEqual([]);
});

test("a node that waits for a core gives a notice, also among nodes that do not report their waits", () => {
  const now = withWait(figuresAt(1000), 1_050, 1_800);
  const earlier = withWait(figuresAt(999), 1_000, 1_000);
  expect(noticesOf(now, earlier)).toEqual([expect.stringMatching(/^processor: n2 .* 80 % .* more cores/)]);
  expect(diagnose(earlier, now).filter(({ status }) => status !== "ok")).toEqual([]);
});

test.each([
  ["shares its cores with a few others", 1_400, 1_550],
  ["is idle, and waits briefly", 1_001, 1_020],
])("a node that %s gives no notice", (_, ranMs, waitedMs) => {
  expect(noticesOf(withWait(figuresAt(1000), ranMs, waitedMs), withWait(figuresAt(999), 1_000, 1_000))).toEqual([]);
});

test.each([[{ syncTimes: { count: 10_000, sumMs: 12_000 } }], [{ disk: "slow" }]])(
  "slow writes with %j on a starved node stay a warning, but not about the disk",
  (fault) => {
    const earlier = withWait(figuresAt(999), 1_000, 1_000);
    const now = withWait(figuresAt(1000), 1_050, 1_800);
    Object.assign(now.nodes[1].report.shards[1], fault);
    const [check, ...others] = diagnose(earlier, now).filter(({ status }) => status !== "ok");
    expect([check.check, check.status, others]).toEqual(["disk-speed", "warning", []]);
    expect(JSON.stringify(check.findings)).toMatch(/processor.*more cores/);
    expect(JSON.stringify(check.findings)).not.toContain("SSD");
  },
);

test("starvation in the past explains a past slow write, but not syncs that are slow now", () => {
  const earlier = withWait(figuresAt(999), 20_000, 600_000);
  const adviceFor = (fault): string => {
    const now = withWait(figuresAt(1000), 20_100, 600_001);
    Object.assign(now.nodes[1].report.shards[1], fault);
    expect(noticesOf(now, earlier)).toEqual([expect.stringMatching(/^processor: .*since its start/)]);
    return diagnose(earlier, now).flatMap(({ findings }) => findings)[0].advice;
  };
  expect(adviceFor({ disk: "slow" })).not.toContain("SSD");
  expect(adviceFor({ syncTimes: { count: 10_000, sumMs: 12_000 } })).toContain("SSD");
});

test.each([
  ["member", { report: null, problem: "timeout" }, "n2 does not answer"],
  ["shard", { disk: "slow" }, "the disk of n2 is slow"],
  ["shard", { disk: "full" }, "the disk of n2 is full"],
  ["shard", { quarantined: 2 }, "n2 has 2 damaged files"],
  ["shard", { differing: ["n3"] }, "replicas of shard 1 differ"],
  ["report", { quorum: { shard: null, damage: { lacking: [1] } } }, "n2 is refilling quorum buckets"],
])("top says why %s with %j is degraded", (part, fault, reason) => {
  const now = figuresAt(1000, ["n1", "n3"]);
  const member = now.nodes[1];
  Object.assign({ member, report: member.report, shard: member.report.shards[1] }[part], fault);
  const view = overviewOf(figuresAt(999), { ...now, cluster: "c" });
  expect(view).toMatchObject({ health: "degraded", reasons: [reason] });
  expect(JSON.stringify(new TopScreen(view).lines({ columns: 80, rows: 24 }))).toContain(reason);
});

test("top names a starved processor instead of the disk, and shards without a leader", () => {
  const now = withWait(figuresAt(1000), 20_000, 600_000);
  expect(overviewOf(null, now)).toMatchObject({ health: "healthy", reasons: [] });
  now.nodes[1].report.shards[0].disk = "slow";
  now.nodes[1].report.shards[1].readable = false;
  expect(overviewOf(null, now)).toMatchObject({
    health: "unavailable",
    reasons: ["no leader of shard 1", "n2 writes slowly because it lacks processor time"],
  });
});

test("a node counts the new leaders of the last ten minutes, without the first that it saw", () => {
  const counts = new ElectionCounts();
  const log = { debug() {} };
  for (let term = 1; term <= 8; term++) counts.watch({ term, role: "follower", leader: 1 }, 0, log, term * 60_000);
  expect([8, 15.5, 30].map((minute) => counts.recentLeaderChanges(minute * 60_000))).toEqual([7, 3, 0]);
});

/** All shards have committed so many entries, and n3 has applied so many of shard 1. */
function progressAt(commitIndex: number, appliedIndex = commitIndex) {
  const figures = figuresAt(1);
  for (const { report } of figures.nodes)
    for (const shard of report.shards) Object.assign(shard, { writable: true, commitIndex, appliedIndex: commitIndex });
  figures.nodes[0].report.replicationFactor = 5;
  figures.nodes[0].report.shards[1].commitIndex -= 1;
  Object.assign(figures.nodes[2].report.shards[1], { appliedIndex });
  return figures;
}

test("a member has caught up when it has applied what was committed a few reports ago", () => {
  const behind = ["n3 has not caught up in shard 1."];
  const steady = new CatchUp();
  expect(steady.obstacles(progressAt(100, 99))).toEqual(behind);
  expect(steady.obstacles(progressAt(110, 105))).toEqual([]);
  const slow = new CatchUp();
  for (let i = 1; i < 50; i++) expect(slow.obstacles(progressAt(1000 + 100 * i, 50 * i))).toEqual(behind);
});

test.each([
  ["member", { report: null, problem: "unreachable" }, "n2 does not answer."],
  ["report", { peers: [{ name: "n3", connected: false }] }, "n2 cannot reach n3."],
  ["shard", { disk: "full" }, "The disk of n2 is full."],
  ["shard", { writable: false }, "No leader accepts writes in shard 1."],
  ["shard", { voters: ["n1", "n2"], learners: ["n3"] }, "Replicas are still being added or removed in shard 1."],
  ["shard", { voters: ["n1", "n2"] }, "Replicas are still being added or removed in shard 1."],
  ["shard", { voters: ["n1", "n2", "gone"] }, "Replicas are still being added or removed in shard 1."],
  ["followed", { leader: null }, "n2 has not caught up in shard 0."],
  ["quorum", { isStarting: true }, "n2 does not serve quorum buckets yet."],
  ["quorum", { hints: [{ node: "n3", count: 2, bytes: 9 }] }, "n3 has yet to receive 2 hints of quorum buckets."],
  ["quorum", { damage: { lacking: ["carts"] } }, "n2 is refilling these quorum buckets: carts."],
  ["quorum", { sweeps: { keyCount: null, unsweptDrops: 1 } }, expect.stringContaining("n2 has dropped hints")],
])("no node may stop beside a %s with %j", (part, fault, obstacle) => {
  const now = progressAt(100);
  const layout = { phase: "settled", hosts: NAMES, holders: NAMES };
  for (const { report } of now.nodes)
    report.quorum = { epoch: 1, layout, hints: [], damage: { lacking: [] }, sweeps: { keyCount: null } };
  expect(new CatchUp().obstacles(now)).toEqual([]);
  const member = now.nodes[1];
  const { report } = member;
  Object.assign(
    { member, report, shard: report.shards[1], followed: report.shards[0], quorum: report.quorum }[part],
    fault,
  );
  expect(new CatchUp().obstacles(now)).toContainEqual(obstacle);
});

/** The figures of n3 do not arrive at n1. Each state is that of a node's link to n3. */
function withoutThird(ofFirst: string, ofSecond: string, leaders = NAMES) {
  const now = figuresAt(1000, leaders);
  for (const [i, state] of [ofFirst, ofSecond].entries())
    now.nodes[i].report.peers = [{ name: "n3", connected: state !== "down", isHeard: state === "heard" }];
  const problem =
    ofFirst === "down" ? { problem: "unreachable" } : { problem: "timeout", isHeard: ofFirst === "heard" };
  Object.assign(now.nodes[2], { report: null, ...problem });
  // A node without contact has lost its leader.
  for (const shard of now.nodes[0].report.shards)
    if (shard.leader === "n3" && ofFirst !== "heard") Object.assign(shard, { leader: null, readable: false });
  return now;
}
const noticeTexts = (now): string[] => noticesIn(null, now).map(({ message, advice }) => `${message} ${advice}`);
const behind = (name: string, shard: number) => [{ name, ...lagReportOf(name, [{ shard, node: 0, entries: 11 }]) }];

test("a leader whose large report is dropped still leads, and the MTU is named", () => {
  expect(findingsOf(withoutThird("quiet", "heard"))).toEqual([expect.stringMatching(/^members: n3 runs.*MTU.*ping/)]);
});

test("recovery is advised only if a shard has lost its majority", () => {
  const now = withoutThird("down", "down");
  Object.assign(now.nodes[1].report.shards[2], { leader: null, readable: false });
  expect(findingsOf(now).join()).toMatch(/no leader of shard 2/);
  expect(findingsOf(now).join()).not.toMatch(/recover|cannot bring back/);
  Object.assign(now.nodes[1], { report: null, problem: "unreachable" });
  expect(findingsOf(now).join()).toMatch(/cluster recover/);
});

test.each(["heard", "quiet"])("a member that advances without figures is no finding (%s)", (ofFirst) => {
  const now = withoutThird(ofFirst, "heard", ["n1", "n2"]);
  now.nodes[0].report.lagging = behind("n3", 0);
  expect([findingsOf(now), overviewOf(null, now).health]).toEqual([[], "healthy"]);
  expect(noticeTexts(now)).toEqual([
    expect.stringMatching(/^n3 .*bandwidth/),
    expect.stringMatching(/^n3 is catching/),
  ]);
});

test("a leader with a full link is named instead of the follower that waits for it", () => {
  const slow = figuresAt(1000);
  slow.nodes[2].roundTripMs = 400;
  for (const now of [withoutThird("heard", "heard"), slow]) {
    now.nodes[0].report.lagging = behind("n2", 2);
    expect([findingsOf(now), noticeTexts(now)]).toEqual([[], [expect.stringMatching(/^n3 .*shard 2.*bandwidth/)]]);
  }
});

test("a member behind one cut link is not called dead, and no end of the cut is offered a shard", () => {
  const now = withoutThird("down", "heard", ["n2", "n2", "n2"]);
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^members: n1 cannot reach n3/)]);
});

test("a member that hangs after each of its restarts is not suspected of a wrong MTU", () => {
  const now = withoutThird("quiet", "quiet", ["n1", "n2"]);
  now.nodes[1].report.peers[0].restarts = { count: 4, withinMs: 20_000 };
  expect(findingsOf(now)).toEqual([
    expect.stringMatching(/^members: n3 has restarted 4 times in the last 20 s(?!.*MTU)/),
  ]);
});

test("the verdicts of nodes on links, restarts and leaders are notices", () => {
  const now = figuresAt(1000, ["n1", "n1", "n2"]);
  const restarts = { count: 3, withinMs: 60_000 };
  now.nodes[0].report.peers = [{ name: "n3", connected: true, link: "doubted", handicap: "links", restarts }];
  const topics = noticesIn(null, now).map(({ topic }) => topic);
  expect([findingsOf(now), topics]).toEqual([[], ["restarts", "links", "leaders"]]);
});

test("a node with a full disk does not count for the balance of leaders", () => {
  const now = figuresAt(1000, ["n2", "n2", "n3"]);
  now.nodes[0].report.shards[0].disk = "full";
  expect(findingsOf(now)).toEqual([expect.stringMatching(/^disk-space: /)]);
});

test("no node may stop while a certificate has expired", () => {
  const figures = progressAt(100);
  const { report } = figures.nodes[2];
  Object.assign(report, { timeMs: 1_000, certificateExpiryMs: 1_001 });
  expect(new CatchUp().obstacles(figures)).toEqual([]);
  report.timeMs = 1_001;
  expect(new CatchUp().obstacles(figures)).toEqual([expect.stringContaining("that n3 depends on has expired")]);
});

test.each([
  ["spread", /'orders' has the most requests .* BUCKET MOVE orders SPREAD$/],
  ["shard", /'orders' .* cannot be spread.* BUCKET MOVE orders SHARD 1$/],
  ["none", /'orders' .* cannot move/],
])("the advice for a busy thread names its busiest bucket, which accepts the move %s", (moves, advice) => {
  const [earlier, now] = [999, 1000].map((seconds) => {
    const figures = figuresAt(seconds, ["n1", "n1"]);
    const { report } = figures.nodes[0];
    const operations = Object.entries({ calm: 1, orders: 5, elsewhere: 9 }).map(([bucket, rate]) => ({
      ...{ protocol: "resp", command: "get", bucket, kind: "read", latencies: times(rate * seconds, 10) },
    }));
    const places = operations.map(({ bucket }) => ({ bucket, shard: Number(bucket === "elsewhere"), moves }));
    const threads = [0.95, 0.1].map((share) => ({ rings: {}, cpuMs: 1000 * seconds * share }));
    Object.assign(report, { cores: 8, threads, operations, places });
    for (const shard of report.shards) shard.thread = shard.shard;
    return figures;
  });
  expect(diagnose(earlier, now).find(({ check }) => check === "capacity").findings[0].advice).toMatch(advice);
});

test.each([
  [0, undefined, 1],
  [0, true, 0],
  [1, true, 1],
])("all data in shard %d, with shards from cores %p, draws %d findings", (shard, hasShardsFromCores, count) => {
  const now = figuresAt(1000);
  for (const { report } of now.nodes) {
    Object.assign(report, { hasShardsFromCores });
    report.shards[shard].storage.tableBytes = 1e9;
  }
  expect(diagnose(null, now).find(({ check }) => check === "shard-balance").findings).toHaveLength(count);
});
