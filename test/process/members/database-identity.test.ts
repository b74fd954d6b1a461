/** The id by which clients recognize a database, with real nodes. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { openSocketChannel } from "../../../src/client/transport/open-socket.ts";
import { until } from "../../until.ts";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const SETTINGS = { connectTimeoutMs: 60_000, silenceMs: 60_000, clientName: "test" };

async function welcomedId(cluster: TestCluster, node: number): Promise<string | undefined> {
  let id: string | undefined;
  const events = { learned: ({ databaseId }) => (id = databaseId), closed() {} };
  (await openSocketChannel(SETTINGS, cluster.targets.split(",")[node]!, events)).close("it has been read");
  return id;
}

/** Waits until the node has an id. */
async function idOf(cluster: TestCluster, node: number): Promise<string | undefined> {
  await until(async () => (await welcomedId(cluster, node)) !== undefined);
  return welcomedId(cluster, node);
}

const idsOf = (cluster: TestCluster, nodes = cluster.nodes) => Promise.all(nodes.map((node) => idOf(cluster, node)));

test("the id is equal on all members, outlasts the first one, and is new after a wipe, which a client survives", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await TestCluster.start({ nodes: 3, shards: 1, workers: 0 }), (one) => one.stop());
  const [first, ...others] = await idsOf(cluster);
  expect(others).toEqual([first, first]);
  await using db = await connect({ nodes: [cluster.targets.split(",")[1]!], timeoutMs: 60_000 });
  await db.bucket("0").put("old", 1);

  for (const node of cluster.nodes) await cluster.kill(node);
  for (const node of cluster.nodes) rmSync(cluster.dataOf(node), { recursive: true });
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  const [second] = await idsOf(cluster);
  expect(second).not.toBe(first);
  // A write that is in doubt while the new cluster forms has an unknown outcome, because its session is gone.
  expect(await db.bucket("0").get("old")).toBeUndefined();
  await db.bucket("0").put("new", 1);
  expect(await db.bucket("0").getMany(["old", "new"])).toEqual([undefined, 1]);

  const admin = stack.adopt(await cluster.client([1]), (one) => one.close());
  await admin.command("MEMBER", "REMOVE", "n1");
  for (const node of [1, 2]) await until(async () => (await cluster.status(node))?.members.length === 2);
  expect(await idsOf(cluster, [1, 2])).toEqual([second, second]);
  // A node knows it without its peers.
  for (const node of [1, 2]) await cluster.kill(node);
  await cluster.restart(2);
  expect(await idOf(cluster, 2)).toBe(second);
});

test.skipIf(!isInHistory(PREVIOUS_RELEASE))(
  "a database keeps its id through an upgrade, and older clients read it",
  async () => {
    await using stack = new AsyncDisposableStack();
    const old = stack.use(unpackBuild(PREVIOUS_RELEASE));
    const cluster = stack.adopt(await TestCluster.prepare({ nodes: 2, shards: 1, workers: 0 }), (one) => one.stop());
    await Promise.all([cluster.restart(0, old.main), cluster.restart(1)]);
    await cluster.leader();
    const [id, other] = await idsOf(cluster);
    expect(other).toBe(id);
    await cluster.replace(0, MAIN);
    expect(await idsOf(cluster)).toEqual([id, id]);
    const oldClient = await import(join(old.main, "../client.ts"));
    await using db = await oldClient.connect({ nodes: cluster.targets.split(","), timeoutMs: 60_000 });
    expect(await db.bucket("0").increment("n")).toBe(1);
  },
);
