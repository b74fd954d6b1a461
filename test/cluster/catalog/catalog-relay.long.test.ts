/** Changes of the catalog reach a node that has no link to the leader of shard 0. */
import { expect, test } from "bun:test";
import { QuorumCluster } from "../../modules/quorum/quorum-cluster.ts";

const USER = { id: 0, hash: "hash", enabled: true, roles: ["admin"], grants: [], revision: 0 };

function prepared(nodeCount) {
  const cluster = new QuorumCluster(nodeCount);
  const nodeOf = (name) => cluster.nodes[name].quorum.node;
  const leader = cluster.running.find(({ lanes }) => lanes[0].group.accepting).name;
  const others = Object.keys(cluster.nodes).filter((name) => name !== leader);
  const { access } = nodeOf(leader).coordinator;
  const change = (start) => expect(cluster.call(leader, start)?.kind ?? "ok").toBe("ok");
  const cut = (name, peers) => {
    for (const peer of peers) {
      cluster.wire.block(name, peer);
      cluster.wire.block(peer, name);
    }
  };
  change(() => access.found("root", USER));
  change(() => access.change("users", "ann", 0, USER));
  cluster.settle(2_000);
  const removeAnn = () => change(() => access.remove("users", "ann", access.catalog.content.users.get("ann").revision));
  const usersOf = (name) => [...nodeOf(name).records.access.content.users.keys()].sort();
  return { cluster, nodeOf, leader, others, change, cut, removeAnn, usersOf };
}

test("users and settings arrive through a peer, and outlast a restart without any peer", () => {
  const { cluster, nodeOf, leader, others, change, cut, removeAnn, usersOf } = prepared(3);
  const [far, between] = others;
  cut(far, [leader]);
  removeAnn();
  change(() => nodeOf(leader).records.settings.change(new Map([["hintBytes", "1234567"]])));
  cluster.settle(2_000);
  expect(usersOf(far)).toEqual(["root"]);
  expect(nodeOf(far).records.settings.values.get("hintBytes")).toBe("1234567");
  cut(far, [between]);
  cluster.nodes[far].kill();
  cluster.start(far);
  cluster.settle(1_000);
  expect(usersOf(far)).toEqual(["root"]);
});

test("a removal travels over several nodes, also after the majority is lost", () => {
  const { cluster, nodeOf, leader, others, cut, removeAnn, usersOf } = prepared(5);
  const { voters } = nodeOf(leader).health.groupOf(0);
  const [near, far] = others.filter((name) => !voters.includes(name));
  for (const name of [near, far]) cut(name, voters);
  removeAnn();
  cluster.settle(2_000);
  expect(usersOf(far)).toEqual(["ann", "root"]);
  const survivor = voters.find((name) => name !== leader);
  for (const name of voters) if (name !== survivor) cluster.nodes[name].kill();
  cluster.wire.heal(near, survivor);
  cluster.wire.heal(survivor, near);
  cluster.settle(6_000);
  expect(usersOf(far)).toEqual(["root"]);
});

test("new buckets, quotas and drops arrive through a peer", () => {
  const { cluster, nodeOf, leader, others, cut } = prepared(3);
  const [far, between] = others;
  cluster.must(between, ({ buckets }) => buckets.create("old", {}));
  cluster.settle(500);
  cut(far, [leader]);
  cluster.must(between, ({ buckets }) => buckets.create("new", {}));
  cluster.must(between, ({ buckets }) => buckets.alter("0", { quotaKeys: 7 }));
  for (const name of ["old", "carts"]) cluster.must(between, ({ buckets }) => buckets.drop(name));
  cluster.settle(6_000);
  const { catalog } = nodeOf(far);
  expect(["new", "old", "carts"].filter((name) => catalog.has(name))).toEqual(["new"]);
  expect(catalog.ref("0").settings.quotaKeys).toBe(7);
});
