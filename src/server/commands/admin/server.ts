/** Redis's commands about the server: replication, saving, shutdown. */
import { SYNC } from "../../../core/durability.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../command-api/texts.ts";
import { reply, status, verbatim } from "../../command-api/replies.ts";

const SHUTDOWN_FLAGS: ReadonlySet<string> = new Set(["nosave", "save", "now", "force", "abort"]);
/** Libraries look for these names before they use FT.* and JSON.*. The versions are those of Redis Stack 7.4. */
const MODULES = [
  { name: "search", ver: 21_000, path: "", args: [] },
  { name: "ReJSON", ver: 20_800, path: "", args: [] },
];

// biome-ignore format: a table
export const SERVER_COMMANDS: readonly CommandEntry[] = [
  // Several of these are exclusive, because they concern or end all earlier commands.
  command("wait <replicas> <timeout-ms>", 3, "How many other nodes surely have what was written before", wait,
    { rights: LOGIN, flags: "noscript @connection", exclusive: true, docs: "generic 3.0.0 O(1)",
      tips: "request_policy:all_shards response_policy:agg_min" }),
  command("waitaof <local> <replicas> <timeout-ms>", 4, "Whether it is on this disk, and on how many others", waitaof,
    { rights: LOGIN, flags: "loading stale", exclusive: true }),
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
      docs: "server 1.0.0 O(N)" }),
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

/** WAIT numreplicas timeout. It never waits, because a write is answered only when a majority has it. */
function wait(client: ConnectedClient, request: RequestArguments): void {
  const problem = (request.integer(1) === null ? NOT_AN_INTEGER : null) ?? timeoutProblem(request, 2);
  if (problem !== null) client.replyError(problem);
  else reply(client, certainReplicas(client));
}

/** WAITAOF numlocal numreplicas timeout. */
function waitaof(client: ConnectedClient, request: RequestArguments): void {
  const [local, others] = [request.integer(1), request.integer(2)];
  const isOutside = local === null || others === null || local < 0n || local > 1n || others < 0n;
  const problem = timeoutProblem(request, 3) ?? (isOutside ? "ERR value is out of range, must be positive" : null);
  if (problem !== null) return client.replyError(problem);
  const replicas = certainReplicas(client);
  // A single node may answer before the data is on disk; with other members it never does.
  const isOnDisk = replicas > 0 || client.session.bucket.settings.durability === SYNC;
  reply(client, [isOnDisk ? 1 : 0, replicas]);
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
function certainReplicas(client: ConnectedClient): number {
  const counts = client.coordinator.status.shards().map(({ voters }) => Math.floor(voters.length / 2));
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
