/** The addresses that real nodes give to clients: the announced ones, and none from a node that is refused. */
import { expect, onTestFinished, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { Cluster, Redis } from "ioredis";
import { connect } from "../../../src/client.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { until } from "../../until.ts";
import { freePorts } from "../free-ports.ts";
import { TestCluster } from "../test-cluster.ts";

async function ask(port: number, command: string): Promise<string> {
  using peer = new RespPeer(port);
  return await peer.ask(command);
}

async function startCluster(extraOf: (node: number) => string[]) {
  const ports = await freePorts(3);
  const flagsOf = (node: number): string[] => ["--redis-cluster", `127.0.0.1:${ports[node]}`, ...extraOf(node)];
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flagsOf });
  onTestFinished(() => cluster.stop());
  await until(async () => (await ask(ports[0], "CLUSTER INFO")).includes("cluster_known_nodes:3"));
  return { cluster, ports };
}

test("every answer has the announced hosts and ports", async () => {
  const { cluster, ports } = await startCluster((node) => [
    ...["--announce-host", `db${node}.invalid`, "--announce-client-port", `700${node}`],
    ...["--announce-redis-cluster-port", `800${node}`],
  ]);
  const [plain] = cluster.clientPorts;
  expect(await ask(plain, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")).toMatch(/^db(\d)\.invalid 700\1$/);
  expect(await ask(plain, "ROLE")).toMatch(/^master \d+ db1.invalid 7001 \d+ db2.invalid 7002 \d+$/);
  expect(await ask(plain, "INFO")).toMatch(/tcp_port:7000\r.*slave0:ip=db1.invalid,port=7001,/s);
  expect(await ask(plain, "BACKUP TOPOLOGY")).toEndWith("db0.invalid:7000 db1.invalid:7001 db2.invalid:7002");
  for (const command of ["CLUSTER SLOTS", "CLUSTER NODES"])
    expect((await ask(ports[0], command)).match(/db(\d)\.invalid[ :]800\1/g)).toHaveLength(3);
  expect((await ask(ports[0], "CLUSTER SHARDS")).match(/port 800(\d) ip db\1/g)).toHaveLength(3);
  const leader = await cluster.leader();
  await until(
    async () => (await ask(ports[(leader + 1) % 3], "GET foo")) === `MOVED 12182 db${leader}.invalid:800${leader}`,
  );
  const response = await fetch(`http://${cluster.httpAddressOf(0)}/v1/buckets`, { headers: { host: "db0.invalid" } });
  expect(response.status).toBe(200);
});

test("what clients hold moves with the leader, and they pass a node with an emptied directory", async () => {
  const flags: string[] = [];
  const { cluster, ports } = await startCluster(() => flags);
  const former = await cluster.leader();
  const next = (former + 1) % 3;
  using blocked = new RespPeer(ports[former]);
  using subscriber = new RespPeer(ports[former]);
  await subscriber.ask("SSUBSCRIBE foo");
  blocked.send("BLPOP foo 0");
  await until(async () => (await ask(ports[former], "INFO clients")).includes("blocked_clients:1"));
  await cluster.handOver(next);
  expect(await blocked.take(1)).toEqual([`MOVED 12182 127.0.0.1:${ports[next]}`]);
  expect(await subscriber.take(1)).toEqual(["sunsubscribe foo 0"]);

  await cluster.kill(former);
  rmSync(cluster.dataOf(former), { recursive: true });
  await cluster.restart(former);
  expect(await ask(ports[former], "CLUSTER SLOTS")).toMatch(/^CLUSTERDOWN .* refuses it/);
  const seeds = (all: readonly number[]) => [former, next].map((node) => ({ host: "127.0.0.1", port: all[node] }));
  const clients = [new Redis({ name: "mymaster", sentinels: seeds(cluster.clientPorts) }), new Cluster(seeds(ports))];
  for (const client of clients) {
    onTestFinished(() => client.disconnect());
    expect(await client.set("k", "v")).toBe("OK");
  }
  const nodes = seeds(cluster.clientPorts).map(({ host, port }) => `${host}:${port}`);
  await expect(connect({ nodes: nodes.slice(0, 1) })).rejects.toThrow("the cluster refuses this node");
  await using db = await connect({ nodes });
  expect((await db.status()).node).not.toBe(`n${former + 1}`);

  await cluster.kill(former);
  writeFileSync(`${cluster.dataOf(former)}.password`, "root-secret");
  flags.push("--initial-user", "root", "--initial-password-file", `${cluster.dataOf(former)}.password`);
  await cluster.restart(former);
  await until(async () => /^TRYAGAIN .* refuses it/.test(await ask(ports[former], "AUTH root root-secret")));
});
