/**
 * CLUSTER, READONLY, READWRITE and ASKING: the commands by which clients of Redis Cluster find the leaders
 * (slot-map.ts). They work on the port `redisCluster`. The ordinary port refuses them, as a single Redis does.
 */
import { sha256 } from "../../../core/bytes/sha256.ts";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { SLOT_COUNT, slotOf } from "../../../core/token-table.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { portOf } from "../../access/access.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { LOGIN } from "../../command-api/command-rights.ts";
import {
  command,
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
} from "../../command-api/command-table.ts";
import { mapOf, reply, type ReplyValue, verbatim } from "../../command-api/replies.ts";
import { echo, errorReply } from "../../command-api/texts.ts";
import { LINEARIZABLE } from "../../port/session.ts";
import type { SlotMap, SlotNode } from "../../command-api/slot-map.ts";

const NO_CLUSTER_MODE = "ERR This instance has cluster support disabled";
const ID_BYTES = 20;
/** Microseconds for the description of one range or node. */
const PART_COST = 10;
const VARIES = "nondeterministic_output";

// biome-ignore format: a table
export const CLUSTER_COMMANDS: readonly CommandEntry[] = [
  command("readonly", 1, "Redis Cluster: replicas answer the reads of this connection", inClusterMode(readOnly),
    { rights: LOGIN, flags: "loading stale fast @connection", docs: "cluster 3.0.0 O(1)" }),
  command("readwrite", 1, "Redis Cluster: leaders answer the reads of this connection", inClusterMode(readWrite),
    { rights: LOGIN, flags: "loading stale fast @connection", docs: "cluster 3.0.0 O(1)" }),
  command("asking", 1, "Redis Cluster: the next command is not redirected",
    inClusterMode((client) => client.replyOk()),
    { rights: LOGIN, flags: "fast @connection", docs: "cluster 3.0.0 O(1)" }),
  containerCommand("cluster", "Redis Cluster: the nodes and their slots",
    { rights: LOGIN, flags: "", docs: "cluster 3.0.0", help: { flags: "loading stale", docs: "cluster 5.0.0 O(1)" } }, [
    subcommand("info", 2, "The state of the cluster.", inClusterMode((client) => replyOutcome(client, viewOf(client), info)),
      { flags: "stale", docs: "cluster 3.0.0 O(1)", tips: VARIES }),
    subcommand("nodes", 2, "One line for each node.", describing(nodes),
      { flags: "stale", docs: "cluster 3.0.0 O(N)", tips: VARIES }),
    subcommand("slots", 2, "The master and the replicas of each range of slots.", describing(slots),
      { flags: "stale", docs: "cluster 3.0.0 O(N)", tips: VARIES }),
    subcommand("shards", 2, "The slots and the replicas of each master.", describing(shards),
      { flags: "stale", docs: "cluster 7.0.0 O(N)", tips: VARIES }),
    subcommand("replicas <node-id>", 3, "The lines of a master's replicas.", inClusterMode(replicas),
      { flags: "stale", docs: "cluster 5.0.0 O(1)", tips: VARIES }),
    subcommand("slaves <node-id>", 3, "The lines of a master's replicas.", inClusterMode(replicas),
      { flags: "stale", docs: "cluster 3.0.0 O(1)", tips: VARIES }),
    subcommand("myid", 2, "The id of this node.", inClusterMode(myId),
      { flags: "stale", docs: "cluster 3.0.0 O(1)" }),
    subcommand("myshardid", 2, "The id that this node shares with its master or its replicas.", inClusterMode(myShardId),
      { flags: "stale", docs: "cluster 7.2.0 O(1)", tips: VARIES }),
    subcommand("keyslot <key>", 3, "The slot of a key.", inClusterMode(keySlot),
      { flags: "stale", docs: "cluster 3.0.0 O(N)" }),
  ]),
];

/** A map, and the client that gets its addresses. */
interface View {
  readonly map: SlotMap;
  readonly client: ConnectedClient;
}

function inClusterMode(handler: CommandHandler): CommandHandler {
  return (client, request) => (client.isClusterClient ? handler(client, request) : client.replyError(NO_CLUSTER_MODE));
}

function describing(shape: (view: View) => ReplyValue): CommandHandler {
  return inClusterMode((client) => replyOutcome(client, memberViewOf(client), shape, errorTextOf));
}

/** A node outside its cluster answers with an error. After an empty map, some clients would not ask another node. */
function* memberViewOf(client: ConnectedClient): Waiting<View> {
  const view = yield* viewOf(client);
  if (view.map.exclusion !== null) throw new EnvelopeError("NO_MEMBER", view.map.exclusion);
  return view;
}

function errorTextOf({ code, message }: EnvelopeError): string {
  return code === "NO_MEMBER" ? message : errorReply(code, message);
}

function myId(client: ConnectedClient): void {
  reply(client, idOf(client.port.slotMaps.recent(client.session.bucket).self));
}

function myShardId(client: ConnectedClient): void {
  const { self } = client.port.slotMaps.recent(client.session.bucket);
  reply(client, idOf(self.master ?? self));
}

function* viewOf(client: ConnectedClient): Waiting<View> {
  const map = yield* client.port.slotMaps.present(client.session.bucket);
  client.share.worked(PART_COST * (map.ranges.length + map.nodes.length));
  return { map, client };
}

/** Reads at a replica stay linearizable, unless the connection has chosen stale ones. */
function readOnly(client: ConnectedClient): void {
  if (client.session.read.mode !== "stale") client.setReadMode({ mode: "follower", staleMs: 0 });
  client.replyOk();
}

function readWrite(client: ConnectedClient): void {
  if (client.session.read.mode !== "lease") client.setReadMode(LINEARIZABLE);
  client.replyOk();
}

function keySlot(client: ConnectedClient, { bytes, starts, ends }: RequestArguments): void {
  reply(client, slotOf(bytes, starts[2]!, ends[2]!));
}

/** The state of a member is always ok: commands wait for a leader, and clients would refuse to send them otherwise. */
function info({ map }: View): ReplyValue {
  const isMember = map.exclusion === null;
  const fields = {
    state: isMember ? "ok" : "fail",
    slots_assigned: isMember ? SLOT_COUNT : 0,
    slots_ok: isMember ? SLOT_COUNT : 0,
    slots_pfail: 0,
    slots_fail: 0,
    known_nodes: isMember ? map.nodes.length : 1,
    size: isMember ? new Set(map.ranges.map(({ master }) => master)).size : 0,
    current_epoch: Math.max(...map.ranges.map(({ term }) => term)),
    my_epoch: epochOf(map, map.self),
  };
  const lines = Object.entries(fields).map(([name, value]) => `cluster_${name}:${value}\r\n`);
  return verbatim(lines.join(""));
}

function slots({ map, client }: View): ReplyValue {
  const shown = new Map<SlotNode, ReplyValue>();
  for (const node of map.nodes) {
    const { host, port } = map.placeOf(node, client.localHost);
    shown.set(node, [host, Number(port), idOf(node), mapOf([])]);
  }
  return map.ranges.map(({ first, last, master }) => [
    first,
    last,
    ...[master, ...map.replicasOf(master)].map((node) => shown.get(node)!),
  ]);
}

function shards({ map, client }: View): ReplyValue {
  const shown = (node: SlotNode): ReplyValue => {
    const { host, port } = map.placeOf(node, client.localHost);
    return {
      id: idOf(node),
      port: Number(port),
      ...(client.port.settings.tlsClient !== "off" && { "tls-port": Number(port) }),
      ip: host,
      endpoint: host,
      role: node.master === null ? "master" : "replica",
      "replication-offset": 0,
      health: "online",
    };
  };
  return Array.from(new Set(map.ranges.map(({ master }) => master)), (master) => ({
    slots: map.rangesOf(master).flatMap(({ first, last }) => [first, last]),
    nodes: [master, ...map.replicasOf(master)].map(shown),
  }));
}

function nodes(view: View): ReplyValue {
  return verbatim(view.map.nodes.map((node) => `${lineOf(view, node)}\n`).join(""));
}

function replicas(client: ConnectedClient, request: RequestArguments): void {
  replyOutcome(client, replicaLines(client, request.text(2), echo(request, 2)), (lines) => lines, errorTextOf);
}

function* replicaLines(client: ConnectedClient, id: string, shownId: string): Waiting<readonly string[]> {
  const view = yield* memberViewOf(client);
  const master = view.map.nodes.find((node) => idOf(node) === id);
  if (master === undefined) throw invalidArgument(`Unknown node ${shownId}`);
  if (master.master !== null) throw invalidArgument("The specified node is not a master");
  return view.map.replicasOf(master).map((node) => lineOf(view, node));
}

/** The fields are id, address, flags, master, the times of ping and pong, epoch, link and slots. */
function lineOf({ map, client }: View, node: SlotNode): string {
  const { member, master, isSelf } = node;
  const { host, port } = map.placeOf(node, client.localHost);
  const isUp = node.isAlive || isSelf;
  const flags = [...(isSelf ? ["myself"] : []), master === null ? "master" : "slave", ...(isUp ? [] : ["fail"])];
  const ranges = master === null ? map.rangesOf(node).map(({ first, last }) => `${first}-${last}`) : [];
  const address = `${host}:${port}@${portOf(member.peerAddress) || 0}`;
  const role = `${flags.join(",")} ${master === null ? "-" : idOf(master)}`;
  return [idOf(node), address, role, 0, 0, epochOf(map, node), isUp ? "connected" : "disconnected", ...ranges].join(
    " ",
  );
}

function epochOf(map: SlotMap, node: SlotNode): number {
  return Math.max(0, ...map.rangesOf(node).map(({ term }) => term));
}

/** Redis's ids have 40 hexadecimal digits, and tools show their beginning. */
function idOf({ member }: SlotNode): string {
  return Buffer.from(sha256(utf8(`${member.id}/${member.name}`))).toString("hex", 0, ID_BYTES);
}
