/** SLOWLOG, as Redis has it, and REPORT: figures, slow operations, events and settings of all nodes as JSON. */
import type { ClusterReport, Reports, SlowOperation } from "../../../core/reports/node-figures.ts";
import { visibleJson } from "../../../core/text/visible-text.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import type { Principal } from "../../access/principal.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import {
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  subcommand,
} from "../../command-api/command-table.ts";
import { visibleClusterFigures } from "../../monitor/metrics.ts";
import { unknownForm } from "../../command-api/texts.ts";
import { type ReplyValue, reply, replyLater } from "../../command-api/replies.ts";

/** The cost of a report for the user's share of the node, in microseconds. */
const REPORT_COST = 1000;
const DAY_REPORT_COST = 10_000;

// biome-ignore format: a table
export const REPORT_COMMANDS: readonly CommandEntry[] = [
  containerCommand("slowlog", "The slow operations of this node",
    { rights: CLUSTER, flags: "", hasNoSecrets: true, docs: "server 2.2.12",
      help: { flags: "loading stale", docs: "server 6.2.0 O(1)" } }, [
    subcommand("get [<count>]", -2, "The newest entries: 10, or all with -1.", slowlogGet,
      { flags: "admin loading stale", docs: "server 2.2.12 O(N)",
        tips: "request_policy:all_nodes nondeterministic_output" }),
    subcommand("len", 2, "The number of entries.", (client) => reply(client, client.port.operations.slow.length),
      { flags: "admin loading stale", docs: "server 2.2.12 O(1)",
        tips: "request_policy:all_nodes response_policy:agg_sum nondeterministic_output" }),
    subcommand("reset", 2, "Remove all entries.",
      (client) => {
        client.port.operations.slow.reset();
        client.replyOk();
      },
      { flags: "admin loading stale", docs: "server 2.2.12 O(N)",
        tips: "request_policy:all_nodes response_policy:all_succeeded" }),
  ]),
  containerCommand("report", "What every node reports about itself, as JSON",
    { rights: CLUSTER, flags: "loading stale", exclusive: true, help: { rights: LOGIN } }, [
    subcommand("figures", 2, "Counters, latencies and the state of the shards.",
      report("figures", visibleClusterFigures), { rights: LOGIN }),
    subcommand("day", 2, "The main figures of each minute of the last day.", report("day"), { rights: LOGIN }),
    subcommand("slow", 2, "Slow operations with the time of each stage.", report("slow")),
    subcommand("events", 2, "Recent log lines.", report("events")),
    subcommand("settings", 2, "Settings, and which of them can change.", report("settings")),
  ]),
];

function report<Name extends keyof Reports>(
  name: Name,
  visible: (all: ClusterReport<Reports[Name]>, principal: Principal) => unknown = (all) => all,
): CommandHandler {
  return (client) => {
    const { reports } = client.port.control;
    if (reports === null) return client.replyError("ERR this port belongs to no node");
    const answer = replyLater(client);
    client.share.worked(name === "day" ? DAY_REPORT_COST : REPORT_COST);
    reports.ofCluster(name, (all) => answer(null, visibleJson(JSON.stringify(visible(all, client.login.principal)))));
  };
}

function slowlogGet(client: ConnectedClient, request: RequestArguments): void {
  const count = request.count > 2 ? request.integer(2) : 10n;
  if (request.count > 3) return client.replyError(unknownForm(request, "SLOWLOG"));
  if (count === null || count < -1n) return client.replyError("ERR count should be greater than or equal to -1");
  const { slow } = client.port.operations;
  reply(client, slow.newest(count < 0n ? slow.length : Number(count)).map(entryOf));
}

/** Exactly Redis's six fields, because clients refuse more. */
function entryOf(slow: SlowOperation): ReplyValue {
  const { id, timeMs, micros, command, address, clientName } = slow;
  return [id, Math.floor(timeMs / 1000), micros, [...command.split("|"), ...slow.arguments], address, clientName];
}
