/** Simulated clusters move their leaders away from hung disks, and to the nodes with the highest priority. */
import { expect, test } from "bun:test";
import { SimulatedCluster } from "../simulated-cluster.ts";

class Cluster extends SimulatedCluster {
  constructor(count, shape = {}) {
    super(count, { shardCount: 1, hasModules: false, ...shape });
  }

  shardsAt(name) {
    return this.nodes[name].coordinator.status.shards();
  }

  get leaders() {
    return this.running.flatMap(({ name, lanes }) => lanes.filter(({ group }) => group.accepting).map(() => name));
  }

  /** Makes the thread of a shard hang at its next request, or at once. The returned function lets it continue. */
  hang(name, isAtOnce = true, shard = 0) {
    const { lanes, process } = this.nodes[name];
    const { port } = lanes[shard].group;
    const { send } = port.link;
    const held = [];
    port.link.send = (request) => held.push(request);
    port.pulse = { isBlocked: () => isAtOnce || held.length > 0 };
    return () => {
      this.scheduler.schedule(0, process, () => {
        port.link.send = send;
        port.pulse = undefined;
        for (const request of held) port.link.send(request);
        port.link.flush();
      });
      this.settle(1);
    };
  }

  countLines(text) {
    return this.lines.filter((line) => line.includes(text)).length;
  }
}

test("a single node reports a hung disk, and recovers by itself", () => {
  const cluster = new Cluster(1);
  const { leaders } = cluster.nodes.n1.running.groups;
  const resume = cluster.hang("n1");
  cluster.settle(1_500);
  expect([cluster.shardsAt("n1")[0], leaders.isStuck]).toMatchObject([{ disk: "well", writable: true }, false]);
  cluster.settle(1_000);
  expect([cluster.shardsAt("n1")[0], leaders.isStuck]).toMatchObject([{ disk: "hung", writable: false }, true]);
  resume();
  cluster.settle(100);
  expect([cluster.shardsAt("n1")[0], leaders.isStuck]).toMatchObject([{ disk: "well", writable: true }, false]);
  expect([cluster.countLines("the disk hangs"), cluster.countLines("the disk answers again")]).toEqual([1, 1]);
});

test("a pause of the whole process is no hang", () => {
  const cluster = new Cluster(1);
  cluster.hang("n1");
  cluster.nodes.n1.pause(10_000);
  cluster.settle(10_500);
  expect(cluster.countLines("the disk hangs")).toBe(0);
});

test("a preferred node that hangs without writes hands over, and leads again only when its disk is prompt", () => {
  const cluster = new Cluster(3, { leaderPriorities: { n2: 2 } });
  cluster.until(() => cluster.leaders[0] === "n2");
  cluster.settle(500);
  const resume = cluster.hang("n2");
  cluster.until(() => ["n1", "n3"].includes(cluster.leaders[0]), 3_000);
  cluster.settle(6_000);
  expect(cluster.shardsAt("n2")[0]).toMatchObject({ disk: "hung", readable: true, writable: true });
  expect(cluster.nodes.n2.running.groups.leaders.isStuck).toBe(false);
  const { term } = cluster.shardsAt("n1")[0];
  resume();
  // The disk now answers once a second.
  for (let second = 0; second < 11; second++) {
    const answer = cluster.hang("n2", false);
    cluster.settle(1_000);
    answer();
  }
  expect(cluster.shardsAt("n1")[0].term).toBe(term);
  cluster.until(() => cluster.leaders[0] === "n2", 10_000);
});

test("if all disks stall, the leader stays", () => {
  const cluster = new Cluster(3);
  const [leader] = cluster.leaders;
  const { term } = cluster.shardsAt(leader)[0];
  const resumes = cluster.running.map(({ name }) => cluster.hang(name, name === leader));
  cluster.settle(15_000);
  expect(cluster.shardsAt(leader)[0]).toMatchObject({ leader, term, writable: false });
  expect(cluster.nodes[leader].running.groups.leaders.isStuck).toBe(true);
  for (const resume of resumes) resume();
  cluster.until(() => cluster.running.every(({ name }) => cluster.shardsAt(name)[0].writable), 3_000);
});

test("a node with a lower priority can be elected, but keeps no shard", () => {
  const cluster = new Cluster(3, { shardCount: 2, leaderPriorities: { n3: 0 } });
  for (const shard of [0, 1]) cluster.must("n1", ({ members }) => members.transferShard(shard, "n3"));
  cluster.until(() => cluster.leaders.join() === "n3,n3");
  cluster.until(() => cluster.leaders.join() === "n1,n2", 12_000);
  cluster.nodes.n1.kill();
  cluster.settle(12_000);
  expect(cluster.leaders).toEqual(["n2", "n2"]);
});

test("a leader that stops hands over to a voter whose disk does not hang", () => {
  const cluster = new Cluster(3);
  const [leader] = cluster.leaders;
  const [hung, well] = Object.keys(cluster.nodes).filter((name) => name !== leader);
  cluster.settle(1_000);
  cluster.hang(hung);
  cluster.settle(2_500);
  cluster.nodes[leader].leave(() => undefined);
  cluster.settle(100);
  expect(cluster.leaders).toEqual([well]);
});

test("a leader that is removed hands over to a voter whose disk does not hang", () => {
  const cluster = new Cluster(5, { replicationFactor: 5 });
  const [leader] = cluster.leaders;
  const [hung, ...well] = Object.keys(cluster.nodes).filter((name) => name !== leader);
  cluster.settle(1_000);
  cluster.hang(hung);
  cluster.settle(2_500);
  cluster.must(well[0], ({ members }) => members.remove(leader, false));
  cluster.until(() => well.includes(cluster.leaders[0]), 5_000);
});

test("a node hands over all shards of a hung worker, and gets them back", () => {
  const cluster = new Cluster(3, { shardCount: 4, leaderPriorities: { n2: 2 } });
  const leadsAll = () => cluster.leaders.join() === "n2,n2,n2,n2";
  cluster.until(leadsAll);
  const resumes = [0, 1, 2, 3].map((shard) => cluster.hang("n2", true, shard));
  cluster.until(() => cluster.leaders.filter((name) => name !== "n2").length === 4, 5_000);
  for (const resume of resumes) resume();
  cluster.until(leadsAll, 15_000);
});
