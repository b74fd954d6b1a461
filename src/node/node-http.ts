/** The settings of a node as its HTTP port needs them. */
import { hostname } from "node:os";
import { itemsOf } from "../core/settings/setting-types.ts";
import { splitAddress } from "../env/network/real-connection.ts";
import type { HttpSettings } from "../server/http/http-node.ts";
import type { NodeSettings } from "./config.ts";

/** The names of the machine and of the node's own addresses need not be listed in `httpHosts`. */
export function httpSettings(settings: NodeSettings): HttpSettings {
  const advertised = settings.peers.filter(({ name }) => name === settings.id).map(({ address }) => address);
  const addresses = [settings.http, settings.client, settings.peer, ...advertised];
  const ownNames = [hostname(), ...addresses.map((address) => splitAddress(address).hostname)];
  return {
    hasTls: settings.tlsHttp !== "off",
    hosts: [...itemsOf(settings.httpHosts), ...ownNames.map((name) => name.toLowerCase())],
    corsOrigins: itemsOf(settings.httpCorsOrigins),
    sessionMs: settings.httpSessionMs,
  };
}
