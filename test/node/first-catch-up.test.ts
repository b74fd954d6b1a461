/** What keeps a node from having caught up. Real nodes follow the route in process/members/pods.test.ts. */
import { expect, test } from "bun:test";
import { FirstCatchUp } from "../../src/node/first-catch-up.ts";
import { CatchUp } from "../../src/core/reports/catch-up.ts";

const VOTERS = ["n1", "n2", "n3"];

/** A sound cluster with a quorum bucket, as n3 sees it after the given changes. n1 leads. */
function figuresWith(changes = [], names = VOTERS) {
  const reportOf = (name) => ({
    replicationFactor: 3,
    peers: names.filter((other) => other !== name).map((other) => ({ name: other, connected: true, isHeard: true })),
    shards: [
      {
        ...{ shard: 0, term: 1, leader: "n1", role: name === "n1" ? "leader" : "follower", voters: VOTERS },
        ...{ learners: [], readable: true, writable: true, commitIndex: 10, appliedIndex: 10, lags: [], levels: [] },
      },
    ],
    quorum: {
      ...{ epoch: 1, isStarting: false, layout: { phase: "settled", hosts: names, holders: names } },
      ...{ hints: [], damage: { lacking: [] }, sweeps: { keyCount: null, unsweptDrops: 0 } },
    },
  });
  const nodes = names.map((name) => ({ name, state: "member", problem: null, report: reportOf(name) }));
  for (const change of changes) change(nodes);
  return { node: "n3", nodes };
}

const shard = (node, fields) => (nodes) => Object.assign(nodes[node].report.shards[0], fields);
const quorum = (node, fields) => (nodes) => Object.assign(nodes[node].report.quorum, fields);
const silent = (node, problem) => (nodes) => Object.assign(nodes[node], { report: null, problem });
const link = (from, name, fields) => (nodes) =>
  Object.assign(
    nodes[from].report.peers.find((peer) => peer.name === name),
    fields,
  );
const DOWN = { connected: false, isHeard: false };
const CUT = [silent(1, "unreachable"), link(2, "n2", DOWN)];
const DEAD = [...CUT, link(0, "n2", DOWN)];
const PAUSED = [silent(1, "timeout"), link(0, "n2", { isHeard: false }), link(2, "n2", { isHeard: false })];
const LEADERLESS = { leader: null, readable: false, role: "follower" };
const ALONE = [...CUT, silent(0, "unreachable"), link(2, "n1", DOWN), shard(2, LEADERLESS)];
const BEHIND = shard(2, { appliedIndex: 9 });
const NO_VOTE = shard(0, { voters: ["n1", "n2"] });
const HINTS = quorum(0, { hints: [{ node: "n3", count: 2, bytes: 9 }] });
const MOVING = quorum(0, { layout: { phase: "moving", hosts: VOTERS, holders: VOTERS } });
const NO_HOST = quorum(0, { layout: { phase: "settled", hosts: ["n1", "n2"], holders: ["n1", "n2"] } });
const NEW = quorum(2, { layout: { phase: "moving", hosts: VOTERS, holders: VOTERS, awaitsKeys: true } });
const REFILL = quorum(2, { damage: { lacking: ["carts"] } });
const DROPS = quorum(0, { sweeps: { keyCount: null, unsweptDrops: 1 } });

/** Shows a node one report after another, as long as it asks. */
function after(...reports) {
  const timers = [];
  const clock = { after: (_, run) => timers.push(run) };
  const catchUp = new FirstCatchUp({ ofCluster: (_, done) => done(reports.shift()) }, clock);
  catchUp.start();
  while (reports.length > 0 && timers.length > 0) timers.pop()();
  return { all: catchUp.obstacles(false).join(" "), quorum: catchUp.obstacles(true).join(" "), asks: timers.length };
}

test.each([
  ["lacks an entry", [BEHIND], "n3 has not caught up in shard 0."],
  ["lacks an entry beside a dead member", [BEHIND, ...DEAD], "n3 has not caught up in shard 0."],
  ["is a learner", [NO_VOTE, shard(0, { learners: ["n3"] })], "Replicas are still being added"],
  ["has joined and has no replica yet", [NO_VOTE], "Replicas are still being added"],
  ["cannot reach a member that another one hears", CUT, "n3 cannot reach n2."],
  ["gets no figures of a member that is up", [silent(1, "timeout")], "n2 does not answer."],
  ["lacks hints", [HINTS], "n3 has yet to receive 2 hints"],
  ["lacks hints beside a dead member", [HINTS, ...DEAD], "n3 has yet to receive 2 hints"],
  ["is not in the ring yet", [NO_HOST, NEW], "Keys of quorum buckets are moving"],
  ["is new, and waits for its keys", [MOVING, NEW], "Keys of quorum buckets are moving"],
  ["refills a bucket", [REFILL], "n3 is refilling"],
])("both the route and cluster wait hold back a node that %s", (_, changes, reason) => {
  const { all } = after(figuresWith(changes));
  expect(all).toContain(reason);
  expect(all).not.toContain("carts");
  expect(new CatchUp().obstacles(figuresWith(changes))).not.toEqual([]);
});

test.each([
  ["a sound cluster", []],
  ["a dead member", DEAD],
  ["a paused member whose connections stay open", PAUSED],
  ["a member that is starting", [silent(1, "outdated")]],
  ["a member that is behind", [shard(1, { appliedIndex: 0 })]],
  ["work that cannot end without a dead member", [MOVING, NEW, REFILL, DROPS, ...DEAD]],
  [
    "a replica that is meant for a dead member",
    [shard(0, { voters: ["n1", "n4"] }), ...DEAD, link(3, "n2", DOWN)],
    [...VOTERS, "n4"],
  ],
])("%s does not hold a node back", (...[, changes, names]) => {
  expect(after(figuresWith(changes, names))).toEqual({ all: "", quorum: "", asks: 0 });
});

test.each([
  ["a move of keys to another member", [MOVING], "Keys of quorum buckets are moving"],
  ["a sweep for dropped hints", [DROPS], "n1 has dropped hints"],
  ["hints on a disk that hangs", [HINTS, shard(0, { disk: "hung" })], "The disk of n1 is hung"],
])("only cluster wait waits for %s", (_, changes, reason) => {
  expect(after(figuresWith(changes))).toEqual({ all: "", quorum: "", asks: 0 });
  expect(new CatchUp().obstacles(figuresWith(changes)).join(" ")).toContain(reason);
});

test("later lag does not count", () => {
  const reports = [[BEHIND], [], [BEHIND, HINTS]].map((changes) => figuresWith(changes));
  expect(after(...reports)).toEqual({ all: "", quorum: "", asks: 0 });
});

test("the commit index that a node knew while it was alone is no goal", () => {
  const stale = shard(2, { commitIndex: 3, appliedIndex: 3 });
  expect(after(figuresWith([...ALONE, stale]), figuresWith([stale])).all).toContain("has not caught up");
});

test("quorum buckets catch up without a majority, but not for good while the node is alone", () => {
  const leaderless = [0, 1, 2].map((node) => shard(node, LEADERLESS));
  const [alone, sound, hinted] = [ALONE, leaderless, [...leaderless, HINTS]].map((changes) => figuresWith(changes));
  expect(after(alone)).toMatchObject({ quorum: "", asks: 1 });
  expect(after(alone, hinted).quorum).toContain("2 hints");
  expect(after(sound, hinted)).toMatchObject({ quorum: "", all: expect.stringContaining("has not caught up") });
});
