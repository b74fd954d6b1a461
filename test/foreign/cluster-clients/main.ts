/**
 * Runs the cluster clients of ioredis, node-redis, redis-py and go-redis against a real cluster, through a change of
 * leader, a growth and the death of a leader. Needs python3, go, and their package registries. With a directory, the
 * installed clients stay there for the next run.
 *
 *   bun test/foreign/cluster-clients/main.ts [directory]
 *
 * Each client gets the ports of the nodes. In every round it writes a key, reads it and sends a pipeline, and prints
 * "ok", "wrong" or "error". Now and then it scans all masters, and prints "keys" and their number.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { freePorts } from "../../process/free-ports.ts";
import { TestCluster } from "../../process/test-cluster.ts";
import { type Client, Workspace } from "../workspace.ts";

const SETTLE_MS_MAX = 90_000;
/** A client uses 30 keys in turn, so it visits every shard and scans in this many rounds. */
const QUIET_ROUNDS = 60;
const SEEDS = 500;

using workspace = new Workspace(process.argv[2]);

const COMMANDS = {
  ioredis: [process.execPath, join(import.meta.dir, "client.ts"), "ioredis"],
  "node-redis": [process.execPath, join(import.meta.dir, "client.ts"), "node-redis"],
  "redis-py": [workspace.python, "client.py"],
  "go-redis": [workspace.file("go-client")],
};

async function install(): Promise<void> {
  cpSync(import.meta.dir, workspace.path, { recursive: true });
  await workspace.installPython("redis==8.2.1");
  await workspace.run("go", "build", "-o", "go-client", "client.go");
}

async function ask(port: number, ...commands: string[]): Promise<string> {
  using peer = new RespPeer(port);
  return await peer.ask(...commands);
}

async function redirectCount(ports: readonly number[]): Promise<number> {
  const texts = await Promise.all(ports.map((port) => ask(port, "INFO errorstats")));
  return texts.reduce((sum, text) => sum + Number(/MOVED:count=(\d+)/.exec(text)?.[1] ?? 0), 0);
}

/** Waits for a period in which all clients work, scan every key once, and are not redirected: they reach the leaders. */
async function settle(clients: readonly Client[], ports: readonly number[], masterCount: number): Promise<void> {
  const endMs = performance.now() + SETTLE_MS_MAX;
  const isRight = (line: string): boolean => line === "ok" || line === `keys ${SEEDS}`;
  for (;;) {
    const hasMasters = (await ask(ports[0], "CLUSTER INFO")).includes(`cluster_size:${masterCount}\r`);
    const before = await redirectCount(ports);
    const starts = clients.map(({ lines }) => lines.length);
    const recent = (): string[][] => clients.map(({ lines }, at) => lines.slice(starts[at]));
    while (recent().some(({ length }) => length < QUIET_ROUNDS)) {
      const ended = clients.find(({ child }) => child.exitCode !== null);
      if (ended !== undefined) throw new Error(`${ended.name} has ended with ${ended.child.exitCode}`);
      if (performance.now() > endMs) {
        const last = clients.map(({ name, lines }) => `${name}: ${[...new Set(lines.slice(-QUIET_ROUNDS))]}`);
        throw new Error(`the clients have not settled on ${masterCount} masters:\n${last.join("\n")}`);
      }
      await Bun.sleep(50);
    }
    if (hasMasters && recent().flat().every(isRight) && (await redirectCount(ports)) === before) return;
  }
}

/** Only a fault excuses an error. */
function report(title: string, clients: readonly Client[], isFault: boolean): void {
  for (const { name, lines } of clients) {
    const all = lines.splice(0);
    const problems = all.filter((line) => /^(error|wrong)/.test(line));
    console.log(`${title}: ${name}: ${all.filter((line) => line === "ok").length} rounds, ${problems.length} problems`);
    for (const problem of new Set(problems)) console.log(`  ${problem.slice(0, 160)}`);
    if (problems.some((line) => !isFault || line.startsWith("wrong"))) process.exitCode = 1;
  }
}

async function check(cluster: TestCluster, ports: readonly number[], clients: readonly Client[]): Promise<void> {
  await settle(clients, ports, 1);
  report("one shard", clients, false);
  await cluster.handOver(((await cluster.leader()) + 1) % ports.length);
  await settle(clients, ports, 1);
  report("another leader", clients, false);
  const ticket = await ask(cluster.clientPorts[0], "GROWTH START 6");
  if (!/^\d+$/.test(ticket)) throw new Error(`the growth was refused: ${ticket}`);
  await settle(clients, ports, 3);
  report("growth", clients, false);
  const victim = await cluster.leader();
  await cluster.kill(victim);
  await settle(clients, ports.toSpliced(victim, 1), 2);
  report("a leader is killed", clients, true);
  await cluster.restart(victim);
  await settle(clients, ports, 3);
  report("it returns", clients, false);
}

await install();
const ports = await freePorts(3);
const flagsOf = (node: number): string[] => ["--redis-cluster", `127.0.0.1:${ports[node]}`];
const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flagsOf });
try {
  await ask(cluster.clientPorts[0], ...Array.from({ length: SEEDS }, (_, i) => `SET seed:${i} 1`));
  using clients = workspace.startClients(COMMANDS, ports);
  await check(cluster, ports, clients);
} finally {
  await cluster.stop();
}
console.log(process.exitCode === 1 ? "failed: a client has had a wrong result, or an error without a fault" : "passed");
