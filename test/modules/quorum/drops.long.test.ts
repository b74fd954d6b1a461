/** Dropping and emptying a quorum bucket while a node is cut off. */
import { expect, test } from "bun:test";
import { numbered, QuorumCluster, shown } from "./quorum-cluster.ts";

function partitioned() {
  const cluster = new QuorumCluster(3);
  cluster.pipeline(
    "n1",
    numbered(20, (key) => `set old${key} v`),
    "all",
  );
  for (const peer of ["n1", "n2"]) {
    cluster.wire.block("n3", peer);
    cluster.wire.block(peer, "n3");
  }
  cluster.settle();
  return cluster;
}

const retire = (cluster, action, terms = {}) =>
  shown(cluster.call("n1", ({ buckets }) => buckets[action]("carts", terms)));
const logged = (cluster, text) => cluster.lines.filter((line) => line.includes(text));
const unconfirmed = (cluster, name) => cluster.nodes[name].quorum.retired.unconfirmed;

test.each([
  ["drop", {}, /^ok$/],
  ["drop", { isConfirmed: true }, /^UNKNOWN_OUTCOME .*n3$/],
  ["renew", {}, /^UNKNOWN_OUTCOME .*n3$/],
])("%s %j names the absent node, which later counts the writes that it discards", (action, terms, answer) => {
  const cluster = partitioned();
  expect(retire(cluster, action, terms)).toMatch(answer);
  expect(logged(cluster, "have not confirmed")).toEqual([expect.stringMatching(/carts.*n3.*discard/)]);
  cluster.pipeline(
    "n3",
    numbered(7, (key, i) => (i === 0 ? `del old${key}` : `set ${key} v`)),
    "one",
  );
  cluster.settle(500);
  for (const node of cluster.running) node.kill();
  for (const name of ["n1", "n2", "n3"]) cluster.start(name);
  cluster.settle();
  expect(unconfirmed(cluster, "n2")).toMatchObject([{ bucket: "carts", nodes: ["n3"] }]);
  cluster.wire.healAll();
  cluster.settle(8_000);
  expect(logged(cluster, "are discarded")).toEqual([expect.stringMatching(/n3.*carts.*keys\W+7\b/)]);
  for (const { name, quorum } of cluster.running) {
    expect(unconfirmed(cluster, name)).toEqual([]);
    expect(quorum.node.ring.retiredIds.size).toBe(0);
  }
});

test("a drop that all nodes confirm leaves no warning, even if one of them fails afterwards", () => {
  const cluster = new QuorumCluster(3);
  cluster.ask("n1", "set k v", "all");
  expect(retire(cluster, "drop", { isConfirmed: true })).toBe("ok");
  cluster.kill("n3");
  cluster.settle();
  expect([logged(cluster, "discard"), unconfirmed(cluster, "n1")]).toEqual([[], []]);
});
