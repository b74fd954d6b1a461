/** A burst of jobs for many waiters on three simulated nodes: its round trips, and who gets which job. */
import { describe, expect, test } from "bun:test";
import { WaiterCalls } from "../../../src/cluster/waits/waiter-calls.ts";
import { TIMED_OUT } from "../../../src/cluster/waits/waits.ts";
import { bytesOfString } from "../../../src/core/bytes/bytes.ts";
import { run } from "../../../src/core/waiting.ts";
import { VersionKind } from "../../../src/record/version.ts";
import { SCALE } from "../../scale.ts";
import { countProposals } from "../proposal-count.ts";
import { NAMES, Queues } from "./simulated-queues.ts";

const TRIP_MS = 10;
const JOBS = Array.from({ length: 40 }, (_, i) => `job${10 + i}`);
const PUSH = [`rpush k ${JOBS.join(" ")}`];
const ADDS = JOBS.map((job) => `xadd k * f ${job}`);
const READ = "xreadgroup group g c count 1 block 0 streams k >";
const GROUP = "xgroup|create create k g 0 mkstream";
/** The pop of the workers, the writes that bring the jobs, and the commands before both. */
const BURSTS = [
  ["blpop other k 0", PUSH, []],
  ["blmove k busy left left 0", PUSH, []],
  ["a typed pop", PUSH, []],
  ["bzpopmin k 0", [`zadd k 1 ${JOBS.join(" 1 ")}`], []],
  [READ, ADDS, [GROUP]],
  // The deletion makes the lag of the group unknown.
  [READ.replace(" c ", " unknown-lag "), ADDS, ["xadd k 1 f v", "xadd k 2 f v", "xdel k 2", GROUP.replace("0", "1")]],
];

const jobsOf = ({ result }): string =>
  JSON.stringify(result)
    .match(/job\d+/g)
    ?.join(" ") ?? "-";

/** Starts a waiter, which is younger than all earlier ones. */
function wait(cluster: Queues, name: string, line: string) {
  const waiter = line === "a typed pop" ? popAfterNotice(cluster, name) : cluster.block(name, line);
  cluster.settle(3);
  return waiter;
}

function popAfterNotice(cluster: Queues, name: string, isAlive = true) {
  const waiter = { result: null, call: null };
  cluster.on(name, (coordinator) => {
    const { clients, buckets, waits } = coordinator;
    const bucket = buckets.ref("q");
    const popper = clients.newOrdering();
    waiter.call = { stop: () => clients.endOrdering(popper) };
    const awaited = { bucket, key: "k", kind: VersionKind.list, group: null, timeoutMs: 0, takeCount: 1, popper };
    const pop = new WaiterCalls(coordinator, popper, bucket).run(["lpop", "k"]);
    const ended = () => isAlive && run(pop, (result) => Object.assign(waiter, { result }));
    waits.prepareNotice({ ...awaited, ordering: clients.newOrdering() }).start({ blocked() {}, ended });
  });
  return waiter;
}

describe.each(["the leader", "a follower", "all nodes"])("40 workers on %s", (where) => {
  test.each(SCALE !== "small" || where === "all nodes" ? BURSTS : BURSTS.slice(0, 1))(
    "get their jobs in order within 12 round trips: %s",
    (pop, pushes, preparations) => {
      const cluster = new Queues();
      const { leader, followers, scheduler } = cluster;
      const names = { "the leader": [leader], "a follower": [followers[0]], "all nodes": NAMES }[where];
      for (const line of preparations) cluster.ask(leader, line);
      const waiters = [...JOBS, "none"].map((_, i) => wait(cluster, names[i % names.length], pop));
      cluster.setRoundTrip(TRIP_MS);
      using proposals = countProposals();
      const sinceMs = scheduler.nowMs;
      for (const line of pushes) cluster.submit(names[0], line, () => undefined);
      cluster.until(() => waiters.slice(0, -1).every(({ result }) => result !== null));
      expect((scheduler.nowMs - sinceMs) / TRIP_MS).toBeLessThanOrEqual(12);
      cluster.settle(2 * TRIP_MS);
      expect(cluster.running.reduce((sum, { coordinator }) => sum + coordinator.waits.blockedCount, 0)).toBe(1);
      cluster.settle(200);
      expect(waiters.map(jobsOf)).toEqual([...JOBS, "-"]);
      expect(proposals.count).toBe(pushes.length + JOBS.length);
    },
  );
});

test("a younger waiter on the leader gets only what the older ones leave of its COUNT", () => {
  const cluster = new Queues();
  const { leader, followers } = cluster;
  const waiters = [...followers, leader, leader].map((name) => wait(cluster, name, "blmpop 0 1 k left count 2"));
  cluster.ask(leader, "rpush k job1 job2 job3 job4 job5");
  expect(waiters.map(jobsOf)).toEqual(["job1 job2", "job3 job4", "job5", "-"]);
});

test("bursts on two keys give one job to each waiter of both", () => {
  const cluster = new Queues();
  const waiters = [...NAMES, ...NAMES].map((name, i) => wait(cluster, name, i % 2 ? "blpop a b 0" : "blpop b a 0"));
  for (const line of ["rpush a job1 job2 job3", "rpush b job4 job5 job6"]) cluster.submit("n1", line, () => undefined);
  cluster.settle(20);
  expect(waiters.map(jobsOf).sort()).toEqual([1, 2, 3, 4, 5, 6].map((i) => `job${i}`));
});

test("a silent node delays only the younger waiters of a burst, until its session ends", () => {
  const cluster = balanced();
  const { leader } = cluster;
  const [silent, other] = cluster.followers;
  const waiters = [other, silent, other, leader].map((name) => wait(cluster, name, "blpop k 0"));
  cluster.wire.block(silent, leader);
  cluster.ask(leader, "rpush k job1 job2 job3 job4");
  cluster.ask(other, "rpush k job5");
  expect(waiters.map(jobsOf)).toEqual(["job1", "-", "-", "-"]);
  cluster.until(() => waiters[2].result !== null && waiters[3].result !== null);
  expect(waiters.map(jobsOf)).toEqual(["job1", "-", "job2", "job3"]);
});

/** A cluster whose leaders are balanced, because a hand-over would end a burst. */
function balanced(): Queues {
  const cluster = new Queues();
  cluster.settle(2_000);
  return cluster;
}

describe.each(["the leader", "a follower"])("workers on %s, whose pops wait at the leader,", (where) => {
  /** Ten jobs wake ten workers, and the node of the second one is silent. Returns the last eight. */
  function behindSilentNode(cluster: Queues, pop: string) {
    const { leader } = cluster;
    const [silent, other] = cluster.followers;
    const name = where === "the leader" ? leader : other;
    for (const first of [leader, silent]) wait(cluster, first, "blpop k 0");
    const waiters = JOBS.slice(2, 10).map(() => wait(cluster, name, pop));
    cluster.wire.block(silent, leader);
    cluster.submit(leader, `rpush k ${JOBS.slice(0, 10).join(" ")}`, () => undefined);
    cluster.settle(20);
    return { name, waiters };
  }

  test.each(["blpop k 0", "blmove k busy left left 0", "a typed pop"])("take nothing after they leave: %s", (pop) => {
    const cluster = balanced();
    const { name, waiters } = behindSilentNode(cluster, pop);
    cluster.on(name, () => waiters.map(({ call }) => call.stop(TIMED_OUT)));
    cluster.settle(10);
    expect(waiters.filter(({ result }) => result === null)).toEqual([]);
    cluster.settle(2_000);
    expect(cluster.ask(name, "lrange k 0 -1")).toEqual(JOBS.slice(1, 10));
  });

  test("time out when their time is up", () => {
    const cluster = balanced();
    const { name, waiters } = behindSilentNode(cluster, "blpop k 0.08");
    cluster.settle(70);
    expect(waiters.map(({ result }) => result)).toEqual(waiters.map(() => TIMED_OUT));
    cluster.settle(2_000);
    expect(cluster.ask(name, "llen k")).toBe(9);
  });

  test("wait only for the 100 ms of their notices if the pops are typed", () => {
    const cluster = balanced();
    const { waiters } = behindSilentNode(cluster, "a typed pop");
    cluster.settle(100);
    expect(waiters.map(jobsOf)).toEqual(JOBS.slice(1, 9));
  });

  test("take nothing after they leave if a transaction has locked the key", () => {
    const cluster = balanced();
    const { leader } = cluster;
    const name = where === "the leader" ? leader : cluster.followers[0];
    const waiter = wait(cluster, name, "blpop k 0");
    cluster.setRoundTrip(TRIP_MS);
    // The lock is taken behind the push, and before the pop arrives.
    cluster.submit(leader, "rpush k job1", () => undefined);
    cluster.on(leader, ({ interactive }) =>
      interactive.hold([{ bucket: "q", key: bytesOfString("k"), isExclusive: true }], 1_000).take(false, () => {}),
    );
    cluster.settle(6 * TRIP_MS);
    cluster.on(name, () => waiter.call.stop(TIMED_OUT));
    cluster.settle(2 * TRIP_MS);
    expect(waiter.result).toBe(TIMED_OUT);
    cluster.settle(2_000);
    expect(cluster.ask(name, "llen k")).toBe(1);
  });
});

test("a client that does not pop after its notice delays the younger waiters by 100 ms", () => {
  const cluster = new Queues();
  popAfterNotice(cluster, "n1", false);
  cluster.settle(3);
  const waiters = NAMES.map((name) => wait(cluster, name, "a typed pop"));
  cluster.submit("n1", "rpush k job1 job2 job3 job4", () => undefined);
  cluster.settle(110);
  expect(waiters.map(jobsOf)).toEqual(["job1", "job2", "job3"]);
});
