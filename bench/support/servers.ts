/** Starts nodes and other servers for a benchmark: on free ports of 127.0.0.1, with temporary directories. */
import { join } from "node:path";
import { layOutCluster, type NodePlace } from "../../src/cli/cluster/cluster-layout.ts";
import { replyText } from "../../src/cli/resp/reply.ts";
import { follow, freeBasePort } from "../../test/cli/cluster/followed-cluster.ts";
import { freePorts } from "../../test/process/free-ports.ts";
import { type ClusterShape, MAIN, TestCluster } from "../../test/process/test-cluster.ts";
import { childrenOf, cleanedUp, outputOf, scratchDirectory } from "./processes.ts";

const HOST = "127.0.0.1";
const COMMAND_MS_MAX = 600_000;
const READY_MS_MAX = 30_000;
/** A TestCluster waits longer than a node does by default. */
const DEFAULT_TIMEOUTS = ["--heartbeat-ms", "150", "--election-ms", "300"];

export interface Server extends Disposable {
  /** With the version, for other products. */
  readonly name: string;
  readonly protocol: "resp" | "memcached" | "etcd";
  readonly ports: readonly number[];
  readonly pids: readonly number[];
}

export interface Nodes extends Server {
  readonly cluster: TestCluster;
  /** Sends one command to a node, by default the first, and returns the text of its reply. Throws if it fails. */
  command(words: readonly string[], node?: number): Promise<string>;
}

/** By default one node, with the settings that it chooses by itself. */
export async function startNodes(shape: Partial<ClusterShape> = {}): Promise<Nodes> {
  const directory = scratchDirectory();
  const flags = [...DEFAULT_TIMEOUTS, ...(shape.flags ?? [])];
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, under: directory.path, ...shape, flags });
  return {
    name: "EnvelopeDB",
    protocol: "resp",
    ports: cluster.clientPorts,
    get pids() {
      return cluster.nodes.map((node) => cluster.pid(node)).filter((pid) => pid !== 0);
    },
    cluster,
    async command(words, node = 0) {
      const client = await cluster.client([node], COMMAND_MS_MAX);
      const reply = await client.command(...words);
      client.close();
      if (reply.kind === "error") throw new Error(`${words[0]} failed: ${JSON.stringify(reply)}`);
      return replyText(reply) ?? "";
    },
    ...cleanedUp(() => {
      void cluster.stop();
      directory[Symbol.dispose]();
    }),
  };
}

/** A synced server answers a write after its fsync, as a node does. Otherwise it writes no files. */
export async function startRedis(program: "valkey-server" | "redis-server", isSynced: boolean): Promise<Server> {
  const ports = await freePorts(1);
  const log = isSynced ? ["--appendonly", "yes", "--appendfsync", "always"] : [];
  const command = [program, "--bind", HOST, "--port", String(ports[0]), "--save", "", ...log];
  return await startPeer("resp", ports, [command], acceptsConnections);
}

export async function startKvrocks(isSynced: boolean): Promise<Server> {
  const ports = await freePorts(1);
  const command = ["kvrocks", "--bind", HOST, "--port", String(ports[0]), "--dir", "."];
  const settings = ["--workers", String(navigator.hardwareConcurrency), "--rocksdb.write_options.sync"];
  return await startPeer("resp", ports, [[...command, ...settings, isSynced ? "yes" : "no"]], acceptsConnections);
}

/** The three nodes of `bun run cluster`, once they are ready and have a leader. The leader's port is the first. */
export async function startClusterCommand(program = MAIN): Promise<Server> {
  using starting = new DisposableStack();
  const { path } = starting.use(scratchDirectory());
  const base = await freeBasePort();
  const command = [process.execPath, program, "cluster", "--base-port", String(base), "--data", path];
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "ignore", detached: true });
  starting.use(cleanedUp(() => child.exitCode === null && process.kill(-child.pid, "SIGKILL")));
  await follow(child.stdout).until(new RegExp(`:${base + 2}`));
  const places = layOutCluster(3, base, path);
  const leader = await leaderAmong(places);
  const ports = places.map((_, i) => base + ((leader + i) % places.length));
  const started = starting.move();
  const pids = childrenOf(child.pid);
  return { name: "EnvelopeDB", protocol: "resp", ports, pids, [Symbol.dispose]: () => started.dispose() };
}

async function leaderAmong(places: readonly NodePlace[]): Promise<number> {
  for (const deadline = performance.now() + READY_MS_MAX; performance.now() < deadline; await Bun.sleep(20)) {
    const response = await fetch(`http://${places[0]!.http}/status`);
    const { shards } = (await response.json()) as { shards: { leader: string | null }[] };
    const leader = places.findIndex(({ id }) => id === shards[0]?.leader);
    if (leader >= 0) return leader;
  }
  throw new Error("the cluster has elected no leader");
}

/** The three processes of compare/floor.ts. Only the leader, which is the first, has a port for clients. */
export async function startFloor(): Promise<Server> {
  const ports = await freePorts(3);
  const program = [process.execPath, join(import.meta.dir, "../compare/floor.ts")];
  const commands = [ports, ...ports.slice(1).map((port) => [port])].map((own) => [...program, ...own.map(String)]);
  return await startProcesses(
    { name: "floor", protocol: "resp", ports: ports.slice(0, 1) },
    commands,
    acceptsConnections,
  );
}

export async function startMemcached(): Promise<Server> {
  const ports = await freePorts(1);
  // The user matters only to root, as which memcached refuses to run.
  const command = ["memcached", "-l", HOST, "-p", String(ports[0]), "-m", "2048", "-c", "2048", "-u", "nobody"];
  const threads = ["-t", String(Math.max(1, navigator.hardwareConcurrency - 1))];
  return await startPeer("memcached", ports, [[...command, ...threads]], acceptsConnections);
}

export async function startEtcd(count: number): Promise<Server> {
  const ports = await freePorts(2 * count);
  const url = (i: number): string => `http://${HOST}:${ports[i]}`;
  const members = Array.from({ length: count }, (_, i) => `e${i}=${url(count + i)}`);
  const commands = members.map((_, i) => [
    ...["etcd", "--name", `e${i}`, "--initial-cluster", members.join(","), "--logger", "zap", "--log-level", "error"],
    ...["--listen-client-urls", url(i), "--advertise-client-urls", url(i)],
    ...["--listen-peer-urls", url(count + i), "--initial-advertise-peer-urls", url(count + i)],
  ]);
  const isHealthy = async (port: number): Promise<boolean> =>
    (await fetch(`http://${HOST}:${port}/health`, { signal: AbortSignal.timeout(READY_MS_MAX) })).ok;
  return await startPeer("etcd", ports.slice(0, count), commands, isHealthy);
}

async function startPeer(
  protocol: Server["protocol"],
  ports: readonly number[],
  commands: readonly string[][],
  isReady: (port: number) => Promise<boolean>,
): Promise<Server> {
  const version = await outputOf([commands[0]![0]!, "--version"]);
  const name = `${version.split(" ")[0]!.replace("kvrocks", "Kvrocks")} ${/\d+\.\d+/.exec(version)?.[0]}`;
  return await startProcesses({ name, protocol, ports }, commands, isReady);
}

async function startProcesses(
  { name, protocol, ports }: Pick<Server, "name" | "protocol" | "ports">,
  commands: readonly string[][],
  isReady: (port: number) => Promise<boolean>,
): Promise<Server> {
  using starting = new DisposableStack();
  const { path } = starting.use(scratchDirectory());
  const log = Bun.file(join(path, "errors.log"));
  const children = commands.map((command) => Bun.spawn(command, { cwd: path, stdout: "ignore", stderr: log }));
  for (const child of children) starting.use(cleanedUp(() => child.kill("SIGKILL")));
  const deadline = performance.now() + READY_MS_MAX;
  for (const port of ports) {
    while (!(await isReady(port).catch(() => false))) {
      const hasEnded = children.some((child) => child.exitCode !== null);
      if (hasEnded || performance.now() > deadline) throw new Error(`${name} did not start: ${await log.text()}`);
      await Bun.sleep(20);
    }
  }
  const started = starting.move();
  return { name, protocol, ports, pids: children.map(({ pid }) => pid), [Symbol.dispose]: () => started.dispose() };
}

async function acceptsConnections(port: number): Promise<boolean> {
  (await Bun.connect({ hostname: HOST, port, socket: { data: () => undefined } })).end();
  return true;
}
