/** Addresses, and the host names by which certificates identify nodes. Any thread. */
import { EnvelopeError } from "./errors.ts";

// The form of an address: host:port, an IPv6 host in brackets.

const ADDRESS = /^(?:\[[0-9a-fA-F:.]+\]|[^:[\]\s]+):(\d{1,5})$/;
const PORT_MAX = 65_535;

export function isAddress(text: string): boolean {
  const match = ADDRESS.exec(text);
  return match !== null && Number(match[1]) <= PORT_MAX;
}

/** Puts an IPv6 host in brackets. */
export function joinAddress(host: string, port: number): string {
  return host.includes(":") && !host.startsWith("[") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether a host stands for all interfaces of its machine. */
export function isWildcard(host: string): boolean {
  return /^(?:0\.0\.0\.0|\[?[0:]*:[0:]*\]?)$/.test(host);
}

/** Throws CONFIG. */
export function splitAddress(address: string): { hostname: string; port: number } {
  const colon = address.lastIndexOf(":");
  const hostname = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  const port = Number(address.slice(colon + 1));
  if (colon < 1 || !Number.isInteger(port) || port < 0 || port > 65535) {
    throw new EnvelopeError("CONFIG", `${address} is not an address of the form host:port`);
  }
  return { hostname, port };
}

/** Whether an address of the form host:port can only be reached from its own machine. */
export function isLoopback(address: string): boolean {
  return /^\[?(localhost|::1|127(\.\d{1,3}){3})\]?:\d+$/.test(address);
}

// The host name by which a certificate identifies a node: one of its alternative names must be `n1.orders` for node n1
// of cluster orders. No name server has to know it.

export function nodeHost(node: string, cluster: string): string {
  return `${node}.${cluster}`.toLowerCase();
}

/** Whether a certificate with these host names belongs to the node. A wildcard does not identify a node. */
export function namesNode(hosts: readonly string[], node: string, cluster: string): boolean {
  const wanted = nodeHost(node, cluster);
  return hosts.some((host) => host.toLowerCase() === wanted);
}
