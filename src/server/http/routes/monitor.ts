/** Routes for monitoring and tuning: metrics, the reports of all nodes, and this node's settings. */
import { z } from "zod";
import { EnvelopeError } from "../../../core/errors.ts";
import type { ClusterReport, Reports } from "../../../core/reports/node-figures.ts";
import { promised, run, type Waiting } from "../../../core/waiting.ts";
import { cacheFills, metricsOf, visibleClusterFigures, visibleFigures } from "../../monitor/metrics.ts";
import { acceptedFormat, CONTENT_TYPES, encodeMetrics } from "../../monitor/metrics-format.ts";
import { type Actor, inquire, isLoggedIn, isOperator } from "../../admin/actor.ts";
import type { Caller } from "../calls/caller.ts";
import type { NodeReports } from "../../port/node-control.ts";
import type { HttpNode } from "../http-node.ts";
import { HttpReply, jsonReply } from "../http-reply.ts";
import { type Route, type RouteRequest, route } from "../route.ts";

const NAME_LENGTH_MAX = 64;
const VALUE_LENGTH_MAX = 256;

const SETTING = z
  .object({
    name: z.string(),
    value: z.string(),
    startValue: z.string().describe("The value to which a reset returns."),
    live: z.enum(["node", "cluster"]).nullable().describe("Where a change applies; null: it needs a restart."),
    changed: z.boolean(),
    description: z.string(),
    choices: z.array(z.string()).nullable(),
  })
  .meta({ id: "Setting" });
const SETTINGS = z.object({ settings: z.array(SETTING) });
const CHANGES = z.record(
  z.string().max(NAME_LENGTH_MAX),
  z.union([z.string().max(VALUE_LENGTH_MAX), z.number(), z.boolean(), z.null()]),
);
const FIGURES = z.looseObject({ version: z.string(), timeMs: z.number(), uptimeMs: z.number() });
const DAY = z.object({
  timeMs: z.number(),
  startsMs: z.array(z.number()).describe("The start of each recorded minute, oldest first."),
  figures: z.record(z.string(), z.array(z.number().nullable())).describe("One value for each minute."),
});
const SLOW = z.looseObject({
  timeMs: z.number(),
  micros: z.number(),
  command: z.string(),
  stageMicros: z.record(z.string(), z.number()),
});
const EVENT = z.looseObject({ timeMs: z.number(), level: z.string(), module: z.string(), message: z.string() });

export const MONITOR_ROUTES: readonly Route[] = [
  route("getMetrics", "GET /metrics", {
    summary: "The metrics of this node as Prometheus text, or as OpenMetrics if Accept prefers that",
    access: "login",
    replyType: "text/plain",
    handle: async ({ node, caller, headers, metrics }) => {
      await withinRate(caller);
      const [ofModules] = await Promise.all([
        Promise.all(metrics.map((module) => module.families(caller.login.principal))),
        promised(node.port.coordinator.status.keyEstimates.refresh()),
      ]);
      const caches = await promised(cacheFills(node.port.coordinator, caller.login.principal));
      const format = acceptedFormat(headers.accept ?? "");
      const figures = visibleFigures(reportsOf(node).own("figures"), caller.login.principal);
      const text = encodeMetrics([...metricsOf(figures, caches), ...ofModules.flat()], format);
      return new HttpReply(200, { "content-type": CONTENT_TYPES[format] }, text);
    },
  }),
  route("getClusterFigures", "GET /v1/cluster/figures", {
    summary: "Counters, latencies and shards of every node",
    access: "login",
    reply: ofAllNodes(FIGURES),
    handle: async ({ node, caller }) => {
      await withinRate(caller);
      // The console asks every second, so it gets the new estimate with its next request.
      run(node.port.coordinator.status.keyEstimates.refresh());
      return jsonReply(200, visibleClusterFigures(await gather(node, "figures"), caller.login.principal));
    },
  }),
  route("getClusterDay", "GET /v1/cluster/day", {
    summary: "The main figures of every node in each minute of the last day",
    access: "login",
    reply: ofAllNodes(DAY),
    handle: async ({ node, caller }) => {
      await withinRate(caller);
      return jsonReply(200, await gather(node, "day"));
    },
  }),
  listRoute("getClusterSlowOperations", "slow", "The slow operations of every node, newest first", SLOW),
  listRoute("getClusterEvents", "events", "The recent log lines of every node, newest first", EVENT),
  listRoute("getClusterSettings", "settings", "The settings of every node", SETTING),
  route("getSettings", "GET /v1/settings", {
    summary: "The settings of this node",
    access: "cluster",
    reply: SETTINGS,
    handle: ({ node }) => ownSettings(node),
  }),
  route("changeSettings", "PATCH /v1/settings", {
    summary: "Changes settings by name and keeps the changes; null resets one",
    access: "cluster",
    body: CHANGES,
    reply: SETTINGS,
    handle: changeSettings,
  }),
];

/** Counts as a command of an ordinary user. Operators do not wait, because they must see a congested node. */
async function withinRate(caller: Caller): Promise<void> {
  if (!isOperator(caller.login.principal)) await caller.admin(ping);
}

function ping(actor: Actor): Waiting {
  return inquire(actor, { command: "ping", permits: isLoggedIn, isAct: false }, () => undefined);
}

function listRoute(id: string, name: keyof Reports, summary: string, item: z.ZodType): Route {
  return route(id, `GET /v1/cluster/${name}`, {
    summary,
    access: "cluster",
    reply: ofAllNodes(z.array(item)),
    handle: async ({ node }) => jsonReply(200, await gather(node, name)),
  });
}

function ofAllNodes(report: z.ZodType): z.ZodType {
  const member = z.object({
    name: z.string(),
    rack: z.string(),
    state: z.enum(["member", "leaving"]),
    report: report.nullable(),
    problem: z.enum(["unreachable", "timeout", "outdated"]).nullable().describe("Why there is no report."),
    isHeard: z.boolean().optional().describe("After a timeout: whether other bytes of the node still arrive."),
    roundTripMs: z.number(),
    clockAheadMs: z.number(),
  });
  return z.object({ cluster: z.string(), node: z.string(), timeMs: z.number(), nodes: z.array(member) });
}

async function changeSettings({
  node,
  caller,
  body,
}: RouteRequest<unknown, unknown, z.output<typeof CHANGES>>): Promise<HttpReply> {
  const { settings } = node.port.control;
  const changes = new Map(Object.entries(body).map(([name, value]) => [name, value === null ? null : String(value)]));
  // Checked before the audit log gets the values: one under an unknown name may be a password.
  for (const [name, text] of changes) {
    const problem = settings.problemOf(name, text);
    if (problem !== null) throw new EnvelopeError("INVALID_ARGUMENT", `${name} ${problem}`);
  }
  const details = { settings: [...changes].map(([name, text]) => (text === null ? name : `${name}=${text}`)) };
  await caller.act("config|set", () => promised(settings.change(changes)), details);
  return ownSettings(node);
}

function ownSettings(node: HttpNode): HttpReply {
  return jsonReply(200, { settings: reportsOf(node).own("settings") });
}

function gather<Name extends keyof Reports>(node: HttpNode, name: Name): Promise<ClusterReport<Reports[Name]>> {
  return new Promise((resolve) => reportsOf(node).ofCluster(name, resolve));
}

function reportsOf({ port }: HttpNode): NodeReports {
  const { reports } = port.control;
  if (reports === null) throw new EnvelopeError("UNAVAILABLE", "this port belongs to no node");
  return reports;
}
