/**
 * SENTINEL: the questions of Redis clients to Sentinels, by which they find a working node. All nodes name the same
 * master (cluster/health/master-name.ts), although each accepts every command. The other members are its replicas, and
 * every member is a Sentinel. A node outside its cluster knows no service, so clients ask the next Sentinel.
 */
import { invalidArgument } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import {
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
} from "../../command-api/command-table.ts";
import { NULL_ARRAY, reply, type ReplyMap, type ReplyValue, status } from "../../command-api/replies.ts";
import { type NodePlace, placesOf, SERVICE } from "../../messages/sentinel-places.ts";

const NO_MASTER = "No such master with that name";

// biome-ignore format: a table
export const SENTINEL_COMMANDS: readonly CommandEntry[] = [
  containerCommand("sentinel", "The nodes, as Redis clients ask Sentinels for them",
    { rights: LOGIN, flags: "loading stale" }, [
    subcommand("get-master-addr-by-name <master>", 3, "Host and port of the master.", masterAddress),
    subcommand("masters", 2, "The only service.", masters),
    subcommand("master <master>", 3, "The service.", aboutMaster(masterFields)),
    subcommand("replicas <master>", 3, "The nodes besides the master.", aboutMaster(replicas)),
    subcommand("slaves <master>", 3, "The nodes besides the master.", aboutMaster(replicas)),
    subcommand("sentinels <master>", 3, "The other nodes.", aboutMaster(sentinels)),
    subcommand("ckquorum <master>", 3, "OK if this node knows the service.", aboutMaster(() => status("OK"))),
  ]),
];

/** The members, with the addresses that one client gets for them. */
interface View {
  readonly master: NodePlace;
  readonly replicas: readonly NodePlace[];
  /** All but this node. */
  readonly sentinels: readonly NodePlace[];
}

/** Returns null if this node knows no master. */
function* viewOf({ coordinator, localHost }: ConnectedClient): Waiting<View | null> {
  if ((yield* coordinator.exclusion.find()) !== null) return null;
  const masterId = yield* coordinator.master.find();
  const places = placesOf(coordinator, localHost);
  const own = places.find(({ name }) => name === coordinator.status.nodeName);
  // A master that has just been restarted may not have opened its port yet.
  const master = places.find(({ id }) => id === masterId) ?? own;
  const besides = (place: NodePlace | undefined): readonly NodePlace[] => places.filter((one) => one !== place);
  return master === undefined ? null : { master, replicas: besides(master), sentinels: besides(own) };
}

function* requiredViewOf(client: ConnectedClient): Waiting<View> {
  const view = yield* viewOf(client);
  if (view === null) throw invalidArgument(NO_MASTER);
  return view;
}

function masters(client: ConnectedClient): void {
  replyOutcome(client, viewOf(client), (view) => (view === null ? [] : [masterFields(view)]));
}

function masterAddress(client: ConnectedClient, request: RequestArguments): void {
  if (request.text(2) !== SERVICE) return reply(client, NULL_ARRAY);
  replyOutcome(client, viewOf(client), (view) => (view === null ? NULL_ARRAY : [view.master.host, view.master.port]));
}

function aboutMaster(shape: (view: View) => ReplyValue): CommandHandler {
  return (client, request) =>
    request.text(2) === SERVICE
      ? replyOutcome(client, requiredViewOf(client), shape)
      : client.replyError(`ERR ${NO_MASTER}`);
}

function masterFields({ master, replicas, sentinels }: View): ReplyMap {
  return {
    ...fieldsOf({ ...master, name: SERVICE }, "master"),
    "num-slaves": `${replicas.length}`,
    "num-other-sentinels": `${sentinels.length}`,
    quorum: `${Math.floor((sentinels.length + 1) / 2) + 1}`,
  };
}

function replicas({ master, replicas }: View): ReplyValue {
  return replicas.map((place) => ({
    ...fieldsOf(place, "slave"),
    "master-link-status": place.isAlive ? "ok" : "err",
    "master-host": master.host,
    "master-port": master.port,
  }));
}

function sentinels(view: View): ReplyValue {
  return view.sentinels.map((place) => fieldsOf(place, "sentinel"));
}

function fieldsOf({ name, host, port, isAlive }: NodePlace, role: string): ReplyMap {
  const flags = isAlive ? role : `${role},s_down,disconnected`;
  return { name, ip: host, port, runid: name, flags, "role-reported": role };
}
