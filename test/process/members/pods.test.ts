/** Real nodes are treated as Kubernetes treats the pods of deploy/kubernetes: by its probe, and all with equal variables. */
import { afterEach, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { runMain } from "../../cli/run-main.ts";
import { textOf } from "../../docs/pages.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

const { spec } = Bun.YAML.parse(textOf("deploy/kubernetes/envelopedb.yaml")).find(({ kind }) => kind === "StatefulSet");
const PROBE = spec.template.spec.containers[0].readinessProbe.httpGet.path;
const VALUE = "v".repeat(32 * 1024);

let cluster: TestCluster;

afterEach(() => cluster.stop());

function probe(node: number): Promise<Response> {
  return fetch(`http://${cluster.httpAddressOf(node)}${PROBE}`);
}

async function allReady(): Promise<void> {
  for (const node of cluster.nodes) await until(async () => (await probe(node)).ok);
}

async function ask(node: number, ...command: string[]): Promise<string | null> {
  using client = await cluster.client([node]);
  const reply = await client.command(...command);
  return reply.kind === "error" ? reply.code : replyText(reply);
}

async function fill(node: number, count: number): Promise<void> {
  using client = await cluster.client([node]);
  for (let key = 0; key < count; key++) expect(replyText(await client.command("SET", `k${key}`, VALUE))).toBe("OK");
}

async function appliedAt(node: number): Promise<number[]> {
  const { shards } = await until(() => cluster.status(node));
  return shards.map(({ appliedIndex }) => appliedIndex);
}

test("a drain that follows the probe fails no write, although one node is far behind on a narrow link", async () => {
  // The narrow node leads nothing, so that only its replicas are tested.
  const flagsOf = (node: number) => (node === 2 ? ["--leader-priority", "0"] : []);
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, linked: true, flagsOf });
  await allReady();
  await cluster.end(2, "SIGTERM");
  await fill(0, 400);
  const missed = await appliedAt(0);
  for (const link of cluster.links.to(2)) link.bytesPerSecond = 600_000;

  // The writer retries nothing. As behind a service, it leaves a node before that stops.
  const writer = { node: 0, count: 0, errors: [], isOver: false };
  const writing = (async () => {
    for (; !writer.isOver; writer.count++, await Bun.sleep(20)) {
      const reply = await ask(writer.node, "SET", `write ${writer.count}`, "1").catch(String);
      if (reply !== "OK") writer.errors.push(reply);
    }
  })();
  const passWrites = (count: number, goal = writer.count + count) => until(() => writer.count >= goal);
  try {
    for (const node of [2, 0, 1]) {
      writer.node = node === 0 ? 1 : 0;
      await passWrites(2);
      if (node !== 2) await cluster.end(node, "SIGTERM");
      await passWrites(10);
      await cluster.restart(node);
      await until(async () => (await probe(node)).ok);
      for (const [shard, index] of (await appliedAt(node)).entries())
        expect(index).toBeGreaterThanOrEqual(missed[shard]);
    }
  } finally {
    writer.isOver = true;
    await writing;
  }
  expect(writer.errors).toEqual([]);
  const keys = Array.from({ length: writer.count }, (_, key) => `write ${key}`);
  expect(await ask(2, "EXISTS", ...keys)).toBe(String(writer.count));
});

test("the guide's steps bring back the first pod after the loss of its volume", async () => {
  const variables: Record<string, string> = {};
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, variables });
  await allReady();
  await fill(0, 20);
  await cluster.kill(0);
  rmSync(cluster.dataOf(0), { recursive: true });
  await cluster.restart(0);
  await until(async () => (await (await probe(0)).json()).reason.includes("refuses it"));

  const target = `127.0.0.1:${cluster.clientPorts[1]}`;
  await until(async () => (await runMain(["cluster", "remove", "n1", "--target", target])).code === 0);
  await until(async () => (await cluster.status(1))?.members.length === 2);
  variables.ENVELOPEDB_JOIN = cluster.peerAddressOf(1);
  await cluster.end(0, "SIGTERM");
  await cluster.restart(0);
  await until(async () => (await probe(0)).ok);
  expect((await cluster.status(0)).shards.map(({ voters }) => voters.length)).toEqual([3, 3]);

  // A survivor may restart meanwhile, also the one whose address the variable has.
  await cluster.kill(1);
  await cluster.restart(1);
  await allReady();
  delete variables.ENVELOPEDB_JOIN;
  for (const node of cluster.nodes) await cluster.kill(node);
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  await allReady();
  expect(await runMain(["cluster", "check", "--target", target])).toMatchObject({ code: 0 });
  for (let key = 0; key < 20; key++) expect(await ask(0, "GET", `k${key}`)).toBe(VALUE);
});
