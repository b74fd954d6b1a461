/**
 * The networks of a node's ports, with TLS as configured. All use the same certificate, and new connections get a new
 * one as soon as its files have changed. The code for TLS is loaded only if there is a certificate. Main thread.
 */
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { RefusalLog } from "../cluster/members/peer-refusals.ts";
import { namesNode, nodeHost } from "../core/address.ts";
import type { CertificateNames, CertificateStatus } from "../env/credentials.ts";
import type { Environment } from "../env/environment.ts";
import type { TlsNetworkOptions } from "../env/network/tls-network.ts";
import type { Network } from "../env/network.ts";
import type { NodeSettings } from "./config.ts";

const HTTP_PROTOCOLS = ["h2", "http/1.1", "http/1.0"];
/** Limit of simultaneous handshakes of a port; it is lower if there are few file descriptors. */
const HANDSHAKES_MAX = 1024;
const HANDSHAKES_SHARE = 16;
/** The client port and the peer port. */
const PORTS_WITH_HANDSHAKES = 2;

type PortOptions = Pick<TlsNetworkOptions, "callers" | "protocols"> & Partial<Pick<TlsNetworkOptions, "objection">>;

export interface NodeNetworks {
  readonly client: Network;
  readonly peer: Network;
  readonly http: Network;
  /** Total for all ports: these file descriptors are not available to clients and members. */
  readonly handshakesMax: number;
  /** Checks at once whether the files have changed; null if there are none. */
  readonly renewCertificates: (() => void) | null;
  /** State of the certificate in use; null if there is none. */
  certificate(): CertificateStatus | null;
  /** Tells the peers which authorities this node needs and trusts, and learns theirs. */
  shareAuthority(node: ClusterNode): void;
  /** `run` is called for each connection that TLS has rejected, with the port. */
  onRefused(run: (port: string, from: string, why: string) => void): void;
  stop(): void;
}

/** `descriptorCount` is the system's limit of open files. Throws CONFIG if a certificate cannot be used. */
export function openNetworks(settings: NodeSettings, environment: Environment, descriptorCount: number): NodeNetworks {
  const { network, clock, log } = environment;
  const { tlsCertificate, tlsKey, tlsAuthority, tlsClient, tlsPeer, tlsHttp, cluster, id } = settings;
  if (tlsCertificate === undefined || tlsKey === undefined) {
    const plain = { client: network, peer: network, http: network, handshakesMax: 0, renewCertificates: null };
    const nothing = (): void => undefined;
    return { ...plain, certificate: () => null, shareAuthority: nothing, onRefused: nothing, stop: nothing };
  }
  const { FileCredentials } = require("../env/network/tls-files.ts") as typeof import("../env/network/tls-files.ts");
  const { TlsNetwork } = require("../env/network/tls-network.ts") as typeof import("../env/network/tls-network.ts");
  const handshakesMax = Math.min(HANDSHAKES_MAX, Math.ceil(descriptorCount / HANDSHAKES_SHARE));
  const paths = { certificate: tlsCertificate, key: tlsKey, authority: tlsAuthority ?? null };
  const own = nodeHost(id, cluster);
  const credentials = new FileCredentials(paths, clock, log, {
    isForPeers: tlsPeer !== "off",
    objection: ({ hosts }) =>
      tlsPeer === "off" || namesNode(hosts, id, cluster)
        ? null
        : `does not name this node: ${own} must be among its alternative names, which are ${hosts.join(", ") || "none"}`,
  });
  let onRefused: Parameters<NodeNetworks["onRefused"]>[0] | null = null;
  const secured = (port: string, options: PortOptions): Network => {
    const { objection = () => null, ...rest } = options;
    const refusals = new RefusalLog(clock, log, port, (from, why) => onRefused?.(port, from, why));
    const refused = (from: string, why: string): void => refusals.note(from, why);
    const given = { credentials, checksHost: false, handshakesMax, refused, objection, ...rest };
    return new TlsNetwork(
      clock,
      port === "peer" ? given : { ...given, admitted: (one) => credentials.noteClient(one) },
    );
  };
  const callers = { on: tlsAuthority === undefined ? "unasked" : "optional", required: "required" } as const;
  const httpCallers = tlsHttp === "required" ? "required" : "unasked";
  const foreign = ({ hosts, commonName }: CertificateNames): string | null =>
    hosts.some((host) => host.toLowerCase().endsWith(nodeHost("", cluster)))
      ? null
      : `its certificate, that of ${JSON.stringify(commonName)}, is not that of a node of cluster ${cluster}`;
  const furtherPortCount = Number(tlsHttp !== "off") + Number(settings.redisCluster !== undefined);
  return {
    client: tlsClient === "off" ? network : secured("client", { callers: callers[tlsClient] }),
    peer: tlsPeer === "off" ? network : secured("peer", { callers: "required", objection: foreign }),
    http: tlsHttp === "off" ? network : secured("http", { callers: httpCallers, protocols: HTTP_PROTOCOLS }),
    handshakesMax: (PORTS_WITH_HANDSHAKES + furtherPortCount) * handshakesMax,
    renewCertificates: () => credentials.look(),
    certificate: () => credentials.status,
    shareAuthority: ({ health, coordinator }) => {
      const tell = (): void => {
        health.authorityIds = credentials.authorityIds;
      };
      tell();
      credentials.onChange(tell);
      credentials.peers = () =>
        coordinator.members.list().flatMap(({ name, report }) => (name === id ? [] : [report?.authorityIds ?? null]));
    },
    onRefused: (run) => {
      onRefused = run;
    },
    stop: () => credentials.stop(),
  };
}
