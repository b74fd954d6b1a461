/**
 * SENTINEL: the questions of Redis clients to Sentinels, by which they find a working node. Every node accepts every
 * command, so each names itself as the master, because it is evidently alive. The others are its replicas and the other
 * Sentinels.
 */
import type { MemberStatus } from "../../../cluster/health/status.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { hostOf, portOf } from "../../access/access.ts";
import { LOGIN } from "../../command/command-rights.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { type CommandEntry, type CommandHandler, containerCommand, subcommand } from "../../command/command-table.ts";
import { NULL_ARRAY, reply, type ReplyMap, type ReplyValue, status } from "../../command/replies.ts";

/** The name of the service, which the examples of all clients use. */
const MASTER = "mymaster";
const NO_MASTER = "ERR No such master with that name";
const THIS_MACHINE = /^(?:localhost|127\.[\d.]+|0\.0\.0\.0|::1?)$/;

// biome-ignore format: a table
export const SENTINEL_COMMANDS: readonly CommandEntry[] = [
  containerCommand("sentinel", "The nodes, as Redis clients ask Sentinels for them",
    { rights: LOGIN, flags: "loading stale" }, [
    subcommand("get-master-addr-by-name <master>", 3, "Host and port of a live node.", masterAddress),
    subcommand("masters", 2, "The only service.", (client) => reply(client, [masterFields(client)])),
    subcommand("master <master>", 3, "The service.", aboutMaster(masterFields)),
    subcommand("replicas <master>", 3, "The other nodes.", aboutMaster(replicas)),
    subcommand("slaves <master>", 3, "The other nodes.", aboutMaster(replicas)),
    subcommand("sentinels <master>", 3, "The other nodes.", aboutMaster(sentinels)),
    subcommand("ckquorum <master>", 3, "Always OK.", aboutMaster(() => status("OK"))),
  ]),
];

function masterAddress(client: ConnectedClient, request: RequestArguments): void {
  const own = isMaster(request) ? ownPlace(client) : null;
  reply(client, own === null ? NULL_ARRAY : [own.host, own.port]);
}

function isMaster(request: RequestArguments): boolean {
  return request.text(2) === MASTER;
}

function aboutMaster(describe: (client: ConnectedClient) => ReplyValue): CommandHandler {
  return (client, request) => (isMaster(request) ? reply(client, describe(client)) : client.replyError(NO_MASTER));
}

interface Place {
  readonly name: string;
  readonly host: string;
  readonly port: string;
  readonly isAlive: boolean;
}

/**
 * Null until the member's port for clients is known. A member that listens on all interfaces is named by the host that
 * its peers dial, or by `localHost` if it runs on this machine.
 */
function placeOf(member: MemberStatus, localHost: string | undefined, isOwn: boolean): Place | null {
  const { name, peerAddress, report, connected: isAlive } = member;
  const { clientAddress = "", clientPort = 0 } = report ?? {};
  if (clientAddress !== "") return { name, host: bareHost(clientAddress), port: portOf(clientAddress), isAlive };
  if (clientPort === 0) return null;
  const peerHost = bareHost(peerAddress);
  const host = isOwn || THIS_MACHINE.test(peerHost) ? (localHost ?? peerHost) : peerHost;
  return { name, host, port: String(clientPort), isAlive };
}

function bareHost(address: string): string {
  return hostOf(address).replace(/^\[|\]$/g, "");
}

function ownPlace({ coordinator, localHost }: ConnectedClient): Place | null {
  const own = coordinator.members.list().find(({ name }) => name === coordinator.status.nodeName);
  return own === undefined ? null : placeOf(own, localHost, true);
}

function otherPlaces({ coordinator, localHost }: ConnectedClient): readonly Place[] {
  const others = coordinator.members.list().filter(({ name }) => name !== coordinator.status.nodeName);
  return others.map((member) => placeOf(member, localHost, false)).filter((place) => place !== null);
}

function masterFields(client: ConnectedClient): ReplyMap {
  const own = ownPlace(client);
  const others = otherPlaces(client).length;
  const place = { name: MASTER, host: own?.host ?? "", port: own?.port ?? "0", isAlive: true };
  const quorum = Math.floor((others + 1) / 2) + 1;
  const counts = { "num-slaves": `${others}`, "num-other-sentinels": `${others}`, quorum: `${quorum}` };
  return { ...fieldsOf(place, "master"), ...counts };
}

function replicas(client: ConnectedClient): ReplyValue {
  return otherPlaces(client).map((place) => ({
    ...fieldsOf(place, "slave"),
    "master-link-status": place.isAlive ? "ok" : "err",
  }));
}

function sentinels(client: ConnectedClient): ReplyValue {
  return otherPlaces(client).map((place) => fieldsOf(place, "sentinel"));
}

function fieldsOf({ name, host, port, isAlive }: Place, role: string): ReplyMap {
  const flags = isAlive ? role : `${role},s_down,disconnected`;
  return { name, ip: host, port, runid: name, flags, "role-reported": role };
}
