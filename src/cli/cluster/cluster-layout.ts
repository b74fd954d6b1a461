/**
 * The ports and directories of a cluster on one machine: client ports from the base, peer ports 100 above, HTTP 200
 * above, and those for Redis Cluster, if any, 300 above. `cluster` starts all of its members, and `node <port>` one.
 */
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { splitAddress } from "../../core/address.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { isNodeFile } from "../../env/disk/private-files.ts";
import { RealDisk } from "../../env/disk/real-disk.ts";
import { flagName, type NodeSettings } from "../../node/config.ts";
import { type GivenSettings, hasDatabase } from "../node-settings.ts";
import { typedCommand } from "../own-command.ts";
import { homePath } from "../surroundings.ts";
import { memoryLimit } from "../../env/system-figures.ts";

const HOST = "127.0.0.1";
const PEER_OFFSET = 100;
const HTTP_OFFSET = 200;
const REDIS_CLUSTER_OFFSET = 300;

/** The fields are settings of the node. */
export interface NodePlace {
  readonly id: string;
  readonly client: string;
  readonly peer: string;
  readonly http: string;
  readonly redisCluster?: string;
  readonly data: string;
}

export interface Layout {
  readonly nodes: number;
  readonly basePort: number;
}

/** The arguments of `node <port>`. */
export interface LocalMember extends Layout {
  readonly port: number;
  readonly clear: boolean;
}

/** Throws CONFIG if the ports would be invalid or collide. */
export function layOutCluster(
  nodeCount: number,
  basePort: number,
  data: string,
  hasRedisCluster = false,
): readonly NodePlace[] {
  const lastOffset = hasRedisCluster ? REDIS_CLUSTER_OFFSET : HTTP_OFFSET;
  if (nodeCount > PEER_OFFSET) throw new EnvelopeError("CONFIG", `nodes must be from 1 to ${PEER_OFFSET}`);
  if (basePort + lastOffset + nodeCount > 65_536) {
    throw new EnvelopeError(
      "CONFIG",
      `base-port ${basePort} is too high: the ports go up to it + ${lastOffset + nodeCount - 1}`,
    );
  }
  const parent = homePath(data, "n1");
  return Array.from({ length: nodeCount }, (_, i) => ({
    id: `n${i + 1}`,
    client: `${HOST}:${basePort + i}`,
    peer: `${HOST}:${basePort + PEER_OFFSET + i}`,
    http: `${HOST}:${basePort + HTTP_OFFSET + i}`,
    ...(hasRedisCluster && { redisCluster: `${HOST}:${basePort + REDIS_CLUSTER_OFFSET + i}` }),
    data: `${parent}/n${i + 1}`,
  }));
}

/** The layout of the local cluster with these members. Null until they have recorded their addresses. */
export function layoutOf(members: NodeSettings["peers"], data: string): Layout | null {
  const local = members.filter(({ name }) => /^n\d+$/.test(name) && hasDatabase(join(data, name)));
  const known = local.find(({ address }) => address !== "");
  if (known === undefined) return null;
  const position = Number(known.name.slice(1)) - 1;
  return { nodes: local.length, basePort: splitAddress(known.address).port - PEER_OFFSET - position };
}

/** The flags of `node` for one of the nodes. */
export function nodeFlags(place: NodePlace, all: readonly NodePlace[]): string[] {
  return Object.entries(placeSettings(place, all)).flatMap(([name, value]) => [flagName(name), value]);
}

/** The nodes share the machine's cores and its memory limit. */
function placeSettings(place: NodePlace, all: readonly NodePlace[]): Record<string, string> {
  const peers = all.map((other) => `${other.id}=${other.peer}`).join(",");
  const cores = String(Math.max(1, Math.floor(availableParallelism() / all.length)));
  return { ...place, peers, cores, ...(memoryLimit() !== null && { memoryShares: String(all.length) }) };
}

/**
 * Adds the user's settings to those that `cluster` would give the member. The user's `data` is the directory of all
 * members. Throws CONFIG.
 */
export function memberFlags(member: LocalMember, given: GivenSettings["flags"]): GivenSettings["flags"] {
  const { port, nodes, basePort } = member;
  const { data = "./data", ...others } = given;
  const all = layOutCluster(nodes, basePort, data);
  const place = all[port - basePort];
  if (place === undefined) {
    const advice = `give --nodes or --base-port for another cluster, or --client ${HOST}:${port} for a single node`;
    throw new EnvelopeError("CONFIG", `the members have the ports ${basePort} to ${basePort + nodes - 1}; ${advice}`);
  }
  const fixed = ["id", "client", "peer", "peers"].find((name) => others[name] !== undefined);
  if (fixed !== undefined) throw new EnvelopeError("CONFIG", `--${fixed} follows from the port ${port}; give only one`);
  return { ...placeSettings(place, all), ...others };
}

/** The other members, if each has a database beside this one's directory. Otherwise none. */
export function establishedOthers({ port, nodes, basePort }: LocalMember, data: string): readonly NodePlace[] {
  const others = layOutCluster(nodes, basePort, join(data, "..")).toSpliced(port - basePort, 1);
  return others.every((other) => hasDatabase(other.data)) ? others : [];
}

/**
 * Throws CONFIG if a new database would be created among the members' directories, where it would look as if their data
 * were lost.
 */
export function refuseBesideMembers(data: string): void {
  const members = membersIn(data);
  if (members.length === 0 || hasDatabase(data)) return;
  const found = `${data} holds the members of a cluster (${members.join(", ")}), and no database of a single node`;
  const starts = `Start them all with "${typedCommand("cluster")}", or one with "${typedCommand("node 9001")}"`;
  throw new EnvelopeError("CONFIG", `${found}. ${starts}. For a new single node, give another --data`);
}

/** Throws CONFIG if this member would begin an empty cluster inside the directory of a database. */
export function refuseInsideDatabase(memberData: string): void {
  const data = dirname(memberData);
  if (!hasDatabase(data) || hasDatabase(memberData) || membersIn(data).length > 0) return;
  const found = `${data} holds the database of one node, and a new cluster inside it would have none of its data`;
  const first = typedCommand(`node --data ${data}`);
  const ports = `--client ${HOST}:9002 --peer ${HOST}:9102 --http ${HOST}:9202`;
  const further = typedCommand(`node --id n2 --data NEW_DIRECTORY ${ports} --join ${HOST}:9101`);
  const growth = `To add nodes to it, start it with "${first}", and each further node like "${further}"`;
  throw new EnvelopeError("CONFIG", `${found}. ${growth}. For a new cluster, give another --data`);
}

export function membersIn(data: string): string[] {
  return ["n1", "n2", "n3"].filter((name) => hasDatabase(join(data, name)));
}

/**
 * Locks the directory for a moment, so that data of a running node is never deleted. Throws DIRECTORY_IN_USE, CONFIG.
 */
export function prepareDirectory(data: string, clear: boolean): void {
  const disk = new RealDisk();
  const existed = disk.exists(data);
  disk.makeDirectory(data);
  disk.lock(data).release();
  if (!clear || !existed) return;
  const foreignNames = disk.list(data).filter((name) => !isNodeFile(name));
  if (foreignNames.length > 0) {
    const what = `${data} holds ${foreignNames.slice(0, 3).join(", ")}, which no node has put there`;
    throw new EnvelopeError("CONFIG", `${what}: not cleared`);
  }
  disk.removeTree(data);
}

/** Throws CONFIG with the port if one of them is in use, before anything is deleted or started. */
export async function requireFreePorts(places: readonly NodePlace[]): Promise<void> {
  for (const place of places) {
    for (const [use, address] of [
      ["client", place.client],
      ["peer", place.peer],
      ["HTTP", place.http],
      ["Redis Cluster", place.redisCluster],
    ] as const) {
      if (address === undefined) continue;
      const port = Number(address.slice(address.lastIndexOf(":") + 1));
      const problem = await probe(port);
      if (problem === null) continue;
      const advice = "stop what listens there or choose another --base-port";
      throw new EnvelopeError(
        "CONFIG",
        `port ${port} (${use} port of ${place.id}) cannot be used: ${problem}; ${advice}`,
      );
    }
  }
}

function probe(port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const server = process.getBuiltinModule("node:net").createServer();
    server.once("error", (error: NodeJS.ErrnoException) => {
      resolve(error.code === "EADDRINUSE" ? "already in use" : error.message);
    });
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(null)));
  });
}
