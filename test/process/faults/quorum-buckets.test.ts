/** A quorum bucket on three real nodes in two sites, as clients and operators see it. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runMain } from "../../cli/run-main.ts";
import { TestCluster } from "../test-cluster.ts";
import { BUCKET, clientAt, copiesOf, said, until } from "./quorum-kit.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);
const WEST = 2;
let cluster: TestCluster;

beforeAll(async () => {
  const flagsOf = (node) => ["--rack", node === WEST ? "west" : "east", "--election-ms", "600"];
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, linked: true, flagsOf });
  // Each node records its rack after the start. A ring that is laid out before that has no sites until it is replaced.
  for (const node of cluster.nodes)
    await until(async () => (await cluster.status(node)).members.map(({ rack }) => rack).join() === "east,east,west");
});
afterAll(() => cluster.stop());

const tool = (node, line) => runMain([...line.split(" "), "--target", `127.0.0.1:${cluster.clientPorts[node]}`]);
const http = (node, path, method = "GET") => fetch(`http://${cluster.httpAddressOf(node)}${path}`, { method });
const textAt = async (node, path) => (await http(node, path)).text();
const figuresOf = async (node) => (await cluster.status(node)).figures;
const sees = (node, count) =>
  until(async () => (await cluster.status(node)).members.filter(({ connected }) => connected).length === count);
const allConnected = () => Promise.all(cluster.nodes.map((node) => sees(node, 3)));

async function ask(node, line) {
  using client = await cluster.client([node]);
  return await said(client, line);
}

test("a cluster without quorum buckets shows nothing of them", async () => {
  for (const path of ["/metrics", "/v1/cluster/figures"])
    expect(await textAt(0, path)).not.toMatch(/quorum|shard="local"/);
  expect(await ask(0, "INFO")).not.toContain("quorum");
  expect(await (await http(0, "/v1/cluster/repair", "POST")).json()).toEqual({ members: [] });
  expect(readFileSync(join(cluster.dataOf(0), "audit.log"), "utf8")).toContain("member|repair");
});

test("the last node works at ONE, also after a restart, and the others catch up", async () => {
  await until(async () => (await ask(0, `BUCKET CREATE ${BUCKET} CONSISTENCY quorum`)) === "OK");
  {
    using client = await clientAt(cluster, 0, "all");
    for (const key of KEYS.slice(0, 40)) expect(await said(client, `SET ${key} old`)).toBe("OK");
  }
  await Promise.all([cluster.kill(0), cluster.kill(1)]);
  await sees(WEST, 1);
  const expected = KEYS.map((_, i) => (i < 10 ? "old" : i < 30 ? "nil" : "new"));
  for (const half of [0, 1]) {
    using one = await clientAt(cluster, WEST, "one");
    for (const [i, key] of KEYS.entries())
      if (i >= 10 && i % 2 === half)
        expect(await said(one, i < 30 ? `DEL ${key}` : `SET ${key} new`)).toMatch(/^(1|OK)$/);
    using quorum = await clientAt(cluster, WEST, "quorum");
    // These words mean that the node has refused without asking another one or waiting for it.
    for (const line of ["SET k0 refused", "GET k0"])
      expect(await said(quorum, line)).toMatch(/^-NOQUORUM 1 of 3 replicas can answer, and QUORUM needs 2/);
    if (half === 1) {
      expect(await Promise.all(KEYS.map((key) => said(one, `GET ${key}`)))).toEqual(expected);
      break;
    }
    await cluster.kill(WEST);
    await cluster.restart(WEST);
    await until(async () => (await http(WEST, "/health/ready?for=quorum")).ok);
  }

  const metrics = await textAt(WEST, "/metrics");
  expect(metrics).toContain('envelopedb_quorum_hints_waiting{peer="n1"}');
  expect(metrics).toContain('envelopedb_memtable_fill_ratio{shard="local"}');
  expect(metrics).toContain("envelopedb_quorum_refusals_total 2\n");
  const [status, repair] = await Promise.all([tool(WEST, "cluster status"), tool(WEST, "cluster repair --json")]);
  expect(status.out).toMatch(/n1 +down .* \d+ hints/);
  expect([repair.code, JSON.parse(repair.out).missed]).toEqual([4, ["n1", "n2"]]);

  const returnMs = performance.now();
  await Promise.all([cluster.restart(0), cluster.restart(1)]);
  await until(async () => (await figuresOf(WEST)).quorum_hints === 0);
  // A hint is not synced, so the kill may have lost some. The sweep after the connection makes up for them.
  await until(async () => (await figuresOf(WEST)).quorum_sweep_age_ms < performance.now() - returnMs);
  expect(await copiesOf(cluster, cluster.nodes, KEYS)).toEqual(expected.map((value) => [value, value, value]));
});

test("both sites write at LOCAL_QUORUM while their link is cut, and cluster repair makes them equal", async () => {
  await allConnected();
  await cluster.leader();
  expect(await ask(0, "CONFIG SET hintBytes 0")).toBe("OK");
  await until(async () => (await textAt(WEST, "/metrics")).includes("quorum_hint_bytes_max 0\n"));
  for (const link of cluster.links.around(WEST)) link.cut();
  await Promise.all([sees(0, 2), sees(WEST, 1)]);
  for (const node of [0, WEST]) {
    using client = await clientAt(cluster, node, "local_quorum");
    expect(await said(client, `MSET both ${node} only${node} ${node}`)).toBe("OK");
    await said(client, "READ LEVEL quorum");
    expect(await said(client, "GET both")).toMatch(node === WEST ? /^-NOQUORUM/ : /^0$/);
  }
  expect((await tool(WEST, "doctor")).out).toMatch(
    /n1 does not answer[\s\S]*cluster recover[\s\S]*n3 has dropped 4 hints/,
  );

  cluster.links.heal();
  await allConnected();
  const repair = await tool(1, "cluster repair");
  expect([repair.code, repair.out]).toEqual([
    0,
    expect.stringMatching(/n3: examined 6\d keys.*\nThe repair is complete/),
  ]);
  expect(readFileSync(join(cluster.dataOf(1), "audit.log"), "utf8")).toContain("member|repair");
  const copies = await copiesOf(cluster, cluster.nodes, ["both", "only0", "only2"]);
  expect(copies.map((values) => values.join(""))).toEqual(["222", "000", "222"]);
});

test("a move waits for a member that is down, says so, and ends after its removal by force", async () => {
  await allConnected();
  // The racks may have reached the catalog after the bucket was created, which causes a move of its own.
  await until(async () => (await figuresOf(0)).quorum_moving === 0);
  await cluster.kill(WEST);
  await cluster.leader();
  await sees(0, 2);
  expect((await tool(0, "cluster remove n3")).err).toContain("It is down. Start it.");
  await until(async () => (await figuresOf(0)).quorum_moving === 1);
  expect((await tool(0, "cluster status")).out).toMatch(
    /is moving keys.* of 3 nodes done[\s\S]*waits for n3.*--force n3/,
  );
  expect((await tool(0, "cluster remove n3 --force n3")).code).toBe(0);
  await until(async () => (await figuresOf(0)).quorum_moving === 0);
  expect(await figuresOf(0)).toMatchObject({ quorum_hosts: 2 });
});
