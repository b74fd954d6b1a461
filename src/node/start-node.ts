/**
 * The composition root of a server: locks the data directory, opens its shards, joins the cluster (node-core.ts), and
 * then opens the ports for clients (node-ports.ts). Main thread.
 */
import type { Identity } from "../cluster/members/identity.ts";
import { isLoopback } from "../core/address.ts";
import { EnvelopeError } from "../core/errors.ts";
import { type NodeSettings, settingsForShards } from "./config.ts";
import { descriptorsMax } from "../env/disk/descriptors.ts";
import type { Environment } from "../env/environment.ts";
import { ReservingNetwork } from "../env/network/reserving-network.ts";
import { refuseEarlyJoins } from "./early-joins.ts";
import { takeFirstLead } from "./first-lead.ts";
import { firstUserOf } from "./node-access.ts";
import { claimDirectory, openCore } from "./node-core.ts";
import { NodeLogs } from "./node-logs.ts";
import { connectionsWithin, descriptorObjection, openPorts, withPort } from "./node-ports.ts";
import type { WorkerGroup } from "./node-shards.ts";
import { openNetworks } from "./node-tls.ts";
import type { NodeStatus } from "../server/http/http-node.ts";

export interface RunningNode {
  /** With the sizes that follow from the directory. */
  readonly settings: NodeSettings;
  readonly clientAddress: string;
  readonly httpAddress: string;
  readonly peerAddress: string;
  /** Null if that port is closed. */
  readonly redisClusterAddress: string | null;
  stop(): Promise<void>;
  status(): NodeStatus;
  /** Tries to become the leader of the first shard. */
  takeFirstLead(stop: AbortSignal): Promise<void>;
  /** Checks at once for new certificates; null if this node has none. */
  readonly renewCertificates: (() => void) | null;
  /** Runs once after a shard has failed or a worker has died: the process should end. */
  onFailure(run: (reason: string) => void): void;
  /** Runs when a client requests the node's shutdown. Without a listener such requests are refused. */
  onShutdown(run: () => void): void;
}

interface StartOptions {
  /** Ends the wait of a node that is joining. */
  readonly stop?: AbortSignal;
  /** Runs before the shards open, with the settings and the number of members that follow from the directory. */
  readonly prepare?: (settings: NodeSettings, memberCount: number) => Promise<void>;
  /** The workers that the node shares with other scratch nodes. */
  readonly group?: WorkerGroup;
}

/**
 * Resolves once clients are served. Throws the EnvelopeError that prevents the start: DIRECTORY_IN_USE,
 * FOREIGN_DIRECTORY, NEWER_FORMAT, MISSING_FILE, CORRUPTION, IO, DISKFULL, CONFIG for an address in use, the reason why
 * it cannot join, or NO_MEMBER if it was removed during its absence.
 */
export async function startNode(
  given: NodeSettings,
  outside: Environment,
  { prepare, group, stop }: StartOptions = {},
): Promise<RunningNode> {
  refuseOpenPeerPort(given);
  const logs = new NodeLogs(outside.log, given);
  const environment = { ...outside, log: logs.of("node") };
  const opened = openNetworks(given, { ...outside, log: logs.of("access") }, descriptorsMax());
  using forClients = new ReservingNetwork(opened.client, outside.clock);
  using forPeers = new ReservingNetwork(opened.peer, outside.clock);
  using forHttp = new ReservingNetwork(opened.http, outside.clock);
  const networks = { ...opened, client: forClients, peer: forPeers, http: forHttp };
  const peerEnvironment = { ...environment, network: networks.peer };
  const beforeJoin = async ({ incarnation }: Identity): Promise<void> => {
    forPeers.reserve(given.peer, refuseEarlyJoins(incarnation, outside.clock));
    forClients.reserve(given.client);
    forHttp.reserve(given.http);
    if (given.redisCluster !== undefined) forClients.reserve(given.redisCluster);
    await firstUserOf(given);
    // Only the cluster knows the number of shards, so this checks the least need.
    connectionsWithin({ ...given, shards: 1, connectionsMax: 1 }, 1, networks.handshakesMax, environment.log);
  };
  const claim = await claimDirectory(given, peerEnvironment, beforeJoin, stop);
  const { settings, identity } = claim;
  const memberCount = identity.members.members.length;
  if (settings.join !== undefined && identity.founders.length > 0) warnOfJoin(settings.join, identity, environment);
  // The local shard of quorum buckets needs descriptors as any other shard does.
  const shards = settings.shards + Number(identity.lackingBuckets !== undefined);
  const connectionsMax = connectionsWithin(
    { ...settings, shards },
    memberCount,
    networks.handshakesMax,
    environment.log,
  );
  await prepare?.(settings, memberCount);
  // The local shard of quorum buckets is counted, because it may be opened later.
  const growthObjection = (shardCount: number, members: number): string | null =>
    descriptorObjection(settingsForShards(settings, shardCount + 1), members, networks.handshakesMax);
  const core = await openCore({ ...claim, growthObjection }, peerEnvironment, logs, group);
  outside.settleHeap?.();
  const peer = withPort(settings.peer, core.node.start());
  const { client, http, redisCluster } = settings;
  const addresses = { client, http, peer, ...(redisCluster !== undefined && { redisCluster }) };
  const ports = await openPorts(core, settings, networks, addresses, connectionsMax, (reason) =>
    core.fail("CONFIG", reason),
  );
  return {
    settings,
    clientAddress: ports.addresses.client,
    peerAddress: peer,
    httpAddress: ports.addresses.http ?? "",
    redisClusterAddress: ports.addresses.redisCluster ?? null,
    status: ports.status,
    takeFirstLead: (stop) => takeFirstLead(core, stop),
    renewCertificates: networks.renewCertificates,
    onFailure: (run) => core.onFailure(({ message }) => run(message)),
    onShutdown: ports.onShutdown,
    stop: async () => {
      await ports.close();
      await core.stop(() => ports.end());
    },
  };
}

/** The peer port takes no login, so only certificates keep others out. */
function refuseOpenPeerPort({ peer, tlsPeer, insecurePeers, insecureOpen }: NodeSettings): void {
  if (isLoopback(peer) || tlsPeer !== "off" || insecurePeers || insecureOpen) return;
  const why = `the peer address ${peer} is open to other machines, and users do not protect it`;
  const withTls = 'set tlsPeer = "on" on all nodes, with the files of `envelopedb certs`';
  const without = "set insecurePeers = true (ENVELOPEDB_INSECURE_PEERS=true)";
  throw new EnvelopeError("CONFIG", `${why}: ${withTls}; or, in a trusted network, ${without}`);
}

/** The setting `join` does not move a member to another cluster. A node that has joined may keep the setting. */
function warnOfJoin(join: string, { members, nodeName }: Identity, { log }: Environment): void {
  const others = members.members.flatMap(({ name }) => (name === nodeName ? [] : [name]));
  const what = others.length === 0 ? "a cluster that has no other member" : `the cluster of ${others.join(", ")}`;
  const why = `the data directory belongs to ${what}; to join another one, start the node with an empty data directory`;
  log.warn("the setting join is ignored", { join, why });
}
