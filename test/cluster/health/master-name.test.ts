/** Which member the nodes of a simulated cluster name as the master. Every time is virtual. */
import { expect, test } from "bun:test";
import { decodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { run } from "../../../src/core/waiting.ts";
import { MASTER, MASTER_KEY } from "../../../src/record/system/master-format.ts";
import { RaftRules } from "../../../src/sim/checks/raft-rules.ts";
import { SimNode } from "../../../src/sim/sim-node.ts";
import { Scheduler } from "../../../src/sim/world/scheduler.ts";
import { Wire } from "../../../src/sim/world/sim-network.ts";
import { Trace } from "../../../src/sim/world/trace.ts";
import { longTest } from "../../scale.ts";

const ELECTION_MS = 300;
const TIMES = { heartbeatMs: 150, electionMs: ELECTION_MS, requestTimeoutMs: 5000 };
const SHORT = { min: 1, max: 2 };
const WIRE = { delayMs: SHORT, slowChance: 0, slowMs: SHORT, cutChance: 0, frames: null, windowBytes: 1 << 20 };

/** A cluster that has a master. `switches` lists every change at every node from then on. */
function start(memberNames = ["n1", "n2", "n3"]) {
  const scheduler = new Scheduler(1);
  const wire = new Wire(scheduler, WIRE);
  const shape = { ...TIMES, memberNames, shardCount: 1, replicationFactor: 3 };
  const world = { scheduler, wire, trace: new Trace(scheduler, null), rules: new RaftRules(), syncDelayMs: SHORT };
  const nodes = memberNames.map((name) => new SimNode(name, { ...world, shape }));
  const pass = (elections: number) => scheduler.runUntil(scheduler.nowMs + elections * ELECTION_MS, () => false);
  const named = ({ running }: SimNode) => running.members.nameOf(running.records.master.named);
  for (const node of nodes) node.start();
  pass(10);
  const switches: string[] = [];
  for (const node of nodes)
    node.running.records.master.onSwitch = () => switches.push(`${node.name} names ${named(node)}`);
  const master = nodes.find(({ name }) => name === named(nodes[0]));
  const others = nodes.filter((node) => node !== master);
  const leader = () => others.find(({ isLeader }) => isLeader);
  /** Each of the others has switched once, to their leader. */
  const expectOneSwitch = () =>
    expect(switches.filter((one) => !one.startsWith(master.name)).sort()).toEqual(
      others.map(({ name }) => `${name} names ${leader().name}`),
    );
  return { wire, nodes, master, others, leader, switches, named, pass, expectOneSwitch };
}

test("all nodes name one member, also those without a replica, and a change of leader does not move the name", () => {
  const { nodes, master, others, switches, named, pass } = start(["n1", "n2", "n3", "n4", "n5"]);
  expect(nodes.map(named)).toEqual(nodes.map(() => master.name));
  const { voters } = master.coordinator.status.shards()[0];
  const voter = others.find(({ name, isLeader }) => voters.includes(name) && !isLeader);
  run(master.coordinator.members.transferShard(0, voter.name));
  pass(20);
  expect([voter.isLeader, switches]).toEqual([true, []]);
});

longTest.each(["kill", "pause"])(
  "after a %s of the master all switch once, and its return changes nothing",
  (fault) => {
    const { master, leader, switches, named, pass, expectOneSwitch } = start();
    if (fault === "kill") master.kill();
    else master.pause(6 * ELECTION_MS);
    pass(5);
    expectOneSwitch();
    const successor = leader();
    switches.length = 0;
    const answers: string[] = [];
    if (fault === "kill") {
      master.start();
      run(master.running.records.master.find(), (id) => answers.push(master.running.members.nameOf(id)));
    }
    pass(12);
    run(successor.coordinator.members.transferShard(0, master.name));
    pass(5);
    expect([master.isLeader, named(master)]).toEqual([true, successor.name]);
    // The returned node has not answered from its old record.
    if (fault === "kill") expect([answers, switches]).toEqual([[successor.name], []]);
    else expect(switches).toEqual([`${master.name} names ${successor.name}`]);
  },
);

test("a master that stops gives up the name without a timeout", () => {
  const { master, pass, expectOneSwitch } = start();
  master.leave(() => undefined);
  pass(0.5);
  expectOneSwitch();
});

test("a node that loses only the master keeps its name, and one that loses the leader too names itself", () => {
  const { wire, master, others, switches, pass } = start();
  const [leader, third] = others;
  const cutFrom = ({ name }: SimNode): void => {
    wire.block(name, third.name);
    wire.block(third.name, name);
  };
  run(master.coordinator.members.transferShard(0, leader.name));
  pass(2);
  cutFrom(master);
  pass(10);
  expect(switches).toEqual([]);
  cutFrom(leader);
  pass(10);
  wire.healAll();
  pass(20);
  expect(switches).toEqual([`${third.name} names ${third.name}`, `${third.name} names ${master.name}`]);
});

test("a node that starts without its peers names itself in the end, and a single node does so at once", () => {
  const { nodes, others, pass } = start();
  for (const node of nodes) node.kill();
  others[0].start();
  const answers: number[] = [];
  run(others[0].running.records.master.find(), (id) => answers.push(id));
  expect(answers).toEqual([]);
  pass(6);
  expect(answers).toEqual([others[0].running.identity.nodeId]);
  const single = start(["n1"]).master.running.records.master;
  expect([single.named, single.record.epoch]).toEqual([1, 0]);
});

test("the name moves while the disks are too full to record it", () => {
  const { master, others, leader, pass, expectOneSwitch } = start();
  const masterId = master.running.identity.nodeId;
  run(master.coordinator.members.transferShard(0, others[0].name));
  pass(2);
  for (const { lanes } of others) Object.defineProperty(lanes[0].group.port.state, "writable", { value: false });
  master.kill();
  pass(5);
  expectOneSwitch();
  let stored = null;
  leader().running.coordinator.dispatcher.get(0, Buffer.from(MASTER_KEY), ({ value }) => {
    stored = decodeWhole(MASTER, value);
  });
  pass(1);
  expect(stored.node).toBe(masterId);
});

test("a node with an emptied directory is outside its cluster, and the nodes that refuse it are not", () => {
  const { nodes, pass } = start();
  const [n1, n2, n3] = nodes;
  n3.wipe();
  n3.start();
  const answers: (string | null)[] = [];
  run(n3.coordinator.exclusion.find(), (reason) => answers.push(reason));
  pass(2);
  expect(answers).toEqual([expect.stringMatching(/^this data directory is new, and n[12] refuses it/)]);
  expect(nodes.map(({ coordinator }) => coordinator.exclusion.isRefused)).toEqual([false, false, true]);
  n2.kill();
  pass(6);
  expect(n1.coordinator.exclusion.reason).toBeNull();
});

test("a node of another cluster is outside until a member welcomes it", () => {
  const { wire, nodes, pass } = start();
  wire.options = { ...WIRE, noticeChance: 1 };
  const [n1, n2, n3] = nodes;
  const { exclusion } = n1.running.membership;
  exclusion.refusedBy("n2", "n1 belongs to another cluster");
  expect(exclusion.reason).toBeNull();
  for (const node of [n2, n3]) node.kill();
  pass(4);
  expect([exclusion.reason, exclusion.isRefused]).toEqual([
    "n2 refuses this node: n1 belongs to another cluster",
    false,
  ]);
  exclusion.refusedBy("n3", "n1 belongs to another cluster");
  expect(exclusion.isRefused).toBe(true);
  n2.start();
  pass(6);
  expect(exclusion.reason).toBeNull();
});
