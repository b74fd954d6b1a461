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
const CARTS = Array.from({ length: 40 }, (_, key) => `cart ${key}`);
const GUIDE = textOf("docs/guide/deploying.md");
/** A node with these flags leads nothing, so that only its replicas are tested. */
const thirdFollows = (node: number) => (node === 2 ? ["--leader-priority", "0"] : []);

let cluster: TestCluster;

afterEach(() => cluster.stop());

function probe(node: number, path = PROBE): Promise<Response> {
  return fetch(`http://${cluster.httpAddressOf(node)}${path}`);
}

/** Waits until a node serves and has applied what another one has, and expects that its probe still fails. */
async function expectHeldBack(node: number, ahead: number, reason: string): Promise<void> {
  const goals = await appliedAt(ahead);
  await until(async () => (await probe(node, "/health/ready")).ok);
  await until(async () => (await appliedAt(node)).every((index, shard) => index >= goals[shard]));
  const verdict = await until(async () => {
    const body = await (await probe(node)).json();
    return (body.status === "ok" || body.reason.includes(reason)) && body;
  });
  expect(verdict.status).toBe("unavailable");
}

/** Runs commands in the quorum bucket. */
async function inCarts(node: number, commands: string[][]): Promise<(string | null)[]> {
  using client = await cluster.client([node]);
  await until(async () => replyText(await client.command("USE", "carts")) === "OK");
  return (await Promise.all(commands.map((command) => client.command(...command)))).map(replyText);
}

async function fillCarts(node: number): Promise<void> {
  expect(await ask(node, ..."BUCKET CREATE carts CONSISTENCY quorum READ quorum WRITE quorum".split(" "))).toBe("OK");
  const writes = CARTS.map((key) => ["SET", key, VALUE]);
  expect(await inCarts(node, writes)).toEqual(CARTS.map(() => "OK"));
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
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, linked: true, flagsOf: thirdFollows });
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

test("a restarted pod is not ready while a running one cannot reach it, and a later cut does not count", async () => {
  const flagsOf = (node: number) => ["--leader-priority", node === 0 ? "1" : "0"];
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, linked: true, flagsOf });
  await allReady();
  await cluster.handOver(0);
  await cluster.end(2, "SIGTERM");
  cluster.links.link(1, 2).cut();
  await cluster.restart(2);
  await expectHeldBack(2, 0, "n3 cannot reach n2.");
  cluster.links.heal();
  await allReady();

  cluster.links.link(1, 2).cut();
  const wait = ["cluster", "wait", "--timeout", "0s", "--target", `127.0.0.1:${cluster.clientPorts[0]}`];
  await until(async () => (await runMain(wait)).err.includes("n3 cannot reach n2."));
  await until(async () => (await probe(2, "/health/ready")).ok);
  expect((await probe(2)).status).toBe(200);
});

test("a pod becomes ready beside a dead one, and for quorum buckets also without a majority", async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0 });
  await allReady();
  await fillCarts(0);
  await cluster.kill(1);
  expect(await inCarts(0, [["SET", "hinted", "1"]])).toEqual(["OK"]);
  await cluster.kill(2);
  await cluster.restart(2);
  for (const node of [0, 2]) await until(async () => (await probe(node)).ok);

  for (const node of [0, 2]) await cluster.kill(node);
  await cluster.restart(2);
  await until(async () => (await probe(2, `${PROBE}?for=quorum`)).ok);
  expect((await probe(2)).status).toBe(503);
});

test("the guide's steps bring back the first pod after the loss of its volume, with its quorum bucket", async () => {
  const variables: Record<string, string> = {};
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, variables });
  await allReady();
  await fill(0, 20);
  await fillCarts(0);
  await cluster.kill(0);
  rmSync(cluster.dataOf(0), { recursive: true });
  await cluster.restart(0);
  await until(async () => (await (await probe(0)).json()).reason.includes("refuses it"));

  // The keys move so slowly that the shards are complete long before.
  const setMoveRate = async (rate: string): Promise<void> => {
    for (const node of [1, 2])
      await until(async () => (await ask(node, "CONFIG", "SET", "moveBytesPerSecond", rate)) === "OK");
  };
  await setMoveRate("65536");
  const target = `127.0.0.1:${cluster.clientPorts[1]}`;
  const removal = /envelopedb (cluster remove envelopedb-0.*)'/.exec(GUIDE)[1].replaceAll("envelopedb-0", "n1");
  await until(async () => (await runMain([...removal.split(" "), "--target", target])).code === 0);
  // The guide does not wait until the member has left.
  variables.ENVELOPEDB_JOIN = cluster.peerAddressOf(1);
  await cluster.end(0, "SIGTERM");
  rmSync(cluster.dataOf(0), { recursive: true });
  // Kubernetes restarts a container that ends.
  await until(() =>
    cluster.restart(0).then(
      () => true,
      () => false,
    ),
  );
  await until(async () => (await cluster.status(0))?.shards.every(({ voters }) => voters.includes("n1")));
  await expectHeldBack(0, 1, "Keys of quorum buckets are moving");
  await setMoveRate("100000000");
  await until(async () => (await probe(0)).ok);
  expect((await cluster.status(0)).shards.map(({ voters }) => voters.length)).toEqual([3, 3]);

  // A survivor may restart meanwhile, also the one whose address the variable has.
  await cluster.kill(1);
  const reads = CARTS.map((key) => ["STRLEN", key]);
  expect(await inCarts(0, reads)).toEqual(CARTS.map(() => String(VALUE.length)));
  await cluster.restart(1);
  await allReady();
  delete variables.ENVELOPEDB_JOIN;
  for (const node of cluster.nodes) await cluster.kill(node);
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  await allReady();
  expect(await runMain(["cluster", "check", "--target", target])).toMatchObject({ code: 0 });
  for (let key = 0; key < 20; key++) expect(await ask(0, "GET", `k${key}`)).toBe(VALUE);
});

test("after a whole restart during a move of keys, only the pod that gets them is held back", async () => {
  const variables: Record<string, string> = {};
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, variables });
  await allReady();
  await fillCarts(0);
  // At the lowest rate, these keys move for several minutes.
  for (let part = 0; part < 20; part++)
    await inCarts(
      0,
      CARTS.map((key) => ["SET", `${key} ${part}`, VALUE]),
    );
  await cluster.kill(0);
  rmSync(cluster.dataOf(0), { recursive: true });
  for (const node of [1, 2])
    await until(async () => (await ask(node, "CONFIG", "SET", "moveBytesPerSecond", "65536")) === "OK");
  const removal = ["cluster", "remove", "n1", "--force", "n1", "--target", `127.0.0.1:${cluster.clientPorts[1]}`];
  await until(async () => (await runMain(removal)).code === 0);
  await until(async () => (await cluster.status(1))?.members.length === 2);
  variables.ENVELOPEDB_JOIN = cluster.peerAddressOf(1);
  await cluster.restart(0);
  await until(async () => (await cluster.status(0))?.shards.every(({ voters }) => voters.includes("n1")));

  for (const node of [0, 1, 2]) await cluster.kill(node);
  await Promise.all([0, 1, 2].map((node) => cluster.restart(node)));
  await expectHeldBack(0, 1, "Keys of quorum buckets are moving");
  for (const node of [1, 2]) await until(async () => (await probe(node)).ok);
  expect((await probe(0)).status).toBe(503);
});
