/**
 * The ports for clients of a node: Redis's protocol, the binary one and HTTP, with access control. Part of the
 * composition root; main thread.
 */

import { hostname } from "node:os";
import packageJson from "../../package.json" with { type: "json" };
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { isLoopback, isWildcard, joinAddress, splitAddress } from "../core/address.ts";
import { EnvelopeError } from "../core/errors.ts";
import { itemsOf } from "../core/settings/setting-types.ts";
import { DIRECT_FILES_MAX } from "../engine/sstable/direct-files.ts";
import { descriptorsMax } from "../env/disk/descriptors.ts";
import type { Logger } from "../env/environment.ts";
import type { Listener } from "../env/network.ts";
import { RealClock } from "../env/real-clock.ts";
import { ClientPort } from "../server/client-port.ts";
import type { HttpNode, HttpSettings, NodeStatus } from "../server/http/http-node.ts";
import type { HttpPort } from "../server/http-port.ts";
import type { ToldAddress } from "../server/messages/sentinel-places.ts";
import { Drain } from "../server/port/drain.ts";
import type { NodeControl } from "../server/port/node-control.ts";
import type { NodeSettings } from "./config.ts";
import { FirstCatchUp } from "./first-catch-up.ts";
import { NodeAccess } from "./node-access.ts";
import type { NodeCore } from "./node-core.ts";
import { NodeMonitor } from "./node-monitor.ts";
import type { NodeNetworks } from "./node-tls.ts";
import type { PortState } from "./own-figures.ts";
import { PORT_MODULES } from "./port-modules.ts";

/**
 * File descriptors that are not available to clients: for the runtime, ports and HTTP; for the log, tables and jobs of
 * a shard; for a thread; for a compactor; for the connections to and from a member, including old ones that are
 * closing.
 */
const DESCRIPTORS_BASE = 24;
const DESCRIPTORS_OF_SHARD = 12;
const DESCRIPTORS_OF_WORKER = 2;
const DESCRIPTORS_OF_COMPACTOR = 4;
const DESCRIPTORS_OF_MEMBER = 4;
/** Number of additional members for which descriptors are reserved: members may join while the node runs. */
const MEMBERS_TO_COME = 4;

/** The addresses of a node's ports; null: closed. */
export interface PortAddresses {
  readonly client: string;
  readonly http: string | null;
  /** The bound address. */
  readonly peer: string | null;
  /** Absent if it is closed. */
  readonly redisCluster?: string;
}

export interface OpenPorts {
  readonly addresses: PortAddresses;
  status(): NodeStatus;
  hasUsers(): boolean;
  /** Runs when a client requests the node's shutdown. Without a listener such requests are refused. */
  onShutdown(run: () => void): void;
  /** Accepts no more clients, and resolves when the commands that have begun are answered (server/port/drain.ts). */
  close(): Promise<void>;
  /** Final work after the last client. */
  end(): Promise<void>;
}

/**
 * Resolves once clients are served. `unfit` is called with a later reason to stop serving: there are no users, and
 * other machines can reach the ports. Throws CONFIG for an address in use, or the reason why the node must not serve.
 */
export async function openPorts(
  core: NodeCore,
  settings: NodeSettings,
  networks: NodeNetworks,
  wanted: PortAddresses,
  connectionsMax: number,
  unfit: (reason: string) => void,
): Promise<OpenPorts> {
  const { node, environment } = core;
  const { clock, log } = environment;
  const bound = Object.values(wanted).filter((address) => address !== null);
  const monitor = new NodeMonitor(core, settings, connectionsMax);
  const door = await NodeAccess.open(node, settings, bound, { ...environment, log: core.logs.of("access") }, unfit);
  networks.onRefused((port, from, why) => door.access.connectionRefused(port, from, why));
  core.onPeerRefused = (from, why) => door.access.connectionRefused("peer", from, why);
  const { control, onShutdown } = nodeControl(core, monitor);
  const clientSettings = { ...settings, connectionsMax, version: packageJson.version };
  const host = { coordinator: node.coordinator, access: door.access, control, clock, log: core.logs.of("clients") };
  const clients = new ClientPort({ ...host, network: core.gated(networks.client) }, clientSettings, PORT_MODULES);
  node.onTurnEnd(() => clients.turnEnded());
  clients.scripts.attach(node.questions);
  let listener: Listener | null = null;
  let http: HttpPort | undefined;
  let status: () => NodeStatus;
  const catchUp = new FirstCatchUp(monitor, clock);
  const health = { status: () => status(), catchUp };
  const httpPort = (): HttpPort => (http ??= loadHttp({ port: clients, settings: httpSettings(settings), ...health }));
  const drain = new Drain(new RealClock(), () => core.failure !== null);
  const close = (): Promise<void> => {
    catchUp.stop();
    listener?.close();
    networks.stop();
    return drain.answer(http === undefined ? [clients] : [clients, http]);
  };
  const end = async (): Promise<void> => {
    const lingering = drain.linger(core.isAlone ? "alone" : "member");
    await Promise.all([monitor.stop(), door.stop(), lingering]).finally(() => http?.end());
  };
  try {
    door.start();
    // A member of a cluster does not wait for the first request, because the pause could cost it an election.
    if (wanted.http !== null && !core.isAlone) httpPort();
    if (core.isAlone) await core.until(() => node.hasLeaders && door.isKnown);
    if (core.isAlone && door.refusal !== null) throw door.refusal;
    const client = withPort(wanted.client, clients.listen(wanted.client));
    const told = announced(client, settings.announceHost, settings.announceClientPort);
    networks.shareAuthority(node);
    node.tellClientAddress(told.address, told.port);
    if (wanted.http !== null) listener = core.gated(networks.http).listen(wanted.http, (one) => httpPort().accept(one));
    const httpAddress = wanted.http === null || listener === null ? null : withPort(wanted.http, listener.port);
    const addresses = { client, http: httpAddress, peer: wanted.peer, ...openRedisCluster(node, clients, wanted) };
    const encryption = encryptionOf(core, settings, addresses);
    const state = (): PortState => ({ addresses, certificate: networks.certificate(), encryption });
    status = () => statusOf(core.node, settings, state());
    monitor.start(clients, state);
    if (listener !== null) catchUp.start();
    log.info("serving", { ...addresses, shards: settings.shards });
    const hasUsers = (): boolean => door.access.content.users.size > 0;
    return { addresses, status, hasUsers, onShutdown, close, end };
  } catch (cause) {
    await close();
    await door.stop();
    throw cause;
  }
}

function openRedisCluster(
  node: ClusterNode,
  clients: ClientPort,
  wanted: PortAddresses,
): Pick<PortAddresses, "redisCluster"> {
  if (wanted.redisCluster === undefined) return {};
  const redisCluster = withPort(wanted.redisCluster, clients.listenAsCluster(wanted.redisCluster));
  const told = announced(redisCluster, clients.settings.announceHost, clients.settings.announceRedisClusterPort);
  clients.slotMaps.own = told;
  node.tellRedisClusterAddress(told.address, told.port);
  return { redisCluster };
}

/** Loading the code of the HTTP port takes about 70 ms and 10 MB, and many nodes never get a request. */
function loadHttp(node: HttpNode): HttpPort {
  const code = require("../server/http-port.ts") as typeof import("../server/http-port.ts");
  const { HTTP_MODULES } = require("./http-modules.ts") as typeof import("./http-modules.ts");
  return new code.HttpPort(node, HTTP_MODULES);
}

/** Warns if the node encrypts its files but not its connections. */
function encryptionOf({ environment }: NodeCore, settings: NodeSettings, addresses: PortAddresses) {
  if (environment.disk.encryption === undefined) return undefined;
  const { tlsClient: client, tlsPeer: peer, tlsHttp: http } = settings;
  const tls = { client, peer, http, redisCluster: client };
  const plainPorts = (["client", "peer", "http", "redisCluster"] as const).filter((port) => {
    const address = addresses[port] ?? null;
    return address !== null && tls[port] === "off" && !isLoopback(address);
  });
  if (plainPorts.length > 0)
    environment.log.warn("the files are encrypted, but some ports have no TLS", { plainPorts });
  return { plainPorts };
}

const HUNG_DISK =
  "the disk of this node hangs, and no other node can take over its shards: check the volume of its data";

function statusOf(node: ClusterNode, settings: NodeSettings, ports: PortState): NodeStatus {
  const { addresses, certificate, encryption = null } = ports;
  const obstacle = node.groups.leaders.isStuck ? HUNG_DISK : node.membership.founding.obstacle;
  return {
    certificate,
    encryption,
    node: settings.id,
    cluster: settings.cluster,
    version: packageJson.version,
    addresses,
    shards: node.coordinator.status.shards(),
    members: node.coordinator.members.list(),
    figures: node.coordinator.status.figures(),
    features: node.features.status,
    allFeatures: node.features.status,
    ...(node.ring.current !== null && { servesQuorumBuckets: node.groups.local?.accepting === true }),
    ...(obstacle === null ? {} : { problem: obstacle }),
  };
}

/** Limits connections, so that storage always has descriptors. Throws CONFIG if none would be left for clients. */
export function connectionsWithin(
  settings: NodeSettings,
  memberCount: number,
  handshakesMax: number,
  log: Logger,
): number {
  const descriptorCount = descriptorsMax();
  const reserved = reservedDescriptors(settings, memberCount, handshakesMax);
  if (descriptorCount <= reserved) {
    const least = `at least ${reserved + 1} are needed`;
    throw new EnvelopeError("CONFIG", `the system allows ${descriptorCount} open files (ulimit -n); ${least}`);
  }
  const connectionsMax = Math.min(settings.connectionsMax, descriptorCount - reserved);
  if (connectionsMax < settings.connectionsMax) {
    log.warn("fewer connections than connectionsMax, because there are too few file descriptors", { connectionsMax });
  }
  return connectionsMax;
}

/** The control commands of clients. `onShutdown` registers the function that can stop the node. */
function nodeControl(
  core: NodeCore,
  monitor: NodeMonitor,
): { control: NodeControl; onShutdown: (run: () => void) => void } {
  let stop: (() => void) | null = null;
  const control: NodeControl = {
    shutdown: () => {
      stop?.();
      return stop !== null;
    },
    settings: monitor.settings,
    reports: monitor,
    hasBucket: (name) => core.node.catalog.has(name),
    databaseId: () => core.databaseId,
  };
  const onShutdown = (run: () => void): void => {
    stop = run;
  };
  return { control, onShutdown };
}

/** Replaces port 0 by the port that was bound. */
export function withPort(address: string, port: number): string {
  return `${address.slice(0, address.lastIndexOf(":"))}:${port}`;
}

/** The address that clients get for a bound one. */
function announced(bound: string, givenHost: string | undefined, givenPort: number | undefined): ToldAddress {
  const own = splitAddress(bound);
  const host = givenHost ?? own.hostname;
  const port = givenPort ?? own.port;
  return { address: isWildcard(host) ? "" : joinAddress(host, port), port };
}

/** The names of the machine and of the node's own addresses need not be listed in `httpHosts`. */
function httpSettings(settings: NodeSettings): HttpSettings {
  const advertised = settings.peers.filter(({ name }) => name === settings.id).map(({ address }) => address);
  const addresses = [settings.http, settings.client, settings.peer, ...advertised];
  if (settings.announceHost !== undefined) addresses.push(joinAddress(settings.announceHost, 0));
  const ownNames = [hostname(), ...addresses.map((address) => splitAddress(address).hostname)];
  return {
    hasTls: settings.tlsHttp !== "off",
    clientTls: settings.tlsClient,
    hosts: [...itemsOf(settings.httpHosts), ...ownNames.map((name) => name.toLowerCase())],
    corsOrigins: itemsOf(settings.httpCorsOrigins),
    sessionMs: settings.httpSessionMs,
  };
}

/** Why a server with these shards would not start, as a phrase that follows its name; null if it would. */
export function descriptorObjection(settings: NodeSettings, memberCount: number, handshakesMax: number): string | null {
  const [allowed, reserved] = [descriptorsMax(), reservedDescriptors(settings, memberCount, handshakesMax)];
  return allowed > reserved
    ? null
    : `may open ${allowed} files (ulimit -n), and needs at least ${reserved + 1} with the new shards`;
}

function reservedDescriptors(settings: NodeSettings, memberCount: number, handshakesMax: number): number {
  const others = Math.max(memberCount - 1, MEMBERS_TO_COME);
  return (
    DESCRIPTORS_BASE +
    DESCRIPTORS_OF_SHARD * settings.shards +
    DESCRIPTORS_OF_WORKER * settings.workers +
    DESCRIPTORS_OF_COMPACTOR * settings.compactors +
    (settings.tableIo === "direct" ? DIRECT_FILES_MAX * (settings.shards + settings.compactors) : 0) +
    DESCRIPTORS_OF_MEMBER * others +
    handshakesMax
  );
}
