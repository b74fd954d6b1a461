/** Redis's commands about the server: replication, saving, shutdown. */
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import { SYNC } from "../../../core/durability.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../command-api/texts.ts";
import { MODULES } from "../connection/connection.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { reply, type ReplyValue, status, verbatim } from "../../command-api/replies.ts";

const SHUTDOWN_FLAGS: ReadonlySet<string> = new Set(["nosave", "save", "now", "force", "abort"]);

// biome-ignore format: a table
export const SERVER_COMMANDS: readonly CommandEntry[] = [
  // Several of these are exclusive, because they concern or end all earlier commands.
  command("wait <replicas> <timeout-ms>", 3, "Waits until other nodes have what was written before", wait,
    { rights: LOGIN, flags: "@connection", exclusive: true, isQueued: () => true, docs: "generic 3.0.0 O(1)",
      tips: "request_policy:all_shards response_policy:agg_min" }),
  command("waitaof <local> <replicas> <timeout-ms>", 4, "Whether it is on this disk, and on how many others", waitaof,
    { rights: LOGIN, flags: "loading stale", docs: "generic 7.2.0 O(1)", exclusive: true, isQueued: () => true }),
  command("lastsave", 1, "Now: every answered write is saved",
    (client) => reply(client, Math.floor(client.coordinator.wallMs() / 1000)),
    { rights: LOGIN, flags: "loading stale fast @admin @dangerous", docs: "server 1.0.0 O(1)",
      tips: "nondeterministic_output" }),
  command("save", 1, "Accepted: every answered write is saved", (client) => client.replyOk(),
    { rights: LOGIN, flags: "admin no_async_loading no_multi noscript", exclusive: true, docs: "server 1.0.0 O(N)" }),
  command("bgsave [SCHEDULE]", -1, "Accepted: every answered write is saved",
    (client) => reply(client, status("Background saving started")),
    { rights: LOGIN, flags: "admin no_async_loading noscript", docs: "server 1.0.0 O(1)" }),
  command("bgrewriteaof", 1, "Accepted: the log is kept short by itself",
    (client) => reply(client, status("Background append only file rewriting started")),
    { rights: LOGIN, flags: "admin no_async_loading noscript", docs: "server 1.0.0 O(1)" }),
  command("shutdown [NOSAVE|SAVE] [NOW] [FORCE]", -1, "Stops the node", shutdown,
    { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale no_multi allow_busy", exclusive: true,
      docs: "server 1.0.0 O(N)", loss: { effect: "The node stops, and the console cannot start it." } }),
  command("monitor", 1, "Shows the commands that this node runs for its Redis clients", monitor,
    { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale", exclusive: true, docs: "server 1.0.0" }),
  containerCommand("module", "The built-in commands that Redis has as modules",
    { rights: LOGIN, flags: "", docs: "server 4.0.0", help: { flags: "loading stale", docs: "server 5.0.0 O(1)" } }, [
    subcommand("list", 2, "Search and JSON.", (client) => reply(client, MODULES),
      { flags: "admin noscript", docs: "server 4.0.0 O(N)", tips: "nondeterministic_output_order" }),
  ]),
  containerCommand("latency", "Nothing: latencies are not kept by event",
    { rights: CLUSTER, flags: "", docs: "server 2.8.13",
      help: { flags: "loading stale", docs: "server 2.8.13 O(1)" } }, [
    subcommand("latest", 2, "No events.", (client) => reply(client, []),
      { flags: "admin noscript loading stale", docs: "server 2.8.13 O(1)",
        tips: "nondeterministic_output request_policy:all_nodes response_policy:special" }),
    subcommand("history <event>", 3, "No samples.", (client) => reply(client, []),
      { flags: "admin noscript loading stale", docs: "server 2.8.13 O(1)",
        tips: "nondeterministic_output request_policy:all_nodes response_policy:special" }),
    subcommand("reset [<event> ...]", -2, "0.", (client) => reply(client, 0),
      { flags: "admin noscript loading stale", docs: "server 2.8.13 O(1)",
        tips: "request_policy:all_nodes response_policy:all_succeeded" }),
    subcommand("doctor", 2, "Where latencies are to be found.",
      (client) => reply(client, verbatim("Latencies are not kept by event here; see SLOWLOG and /metrics.\n")),
      { flags: "admin noscript loading stale", docs: "server 2.8.13 O(1)",
        tips: "nondeterministic_output request_policy:all_nodes response_policy:special" }),
  ]),
];

function monitor(client: ConnectedClient): void {
  client.replyOk();
  client.port.messaging.monitors.clients.add(client);
}

/** WAIT numreplicas timeout. */
function wait(client: ConnectedClient, request: RequestArguments): void {
  const problem = waitProblem(request);
  if (problem !== null) client.replyError(problem);
  else replyWithReplicas(client, request, (count) => count);
}

/** WAITAOF numlocal numreplicas timeout. A replica confirms an entry only when it is on its disk. */
function waitaof(client: ConnectedClient, request: RequestArguments): void {
  const problem = waitProblem(request);
  if (problem !== null) client.replyError(problem);
  else replyWithReplicas(client, request, (count) => [localCopies(client.session.bucket, count), count]);
}

/** The error in the arguments of WAIT or WAITAOF, or null. */
export function waitProblem(request: RequestArguments): string | null {
  if (request.count === 3) return (request.integer(1) === null ? NOT_AN_INTEGER : null) ?? timeoutProblem(request, 2);
  const [local, others] = [request.integer(1), request.integer(2)];
  if (local === null) return NOT_AN_INTEGER;
  if (local < 0n || local > 1n) return "ERR value is out of range, value must between 0 and 1";
  return others === null || others < 0n ? "ERR value is out of range, must be positive" : timeoutProblem(request, 3);
}

/** A single node may answer before the data is on disk; with other members it never does. */
export function localCopies({ settings }: BucketRef, replicaCount: number): number {
  return replicaCount > 0 || settings.durability === SYNC ? 1 : 0;
}

/** A write is answered only when a majority has it, so only a higher number needs a wait. A transaction never waits. */
function replyWithReplicas(
  client: ConnectedClient,
  request: RequestArguments,
  shape: (count: number) => ReplyValue,
): void {
  const { coordinator, transactions, session } = client;
  const [count, timeoutMs] = [Number(request.integer(request.count - 2)), Number(request.integer(request.count - 1))];
  const certain = certainReplicas(coordinator);
  // The logs say nothing about the replicas of a quorum bucket.
  const mayWait = !transactions.isGathering && session.bucket.settings.consistency !== "quorum";
  if (count <= certain || certain === 0 || !mayWait) return reply(client, shape(certain));
  const waiting = coordinator.members.awaitReplicas({ count, timeoutMs, isAbandoned: () => client.isGone });
  replyOutcome(client, waiting, (reached) => shape(Math.max(certain, Math.min(count, reached))));
}

function timeoutProblem(request: RequestArguments, index: number): string | null {
  const timeout = request.integer(index);
  if (timeout === null) return "ERR timeout is not an integer or out of range";
  return timeout < 0n ? "ERR timeout is negative" : null;
}

/**
 * Number of other nodes that certainly have every answered write: the majority of the least replicated shard, minus
 * one.
 */
export function certainReplicas({ status }: Coordinator): number {
  const counts = status.shards().map(({ voters }) => Math.floor(voters.length / 2));
  return counts.length === 0 ? 0 : Math.min(...counts);
}

/** Every answered write is safe already, so all options are equivalent. */
function shutdown(client: ConnectedClient, request: RequestArguments): void {
  const flags = new Set(request.texts(1).map((word) => word.toLowerCase()));
  const isAbort = flags.has("abort");
  const contradicts = (flags.has("save") && flags.has("nosave")) || (isAbort && request.count > 2);
  if (contradicts || [...flags].some((flag) => !SHUTDOWN_FLAGS.has(flag))) client.replyError(SYNTAX);
  else if (isAbort) client.replyError("ERR No shutdown in progress.");
  else if (!client.port.control.shutdown()) client.replyError("ERR this node cannot be stopped by a client");
}
