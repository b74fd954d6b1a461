/** The addresses of the members as Sentinels give them, and the message about a new master. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { MemberStatus } from "../../cluster/health/status.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { hostOf, portOf } from "../access/access.ts";
import type { Channels } from "./channels.ts";

/** The name of the service, which the examples of all clients use. */
export const SERVICE = "mymaster";
const SWITCH_CHANNEL = utf8("+switch-master");
const THIS_MACHINE = /^(?:localhost|127\.[\d.]+|0\.0\.0\.0|::1?|)$/;

export interface Place {
  readonly id: number;
  readonly name: string;
  readonly host: string;
  readonly port: string;
  readonly isAlive: boolean;
}

/**
 * The members whose port for clients is known. One that listens on all interfaces is named by the host that its peers
 * dial, so that all nodes spell it alike. If it has no peers or runs on this machine, it is named by `localHost`, at
 * which the client has reached this node.
 */
export function placesOf(members: readonly MemberStatus[], localHost: string | undefined): readonly Place[] {
  return members.flatMap(({ id, name, peerAddress, report, connected }) => {
    const { clientAddress = "", clientPort = 0, isStopping = false } = report ?? {};
    const known = { id, name, isAlive: connected && !isStopping };
    if (clientAddress !== "") return { ...known, host: bareHost(clientAddress), port: portOf(clientAddress) };
    if (clientPort === 0) return [];
    const peerHost = bareHost(peerAddress);
    const host = members.length === 1 || THIS_MACHINE.test(peerHost) ? (localHost ?? peerHost) : peerHost;
    return { ...known, host, port: String(clientPort) };
  });
}

function bareHost(address: string): string {
  return hostOf(address).replace(/^\[|\]$/g, "");
}

/** Tells the subscribers on this node of every switch. Each node does so when it names the new master itself. */
export function publishSwitches(coordinator: Coordinator, channels: Channels): void {
  coordinator.master.onSwitch = (formerId, presentId) => {
    const members = coordinator.members.list();
    channels.announce(SWITCH_CHANNEL, ({ localHost }) => {
      const places = placesOf(members, localHost);
      const present = places.find(({ id }) => id === presentId);
      if (present === undefined) return null;
      // A removed member has no address any more. Clients read only the new one.
      const former = places.find(({ id }) => id === formerId) ?? present;
      return `${SERVICE} ${former.host} ${former.port} ${present.host} ${present.port}`;
    });
  };
}
