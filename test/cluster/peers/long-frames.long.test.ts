/** Frames that take longer than an election timeout, between real nodes in simulated time. */
import { expect, test } from "bun:test";
import { DistantCluster, getting, MIB, setting } from "../distant-cluster.ts";

/** A link of 1 Mbit/s needs a second for these bytes. */
const LONG_BYTES = 125_000;
const idOf = (node) => node.running.identity.nodeId;

function expectCalm(cluster, node, requestOf, count) {
  const { terms } = cluster;
  const others = cluster.running.map((one) => cluster.repeat(one, 1, 200, (i) => setting(`small${i}`)));
  cluster.meanOf(cluster.repeat(node, 1, 0, requestOf), count);
  expect([cluster.terms, cluster.errors]).toEqual([terms, []]);
  for (const durations of others) expect(durations).not.toBeEmpty();
}

/** Starts a long entry, lets `fault` hit the leader in its middle, and returns the time until a follower campaigns. */
function msUntilCampaign(fault, byteCount = LONG_BYTES, megabits = 1) {
  const cluster = new DistantCluster().spread(40, megabits);
  const { leader, followers, scheduler } = cluster;
  cluster.send(leader, setting("long", byteCount));
  cluster.settle(megabits === 1 ? 700 : 0);
  const faultMs = scheduler.nowMs;
  expect(cluster.leader).toBe(leader);
  fault(cluster);
  cluster.until(() => followers.some(({ lanes }) => lanes[0].group.role !== "follower"));
  const tookMs = scheduler.nowMs - faultMs;
  cluster.until(() => followers.some(({ lanes }) => lanes[0].group.accepting));
  return tookMs;
}

test("a long entry causes no election, and is sent once", () => {
  const cluster = new DistantCluster().spread(200, 1);
  const traffic = () => cluster.leader.running.transport.trafficBytes(idOf(cluster.followers[0]));
  const before = traffic();
  expectCalm(cluster, cluster.leader, (i) => setting("long", i < 2 ? LONG_BYTES : 1), 4);
  expect(traffic() - before).toBeWithin(2 * LONG_BYTES, 2.5 * LONG_BYTES);
});

test.each([
  ["request", () => setting("long", LONG_BYTES)],
  ["reply", () => getting("long")],
])("a long forwarded %s of the only follower causes no election", (_, requestOf) => {
  const cluster = new DistantCluster();
  cluster.send(cluster.leader, setting("long", LONG_BYTES));
  cluster.followers[1].kill();
  expectCalm(cluster.spread(40, 1), cluster.followers[0], requestOf, 2);
});

test.each([
  [1, 20, 1],
  [1, 20, 3],
  [4, 100, 1],
  [4, 100, 3],
])("values of %d MiB at %d Mbit/s in %d shards cause no election and no error", (mib, megabits, shardCount) => {
  const cluster = new DistantCluster({ shardCount, sizeFactor: 300 });
  // The leaders are balanced first.
  cluster.settle(20_000);
  expectCalm(cluster.spread(40, megabits), cluster.leader, (i) => setting(`long${i}`, mib * MIB), 8);
});

/** Hands the shard to a follower. Long frames enter the given links just before the follower campaigns. */
function handOverBehind(links) {
  const cluster = new DistantCluster().spread(40, 1);
  const { leader: former, followers, scheduler } = cluster;
  const roles = { former, successor: followers[0], voter: followers[1] };
  scheduler.schedule(1, former.process, () => former.lanes[0].group.succession.handOverTo(idOf(roles.successor)));
  for (const [from, to, afterMs] of links) {
    scheduler.schedule(afterMs, roles[from].process, () =>
      roles[from].running.questions.ask(idOf(roles[to]), "padding", new Uint8Array(2 * LONG_BYTES), () => undefined),
    );
  }
  return { cluster, ...roles };
}

const REQUESTS_WAIT = [
  ["successor", "former", 2],
  ["successor", "voter", 2],
];
const VOTES_WAIT = [
  ["former", "successor", 20],
  ["voter", "successor", 20],
];

test.each([
  ["the calls to campaign", [["former", "successor", 0]]],
  ["the requests for votes", REQUESTS_WAIT],
  ["the votes", VOTES_WAIT],
  ["the successor's first entries", REQUESTS_WAIT.map(([from, to]) => [from, to, 45])],
])("a hand-over causes no election while %s wait behind long frames", (_, links) => {
  const { cluster, successor } = handOverBehind(links);
  const terms = cluster.terms.map(([term]) => [term + 1]);
  const writers = cluster.running.map((node) => cluster.repeat(node, 1, 200, (i) => setting(`small${i}`)));
  cluster.settle(4_000);
  expect([cluster.leader?.name, cluster.terms, cluster.errors]).toEqual([successor.name, terms, []]);
  for (const durations of writers) expect(durations).not.toBeEmpty();
});

test("a successor that dies behind a long frame is replaced after the usual timeout", () => {
  const { cluster, successor, former, voter } = handOverBehind(VOTES_WAIT);
  cluster.settle(1_000);
  expect(successor.lanes[0].group.role).toBe("candidate");
  successor.kill();
  cluster.until(() => [former, voter].some(({ lanes }) => lanes[0].group.role !== "follower"), 600);
});

test("a leader that is cut off in the middle of a frame is replaced after the usual timeout", () => {
  const cut = ({ leader, followers, wire }) => {
    for (const { name } of followers) wire.block(leader.name, name);
  };
  expect(msUntilCampaign(cut)).toBeLessThan(600);
});

test("a trickle of bytes does not keep a leader", () => {
  expect(msUntilCampaign(() => undefined, LONG_BYTES, 0.02)).toBeLessThan(1_000);
});

test("a steady frame keeps a leader for at most two request timeouts", () => {
  expect(msUntilCampaign(() => undefined, 2 * LONG_BYTES, 0.1)).toBeWithin(9_500, 10_600);
});

test("the other traffic of a node does not hide that its group has fallen silent", () => {
  const cluster = new DistantCluster().spread(40, 1);
  const { leader, followers, scheduler } = cluster;
  leader.lanes[0].group.hasFailed = true;
  for (let ms = 0; ms < 5_000; ms += 50) {
    scheduler.schedule(ms, leader.process, () => {
      for (const to of followers)
        leader.running.questions.ask(idOf(to), "padding", new Uint8Array(5_000), () => undefined);
    });
  }
  cluster.until(() => followers.some(({ lanes }) => lanes[0].group.role !== "follower"), 1_100);
});

test("every node measures its round trips, which neither syncs nor a full link lengthen", () => {
  const cluster = new DistantCluster().spread(40, 10);
  Object.assign(cluster.world.syncDelayMs, { min: 30, max: 30 });
  cluster.repeat(cluster.leader, 4, 0, () => setting("long", LONG_BYTES));
  cluster.settle(3_000);
  for (const from of cluster.running) {
    for (const to of cluster.running.filter((node) => node !== from))
      expect(from.running.groups.distances.roundTripMs(idOf(to))).toBeWithin(40, 42);
  }
});

test("a few more milliseconds count as distance only while the nodes are idle", () => {
  const measured = [0, 3].map((callerCount) => {
    const cluster = new DistantCluster();
    cluster.repeat(cluster.leader, callerCount, 200, () => setting("k", 2_000));
    return Math.round(cluster.spread(5).leader.running.groups.distances.roundTripMs(idOf(cluster.followers[0])));
  });
  expect(measured).toEqual([5, 0]);
});
