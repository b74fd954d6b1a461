/** Starts nodes and other servers for a benchmark: on free ports of 127.0.0.1, with temporary directories. */
import { join } from "node:path";
import { layOutCluster, type NodePlace } from "../../src/cli/cluster/cluster-layout.ts";
import { replyText, textsOf } from "../../src/cli/resp/reply.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { follow, freeBasePort } from "../../test/cli/cluster/followed-cluster.ts";
import { freePorts } from "../../test/process/free-ports.ts";
import { type ClusterShape, MAIN, TestCluster } from "../../test/process/test-cluster.ts";
import { commandOf } from "../../test/program.ts";
import { childrenOf, cleanedUp, outputOf, scratchDirectory } from "./processes.ts";

const HOST = "127.0.0.1";
const COMMAND_MS_MAX = 600_000;
const READY_MS_MAX = 30_000;
/** A TestCluster waits longer than a node does by default. */
const DEFAULT_TIMEOUTS = ["--heartbeat-ms", "150", "--election-ms", "300"];
/** A worker of Kvrocks waits for the sync of its command, so only the writes of different workers share a sync. */
const KVROCKS_WORKERS = { writing: 128, reading: 2 * navigator.hardwareConcurrency };

export interface Server extends Disposable {
  /** With the version, for other products. */
  readonly name: string;
  readonly protocol: "resp" | "memcached" | "etcd";
  readonly ports: readonly number[];
  readonly pids: readonly number[];
  /** The command that must follow each write. The write counts only when this command is answered. */
  readonly confirmation?: string;
  /** Switches to the settings that suit the next load. */
  prepareFor?(isReadOnly: boolean): Promise<void>;
}

export interface Nodes extends Server {
  readonly cluster: TestCluster;
  /** Sends one command to a node, by default the first, and returns the text of its reply. Throws if it fails. */
  command(words: readonly string[], node?: number): Promise<string>;
}

/** The variables that `bun run node` sets in the checkout of an entry module. An executable has none. */
async function nodeVariables(program: string): Promise<Record<string, string>> {
  if (!program.endsWith("src/main.ts")) return {};
  const script: string = (await Bun.file(join(program, "../../package.json")).json()).scripts.node;
  return Object.fromEntries([...script.matchAll(/\$\{(\w+):-(\w+)\}/g)].map(([, name, value]) => [name, value]));
}

/** By default one node, with the settings that it chooses by itself. */
export async function startNodes(shape: Partial<ClusterShape> = {}): Promise<Nodes> {
  const directory = scratchDirectory();
  const flags = [...DEFAULT_TIMEOUTS, ...(shape.flags ?? [])];
  const variables = await nodeVariables(shape.program ?? MAIN);
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, under: directory.path, variables, ...shape, flags });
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
  return await startPeer("resp", ports, [redisCommand(program, ports[0]!, isSynced)], acceptsConnections);
}

function redisCommand(program: string, port: number, isSynced: boolean): string[] {
  const log = isSynced ? ["--appendonly", "yes", "--appendfsync", "always"] : [];
  return [program, "--bind", HOST, "--port", String(port), "--save", "", ...log];
}

/** A primary and two replicas. A write is confirmed when the primary and one replica have synced it, as in a cluster. */
export async function startReplicatedValkey(): Promise<Server> {
  using starting = new DisposableStack();
  const ports = await freePorts(3);
  const members: Server[] = [];
  for (const [i, port] of ports.entries()) {
    const role = i === 0 ? ["--repl-diskless-sync-delay", "0"] : ["--replicaof", HOST, String(ports[0])];
    const command = [...redisCommand("valkey-server", port, true), ...role];
    members.push(starting.use(await startPeer("resp", [port], [command], acceptsConnections)));
  }
  const [, synced] = await ask(ports[0]!, "SET ready 1", `WAITAOF 1 2 ${READY_MS_MAX}`);
  if (synced !== "1 2") throw new Error(`Valkey's replicas do not sync: WAITAOF answered ${synced}`);
  const started = starting.move();
  return {
    ...members[0]!,
    pids: members.flatMap(({ pids }) => pids),
    // Without a timeout, the reply is either these counts or higher ones, or an error, which ends valkey-benchmark.
    confirmation: "WAITAOF 1 1 0",
    [Symbol.dispose]: () => started.dispose(),
  };
}

export async function startKvrocks(isSynced: boolean): Promise<Server> {
  const workersFor = (isReadOnly: boolean): number => KVROCKS_WORKERS[isSynced && !isReadOnly ? "writing" : "reading"];
  const syncing = isSynced ? ["--rocksdb.write_options.sync", "yes", "--rocksdb.enable_pipelined_write", "yes"] : [];
  const server = await startKvrocksIn(".", ["--workers", String(workersFor(false)), ...syncing]);
  return {
    ...server,
    async prepareFor(isReadOnly) {
      await ask(server.ports[0]!, `CONFIG SET workers ${workersFor(isReadOnly)}`);
    },
  };
}

/** The directory "." is a temporary one that ends with the server. */
export async function startKvrocksIn(directory: string, flags: readonly string[]): Promise<Server> {
  const ports = await freePorts(1);
  const command = ["kvrocks", "--bind", HOST, "--port", String(ports[0]), "--dir", directory, ...flags];
  return await startPeer("resp", ports, [command], acceptsConnections);
}

/** Sends commands on one connection, and returns the texts of their replies. Throws if one fails. */
export async function ask(port: number, ...commands: readonly string[]): Promise<string[]> {
  const targets = parseTargets(`${HOST}:${port}`);
  using client = await RespClient.connect({ targets, protocol: 2, replyTimeoutMs: COMMAND_MS_MAX });
  const replies = await client.pipeline(commands.map((command) => command.split(" ")));
  return replies.map((reply, i) => {
    if (reply.kind === "error") throw new Error(`${commands[i]} failed: ${reply.message}`);
    return replyText(reply) ?? textsOf(reply).join(" ");
  });
}

/** The three nodes of `bun run cluster`, once they are ready and have a leader. The leader's port is the first. */
export async function startClusterCommand(program = MAIN): Promise<Server> {
  using starting = new DisposableStack();
  const { path } = starting.use(scratchDirectory());
  const base = await freeBasePort();
  const command = [...commandOf(program), "cluster", "--base-port", String(base), "--data", path];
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
