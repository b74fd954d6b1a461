/** Shards are added to a simulated cluster without random faults. The weather `growth` has those. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { runCatching } from "../../../src/core/waiting.ts";
import { RaftRules } from "../../../src/sim/checks/raft-rules.ts";
import { shapeOf, wireOf } from "../../../src/sim/faults/scenario.ts";
import { addressOf } from "../../../src/sim/sim-settings.ts";
import { SimNode } from "../../../src/sim/sim-node.ts";
import { Scheduler } from "../../../src/sim/world/scheduler.ts";
import { Wire } from "../../../src/sim/world/sim-network.ts";
import { Trace } from "../../../src/sim/world/trace.ts";
import { longTest } from "../../scale.ts";

const WAIT_MS_MAX = 30_000;

function cluster() {
  const scheduler = new Scheduler(1);
  const memberNames = ["n1", "n2", "n3"];
  const shape = { ...shapeOf(new Random(1), "expiries", false), memberNames, shardCount: 1, replicationFactor: 3 };
  const wire = new Wire(scheduler, { ...wireOf(new Random(1), "expiries"), slowChance: 0 });
  const world = {
    scheduler,
    wire,
    trace: new Trace(scheduler, null),
    rules: new RaftRules(),
    shape,
    syncDelayMs: { min: 0.1, max: 1 },
  };
  const pass = (ms: number, isDone = () => false): boolean => {
    for (const limitMs = scheduler.nowMs + ms; !isDone(); ) if (!scheduler.step(limitMs)) return false;
    return true;
  };
  const until = (isDone: () => boolean): void => expect(pass(WAIT_MS_MAX, isDone), String(isDone)).toBe(true);
  const finish = (node: SimNode, start) => {
    const outcomes = [];
    scheduler.schedule(0, node.process, () => runCatching(start(node.running), (outcome) => outcomes.push(outcome)));
    until(() => outcomes.length > 0);
    return outcomes[0];
  };
  const started = (name: string): SimNode => {
    const node = new SimNode(name, world);
    node.seedName = () => "n1";
    node.start();
    return node;
  };
  const nodes = memberNames.map(started);
  until(() => nodes.every((node) => node.running.members.catalogList.replicationFactor === 3));
  const add = (count: number) => finish(nodes[0], ({ membership }) => membership.shards.add(count));
  return { nodes, pass, until, finish, started, add };
}

const countOf = (node: SimNode) => node.coordinator?.status.shardCount;

longTest("a member that is down prevents a growth, and delays one that has begun", () => {
  const { nodes, pass, until, add } = cluster();
  const [first, , last] = nodes;
  last.kill();
  expect(add(3)).toMatchObject({ code: "UNAVAILABLE", message: expect.stringContaining("n3 is down") });
  last.start();
  pass(2000);
  expect(add(3)).toBeUndefined();
  last.kill();
  pass(3000);
  expect([first.lanes.length, countOf(first), first.running.membership.shards.obstacle()]).toEqual([
    3,
    1,
    "n3 is down",
  ]);
  last.start();
  until(() => nodes.every((node) => countOf(node) === 3));
  until(() => nodes.every((node) => node.lanes.filter(({ group }) => group.accepting).length === 1));
});

test("a reserved name does not delay a growth, and its node gets replicas of the new shards when it joins", () => {
  const { nodes, until, finish, started, add } = cluster();
  expect(finish(nodes[0], ({ coordinator }) => coordinator.members.add("n4", addressOf("n4")))).toBeUndefined();
  expect(add(4)).toBeUndefined();
  until(() => nodes.every((node) => countOf(node) === 4));
  const late = started("n4");
  until(() => late.running !== null);
  expect([late.lanes.length, countOf(late)]).toEqual([4, 4]);
  until(() => late.lanes.filter(({ group }) => group.configuration.voters.includes(4)).length === 3);
});
