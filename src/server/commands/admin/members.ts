/**
 * MEMBER: the members of the cluster.
 *
 *   MEMBER LIST                       a map for each member
 *   MEMBER SHARDS                     a map for each shard: its leader, voters and learners
 *   MEMBER ADD <name> <host:port>     reserves the name for a node that will join from there
 *   MEMBER REMOVE <name> [FORCE]      the member's replicas move to others, then it is removed
 *   MEMBER TRANSFER <shard> <name>    the member, a voter of the shard, becomes its leader
 *   MEMBER REPLICAS <count>           sets the number of replicas of each shard
 */
import { isAddress } from "../../../core/address.ts";
import { isMemberName, isReplicationFactor } from "../../../record/system/member-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { text } from "../../../core/bytes/bytes.ts";
import { whenDone } from "../../admin/bucket-steps.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import type { CommandEntry } from "../../command/command-table.ts";
import { containerCommand, subcommand } from "../../command/subcommands.ts";
import { NOT_AN_INTEGER, SYNTAX, wrongArity } from "../../command/texts.ts";
import { reply, replyWhenDone } from "../../command/replies.ts";

export const MEMBER_COMMANDS: readonly CommandEntry[] = [
  containerCommand("member", "Manages the members of the cluster", [
    subcommand("list", 2, "", "A map for each member.", list),
    subcommand("shards", 2, "", "A map for each shard: its leader, voters and learners.", shards),
    subcommand("add", 4, "<name> <host:port>", "Reserve the name for a node that will join from there.", add),
    subcommand("remove", -3, "<name> [FORCE]", "Move the member's replicas to others, then remove it.", remove),
    subcommand("transfer", 4, "<shard> <name>", "Let a member that votes in the shard lead it.", transfer),
    subcommand("replicas", 3, "<count>", "Set the number of replicas of each shard.", replicas),
  ]),
];

function list(client: ConnectedClient): void {
  const members = client.coordinator.members().map((member) => ({
    id: member.id,
    name: member.name,
    peer: member.peerAddress,
    rack: member.rack,
    state: member.state,
    connected: member.connected ? 1 : 0,
    unreachable_since: member.unreachableSince,
    suspicion: String(member.suspicion),
    leading: member.report?.leads.length ?? 0,
  }));
  reply(client, members);
}

function shards(client: ConnectedClient): void {
  const all = client.coordinator.shards();
  const shown = all.map(({ shard, leader, term, voters, learners }) => ({ shard, leader, term, voters, learners }));
  reply(client, shown);
}

function add(client: ConnectedClient, request: RequestArguments): void {
  const name = text(request.view(2));
  const address = text(request.view(3));
  if (!isMemberName(name)) client.replyError("ERR invalid name of a member");
  else if (!isAddress(address)) client.replyError("ERR the address of a member is host:port");
  else client.coordinator.addMember(name, address, whenDone(replyWhenDone(client)), 0);
}

function remove(client: ConnectedClient, request: RequestArguments): void {
  const isForced = request.count === 4 && request.word(3) === "force";
  if (request.count > 4) return client.replyError(wrongArity("member|remove"));
  if (request.count === 4 && !isForced) return client.replyError(SYNTAX);
  client.coordinator.removeMember(text(request.view(2)), isForced, whenDone(replyWhenDone(client)), 0);
}

function transfer(client: ConnectedClient, request: RequestArguments): void {
  const shard = request.integer(2);
  if (shard === null || shard < 0n || shard > 0xffffn) return client.replyError(NOT_AN_INTEGER);
  client.coordinator.transferShard(Number(shard), text(request.view(3)), whenDone(replyWhenDone(client)), 0);
}

function replicas(client: ConnectedClient, request: RequestArguments): void {
  const count = request.integer(2);
  if (count === null) return client.replyError(NOT_AN_INTEGER);
  if (!isReplicationFactor(Number(count))) return client.replyError("ERR a shard has from 1 to 9 replicas");
  client.coordinator.setReplicas(Number(count), whenDone(replyWhenDone(client)), 0);
}
