/** Waiters on three simulated nodes: their order, and what crashes and lost frames do to them. */
import { expect, test } from "bun:test";
import { TIMED_OUT } from "../../../src/cluster/waits/waits.ts";
import { Random } from "../../../src/core/random.ts";
import { NAMES, Queues } from "../../cluster/waits/simulated-queues.ts";
import { FIRST_SEED } from "../../seed.ts";

test("waiters of all nodes keep their order through a crash of the leader, and the push waits for them", () => {
  const cluster = new Queues();
  const { leader } = cluster;
  const [a, b] = NAMES.filter((name) => name !== leader);
  const waiters = [a, leader, b, b, a, b].map((name) => {
    const waiter = cluster.block(name, "blpop k 0");
    cluster.settle(100);
    return waiter;
  });
  const popped = () => waiters.map(({ result }) => result?.reply[1] ?? "-").join("");
  cluster.ask(b, "rpush k 0");
  expect(popped()).toBe("0-----");
  cluster.nodes[leader].kill();
  cluster.settle(2_000);
  cluster.ask(a, "rpush k 2 3 4");
  expect(popped()).toBe("0-234-");
});

test("a silent node delays the push by 50 ms, and the other waiters until its session ends", () => {
  const cluster = new Queues();
  const { leader } = cluster;
  const [silent, other] = NAMES.filter((name) => name !== leader);
  const [first, second] = [silent, other].map((name) => {
    const waiter = cluster.block(name, "blpop k 0");
    cluster.settle(20);
    return waiter;
  });
  for (const name of [leader, other])
    for (const [from, to] of [
      [name, silent],
      [silent, name],
    ])
      cluster.wire.block(from, to);
  const sinceMs = cluster.scheduler.nowMs;
  cluster.ask(leader, "rpush k 1");
  expect(Math.round((cluster.scheduler.nowMs - sinceMs) / 10)).toBe(5);
  cluster.until(() => second.result !== null);
  cluster.ask(leader, "rpush k 2");
  cluster.wire.healAll();
  cluster.until(() => first.result !== null);
  expect([first.result.reply, second.result.reply]).toEqual([
    ["k", "2"],
    ["k", "1"],
  ]);
});

test("a waiter that stops while there is no leader pops nothing afterwards", () => {
  const cluster = new Queues();
  const { leader } = cluster;
  const name = NAMES.find((one) => one !== leader);
  const waiter = cluster.block(name, "blpop k 0");
  cluster.settle(20);
  cluster.nodes[leader].kill();
  cluster.settle(20);
  cluster.on(name, () => waiter.call.stop(TIMED_OUT));
  cluster.settle(2_000);
  cluster.ask(name, "rpush k 1");
  expect([waiter.result, cluster.ask(name, "llen k")]).toEqual([TIMED_OUT, 1]);
});

test("an element that arrives between a waiter's look and its joining wakes it", () => {
  const cluster = new Queues();
  const { leader } = cluster;
  const name = NAMES.find((one) => one !== leader);
  cluster.block(leader, "blpop other 0");
  cluster.wire.slowDown(name, leader, { min: 5, max: 5 });
  const waiter = cluster.block(name, "blpop k 0");
  cluster.until(() => cluster.nodes[name].coordinator.waits.blockedCount === 1);
  cluster.ask(leader, "rpush k 1");
  cluster.settle(100);
  expect(waiter.result?.reply).toEqual(["k", "1"]);
});

test("a pop whose answer is lost with its leader gets its element, and is not repeated", () => {
  const cluster = new Queues();
  const { leader } = cluster;
  const [name, other] = NAMES.filter((one) => one !== leader);
  const waiter = cluster.block(name, "blpop k 0");
  cluster.settle(100);
  const { shard } = cluster.nodes[leader].coordinator.buckets.ref("q");
  const applied = () => cluster.nodes[leader].coordinator.status.shards()[shard].appliedIndex;
  const popIndex = applied() + 2;
  cluster.submit(leader, "rpush k 1 2", () => undefined);
  cluster.until(() => applied() === popIndex);
  cluster.wire.block(leader, name);
  cluster.nodes[leader].kill();
  cluster.until(() => waiter.result !== null);
  expect([waiter.result.reply, cluster.ask(other, "lrange k 0 -1")]).toEqual([["k", "1"], ["2"]]);
});

test.each([FIRST_SEED, FIRST_SEED + 1])("under faults no element is popped twice or left, seed %d", (seed) => {
  const [cluster, random] = [new Queues(seed), new Random(seed)];
  const [popped, pushed] = [[], []];
  /** Each unknown pop, and each consumer of a killed node, may take one element with it. */
  let lossMax = 0;
  const consume = (name: string, timeout: number): void =>
    void cluster.block(name, `blpop a b ${timeout}`, (result) => {
      if (result.kind === "error") lossMax += result.code === "UNKNOWN_OUTCOME" ? 1 : 0;
      else if (result.reply.form !== "nullArray") popped.push(result.reply[1]);
      // A consumer with a timeout would hide a lost wake-up at the end.
      if (timeout === 0 || pushed.length < 30) consume(name, timeout);
    });
  const startConsumers = (name: string): void => {
    for (const timeout of [0, 0.05]) consume(name, timeout);
  };
  for (const name of NAMES) startConsumers(name);
  for (let step = 0; step < 60; step++) {
    const name = NAMES[random.below(3)];
    cluster.submit(
      name,
      `rpush ${"ab"[random.below(2)]} ${step}`,
      (result) => result.kind === "reply" && pushed.push(`${step}`),
    );
    cluster.settle(random.fraction() * 4);
    const victim = (random.below(2) === 0 ? cluster.leader : name) ?? name;
    if (step % 10 === 3) cluster.wire.cutStreams(victim);
    if (step % 10 === 9) {
      cluster.nodes[victim].kill();
      lossMax += 2;
      cluster.settle(random.below(800));
      cluster.start(victim);
      cluster.until(() => cluster.nodes[victim].coordinator.buckets.ref("q").id !== 0);
      startConsumers(victim);
    }
  }
  cluster.settle(5_000);
  expect([cluster.ask("n1", "llen a"), cluster.ask("n1", "llen b")]).toEqual([0, 0]);
  expect(popped.length).toBe(new Set(popped).size);
  expect(pushed.filter((element) => !popped.includes(element)).length).toBeLessThanOrEqual(lossMax);
  expect(popped.length).toBeGreaterThan(20);
});
