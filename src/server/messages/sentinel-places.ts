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

export interface NodePlace {
  readonly id: number;
  readonly name: string;
  readonly host: string;
  readonly port: string;
  readonly isAlive: boolean;
}

/** A port of a member. `address` is empty if the port is open on all interfaces, and `port` is 0 if it is closed. */
export interface ToldAddress {
  readonly address: string;
  readonly port: number;
}

/** The members whose port for clients is known. A node outside its cluster names none. */
export function placesOf(coordinator: Coordinator, localHost: string | undefined): readonly NodePlace[] {
  const members = coordinator.exclusion.reason === null ? coordinator.members.list() : [];
  return members.flatMap((member) => {
    const { clientAddress: address = "", clientPort: port = 0 } = member.report ?? {};
    return address === "" && port === 0 ? [] : placeOf(member, { address, port }, members.length === 1, localHost);
  });
}

/** The other connected members, which INFO and ROLE list as the replicas of this node. */
export function replicasOf(coordinator: Coordinator, localHost: string | undefined): readonly NodePlace[] {
  return placesOf(coordinator, localHost).filter(
    ({ name, isAlive }) => isAlive && name !== coordinator.status.nodeName,
  );
}

/**
 * Grows with every write, as in Redis, but counts the entries of the logs. For a member that has been behind for some
 * seconds, it is less by the entries that the member lacks.
 */
export function replicationOffset({ status, members }: Coordinator, member?: string): number {
  const offset = status.shards().reduce((sum, { commitIndex }) => sum + commitIndex, 0);
  return Math.max(0, offset - (members.list().find(({ name }) => name === member)?.lagEntries ?? 0));
}

/**
 * A member that listens on all interfaces is named by the host that its peers dial, so that all nodes spell it alike.
 * If it has no peers or runs on this machine, it is named by `localHost`, at which the client has reached this node.
 */
export function placeOf(
  { id, name, peerAddress, report, connected }: MemberStatus,
  { address, port }: ToldAddress,
  isAlone: boolean,
  localHost: string | undefined,
): NodePlace {
  const known = { id, name, isAlive: connected && report?.isStopping !== true };
  if (address !== "") return { ...known, host: bareHost(address), port: portOf(address) };
  const peerHost = bareHost(peerAddress);
  const host = isAlone || THIS_MACHINE.test(peerHost) ? (localHost ?? peerHost) : peerHost;
  return { ...known, host, port: String(port) };
}

function bareHost(address: string): string {
  return hostOf(address).replace(/^\[|\]$/g, "");
}

/** Tells the subscribers on this node of every switch. Each node does so when it names the new master itself. */
export function publishSwitches(coordinator: Coordinator, channels: Channels): void {
  coordinator.master.onSwitch = (formerId, presentId) => {
    channels.announce(SWITCH_CHANNEL, ({ localHost }) => {
      const places = placesOf(coordinator, localHost);
      const present = places.find(({ id }) => id === presentId);
      if (present === undefined) return null;
      // A removed member has no address any more. Clients read only the new one.
      const former = places.find(({ id }) => id === formerId) ?? present;
      return `${SERVICE} ${former.host} ${former.port} ${present.host} ${present.port}`;
    });
  };
}
