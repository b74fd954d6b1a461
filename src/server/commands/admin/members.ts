/**
 * MEMBER: the members of the cluster.
 *
 *   MEMBER LIST                       a map for each member
 *   MEMBER SHARDS                     a map for each shard: its leader, voters and learners
 *   MEMBER ADD <name> <host:port>     reserves the name for a node that will join from there
 *   MEMBER REMOVE <name> [FORCE]      the member's replicas move to others, then it is removed
 *   MEMBER TRANSFER <shard> <name>    the member, a voter of the shard, becomes its leader
 *   MEMBER REPLICAS <count>           sets the number of replicas of each shard
 *   MEMBER CHECK [cursor]             compares the next keys of all replicas; JSON (core/reports/comparison.ts)
 *   MEMBER REPAIR                     every member begins a sweep; JSON (core/reports/quorum-report.ts)
 *   MEMBER ROOTS <bucket>             the root of a ledger or state in each replica; JSON
 */
import type { MemberStatus, ShardStatus } from "../../../cluster/health/status.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import { checkReplicas, listRoots } from "../../admin/comparisons.ts";
import { addMember, removeMember, repairMembers, setReplicas, transferShard } from "../../admin/members.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { NOT_AN_INTEGER, SYNTAX, wrongArity } from "../../command-api/texts.ts";
import { type ReplyValue, reply } from "../../command-api/replies.ts";
import { administer } from "../../admin/login-actor.ts";

// biome-ignore format: a table
export const MEMBER_COMMANDS: readonly CommandEntry[] = [
  containerCommand("member", "Manages the members of the cluster",
    { rights: CLUSTER, flags: "loading stale", hasNoSecrets: true, help: { rights: LOGIN } }, [
    subcommand("list", 2, "A map for each member.", (client) => reply(client, client.coordinator.members.list().map(memberReply)), { rights: LOGIN }),
    subcommand("shards", 2, "A map for each shard: its leader, voters and learners.", (client) => reply(client, client.coordinator.status.shards().map(shardReply)), { rights: LOGIN }),
    subcommand("add <name> <host:port>", 4, "Reserve the name for a node that will join from there.", add,
      { audit: AUDITED }),
    subcommand("remove <name> [FORCE]", -3, "Move the member's replicas to others, then remove it.", remove,
      { audit: AUDITED, loss: { of: ["member", 2], effect: "The node leaves the cluster." } }),
    subcommand("transfer <shard> <name>", 4, "Let a member that votes in the shard lead it.", transfer,
      { audit: AUDITED }),
    subcommand("replicas <count>", 3, "Set the number of replicas of each shard.", replicas, { audit: AUDITED }),
    subcommand("check [<cursor>]", -2, "Compare the next keys of all replicas, and repair a minority.", check),
    subcommand("repair", 2, "Let every member sweep its quorum buckets now.", repair, { audit: AUDITED }),
    subcommand("roots <bucket>", 3, "The root of a ledger or state in each replica.", roots),
  ]),
];

function memberReply(member: MemberStatus): ReplyValue {
  return {
    id: member.id,
    name: member.name,
    peer: member.peerAddress,
    rack: member.rack,
    state: member.state,
    connected: member.connected ? 1 : 0,
    unreachable_since: member.unreachableSince,
    suspicion: String(member.suspicion),
    leading: member.connected ? (member.report?.leads.length ?? 0) : 0,
    ...(member.roundTripMs !== undefined && { round_trip_ms: String(member.roundTripMs) }),
    ...(member.report !== null && { leader_priority: member.report.leaderPriority }),
    ...(member.isReplaced && { replaced: 1 }),
    ...(member.stall !== undefined && { stall: member.stall }),
    ...(member.lag !== undefined && { lag: member.lag.message }),
    ...(member.lag?.cause !== undefined && { lag_cause: member.lag.cause, lag_advice: member.lag.advice ?? "" }),
  };
}

function shardReply({ shard, leader, term, voters, learners, differing }: ShardStatus): ReplyValue {
  return { shard, leader, term, voters, learners, ...(differing.length === 0 ? {} : { differing }) };
}

function add(client: ConnectedClient, request: RequestArguments): void {
  administer(client, addMember, [request.text(2), request.text(3)]);
}

function remove(client: ConnectedClient, request: RequestArguments): void {
  const isForced = request.count === 4 && request.word(3) === "force";
  if (request.count > 4) return client.replyError(wrongArity("member|remove"));
  if (request.count === 4 && !isForced) return client.replyError(SYNTAX);
  administer(client, removeMember, [request.text(2), isForced]);
}

function transfer(client: ConnectedClient, request: RequestArguments): void {
  const shard = request.integer(2);
  if (shard === null || shard < 0n || shard > 0xffffn) return client.replyError(NOT_AN_INTEGER);
  administer(client, transferShard, [Number(shard), request.text(3)]);
}

function check(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 3) return client.replyError(wrongArity("member|check"));
  administer(client, checkReplicas, [request.count === 3 ? request.text(2) : null], (step) => JSON.stringify(step));
}

function repair(client: ConnectedClient): void {
  administer(client, repairMembers, [], (start) => JSON.stringify(start));
}

function roots(client: ConnectedClient, request: RequestArguments): void {
  administer(client, listRoots, [request.text(2)], (found) => JSON.stringify(found));
}

function replicas(client: ConnectedClient, request: RequestArguments): void {
  const count = request.integer(2);
  if (count === null) client.replyError(NOT_AN_INTEGER);
  else administer(client, setReplicas, [Number(count)]);
}
