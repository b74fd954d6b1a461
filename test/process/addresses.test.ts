/** Members that come back at other addresses are found there: one alone, and all at once; and a copy of a cluster keeps to itself. */
import { afterEach, expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { replyText } from "../../src/cli/resp/reply.ts";
import { runMain } from "../cli/run-main.ts";
import { TestCluster } from "./test-cluster.ts";
import { until } from "../until.ts";

const FLAGS = ["--election-ms", "600", "--request-timeout-ms", "2000"];
const clusters: TestCluster[] = [];

afterEach(async () => {
  await Promise.all(clusters.splice(0).map((cluster) => cluster.stop()));
});

/** By its first word where it is an error. */
async function ask(cluster: TestCluster, node: number, ...command: string[]): Promise<string | null> {
  const client = await cluster.client([node]);
  const reply = await client.command(...command);
  client.close();
  return reply.kind === "error" ? reply.code : replyText(reply);
}

/** Waits until each of these nodes is connected with all members. */
async function connected(cluster: TestCluster, nodes: readonly number[]): Promise<void> {
  for (const node of nodes) {
    await until(async () => {
      const members = (await cluster.status(node))?.members ?? [];
      return members.length >= nodes.length && members.every((member) => member.connected);
    });
  }
}

/** The setting of three nodes. */
function peersAt(addressOf: (node: number) => string): string {
  return [0, 1, 2].map((node) => `n${node + 1}=${addressOf(node)}`).join(",");
}

test("a member that comes back at another address is found by all, whatever their settings say, now and later", async () => {
  const moved = new Map<number, string[]>();
  const flagsOf = (node: number) => moved.get(node) ?? [];
  // The fourth is never started: its address is free.
  const cluster = await TestCluster.start({ nodes: 4, founders: 3, shards: 1, workers: 0, flags: FLAGS, flagsOf });
  clusters.push(cluster);
  await connected(cluster, [0, 1, 2]);
  const newAddress = cluster.peerAddressOf(3);
  const addressOf = (node: number) => (node === 1 ? newAddress : cluster.peerAddressOf(node));
  await cluster.kill(1);
  moved.set(1, ["--peers", peersAt(addressOf)]);
  await cluster.restart(1);
  await connected(cluster, [0, 1, 2]);
  const listed = async () =>
    (await runMain(["cluster", "status", "--target", `127.0.0.1:${cluster.clientPorts[2]}`])).out;
  await until(async () => (await listed()).includes(newAddress));
  // Those that have the old address in their settings know better.
  for (const node of [0, 2]) {
    await cluster.kill(node);
    await cluster.restart(node);
  }
  await connected(cluster, [0, 1, 2]);
});

test("an operator moves a member that is away", async () => {
  const cluster = await TestCluster.start({ nodes: 4, founders: 3, shards: 1, workers: 0, flags: FLAGS });
  clusters.push(cluster);
  await connected(cluster, [0, 1, 2]);
  const target = ["--target", `127.0.0.1:${cluster.clientPorts[0]}`];
  const newAddress = cluster.peerAddressOf(3);
  const add = () => runMain(["cluster", "add", "n2", newAddress, ...target]);
  expect((await add()).err).toContain("n2 is connected at");
  await cluster.kill(1);
  let added = await add();
  for (; added.code !== 0; added = await add())
    expect(added.err).toMatch(/UNAVAILABLE|TRYAGAIN|not entered yet|is connected/);
  expect((await runMain(["cluster", "status", ...target])).out).toMatch(new RegExp(`n2 +2 +${newAddress} `));
});

test("copies of all directories start at other addresses, beside the cluster that they were copied from", async () => {
  const shape = { nodes: 3, founders: 2, shards: 1, workers: 0, flags: FLAGS };
  const original = await TestCluster.start(shape);
  clusters.push(original);
  await original.restart(2);
  await connected(original, [0, 1, 2]);
  expect(await ask(original, 0, "SET", "k", "old")).toBe("OK");
  for (const node of [0, 1, 2]) await original.end(node, "SIGTERM");
  const dataElsewhere = new Map([0, 1, 2].map((node) => [node, `${original.dataOf(node)}-copy`]));
  for (const [node, directory] of dataElsewhere) {
    cpSync(original.dataOf(node), directory, { recursive: true });
    expect((await runMain(["cluster", "fork", directory, "staging"])).code).toBe(0);
  }
  await Promise.all([0, 1, 2].map((node) => original.restart(node)));
  const places: string[] = [];
  const copy = await TestCluster.start({ ...shape, dataElsewhere, flagsOf: (node) => (node === 2 ? places : []) });
  clusters.unshift(copy);
  // A node that has joined gets the new addresses from its settings.
  places.push(
    "--peers",
    peersAt((node) => copy.peerAddressOf(node)),
  );
  await copy.restart(2);
  await connected(copy, [0, 1, 2]);
  expect([await ask(copy, 0, "GET", "k"), await ask(copy, 1, "SET", "k", "new")]).toEqual(["old", "OK"]);
  await connected(original, [0, 1, 2]);
  expect([await ask(original, 2, "GET", "k"), await ask(copy, 2, "GET", "k")]).toEqual(["old", "new"]);
});
