/**
 * Checks that Redisson, ioredis, redis-py and go-redis follow the Sentinels of a real cluster, and never switch while
 * its master is well. Needs java, mvn, python3, go, and their package registries. With a directory, the installed
 * clients stay there for the next run.
 *
 *   bun test/foreign/sentinel-clients/main.ts [directory]
 *
 * Each client gets the ports of the nodes. It writes in a loop, and prints after each write the port of the node that
 * it uses, or "error" and the reason.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { TestCluster } from "../../process/test-cluster.ts";
import { type Client, Workspace } from "../workspace.ts";

/** Redisson asks the Sentinels in turn, once a second. */
const HEALTHY_MS = 10_000;
const FOLLOW_MS_MAX = 120_000;
const FOLLOWED_WRITES = 20;

using workspace = new Workspace(process.argv[2]);

const COMMANDS = {
  Redisson: ["java", "-XX:TieredStopAtLevel=1", "-cp", "jars/*", "Client.java"],
  ioredis: [process.execPath, join(import.meta.dir, "client.ts")],
  "ioredis with failoverDetector": [process.execPath, join(import.meta.dir, "client.ts"), "--detector"],
  "redis-py": [workspace.python, "client.py"],
  "go-redis": [workspace.file("go-client")],
};

async function install(): Promise<void> {
  cpSync(import.meta.dir, workspace.path, { recursive: true });
  await workspace.installPython("redis==8.2.1");
  await workspace.run("go", "build", "-o", "go-client", "client.go");
  await workspace.run("mvn", "--quiet", "--batch-mode", "dependency:copy-dependencies", "-DoutputDirectory=jars");
}

async function until(what: string, holds: () => boolean | Promise<boolean>, lines: string[] = []): Promise<void> {
  const endMs = performance.now() + FOLLOW_MS_MAX;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error([`this never happened: ${what}`, ...new Set(lines)].join("\n  "));
    await Bun.sleep(50);
  }
}

/** The one of these nodes that they all name. */
async function masterAmong(cluster: TestCluster, nodes: readonly number[]): Promise<number> {
  const namedBy = async (node: number): Promise<number> => {
    const sentinel = new Bun.RedisClient(`redis://127.0.0.1:${cluster.clientPorts[node]}`);
    const [, port] = await sentinel.send("SENTINEL", ["GET-MASTER-ADDR-BY-NAME", "mymaster"]);
    sentinel.close();
    return cluster.clientPorts.indexOf(Number(port));
  };
  let named: number[] = [];
  await until("all Sentinels name one live node", async () => {
    named = await Promise.all(nodes.map(namedBy));
    return new Set(named).size === 1 && nodes.includes(named[0]);
  });
  return named[0];
}

/** Runs `disturb`, and waits until every client writes to the node that it returns. No third node may be used. */
async function phase(title: string, clients: readonly Client[], before: string, disturb: () => Promise<string>) {
  for (const { lines } of clients) lines.length = 0;
  const after = await disturb();
  for (const { name, lines } of clients) {
    const hasFollowed = (): boolean => lines.filter((line) => line === after).length >= FOLLOWED_WRITES;
    await until(`${name} writes to ${after}`, hasFollowed, lines);
    const errors = lines.filter((line) => line.startsWith("error"));
    const ports = [before, ...lines.filter((line) => !line.startsWith("error"))];
    const switchCount = ports.filter((port, at) => at > 0 && port !== ports[at - 1]).length;
    console.log(`${title}: ${name}: ${ports.length - 1} writes, ${switchCount} switches, ${errors.length} errors`);
    for (const error of new Set(errors)) console.log(`  ${error.slice(0, 160)}`);
    if (switchCount !== Number(before !== after)) process.exitCode = 1;
  }
}

async function check(cluster: TestCluster, clients: readonly Client[]): Promise<void> {
  let master = await masterAmong(cluster, cluster.nodes);
  const port = (): string => String(cluster.clientPorts[master]);
  const others = (): number[] => cluster.nodes.filter((node) => node !== master);
  await phase("start", clients, port(), async () => port());
  await phase("leaders change, a node restarts", clients, port(), async () => {
    for (const node of others()) {
      await cluster.handOver(node);
      await Bun.sleep(HEALTHY_MS);
    }
    await cluster.end(others()[0], "SIGTERM");
    await cluster.restart(others()[0]);
    await Bun.sleep(HEALTHY_MS);
    return port();
  });
  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    const former = master;
    await phase(`${signal} to the master`, clients, port(), async () => {
      await cluster.end(former, signal);
      master = await masterAmong(cluster, others());
      return port();
    });
    await phase("it returns and leads", clients, port(), async () => {
      await cluster.restart(former);
      await cluster.handOver(former);
      await Bun.sleep(HEALTHY_MS);
      return port();
    });
  }
}

await install();
const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0 });
try {
  using clients = workspace.startClients(COMMANDS, cluster.clientPorts);
  await check(cluster, clients);
} finally {
  await cluster.stop();
}
console.log(process.exitCode === 1 ? "failed: a client has switched without need" : "passed");
