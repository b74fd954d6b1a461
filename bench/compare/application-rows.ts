/** The rows of whole applications: a web server, workers that wait for jobs, and BullMQ. */
import { forSeconds, REQUESTS_AT_ONCE, runWeb, runWorkers } from "../support/application-loads.ts";
import type { Nodes, Server } from "../support/servers.ts";
import type { Turn } from "../support/turns.ts";
import { measureRates, startAll } from "./rates.ts";
import type { Row, Suite } from "./row.ts";

interface ApplicationRow extends Row {
  readonly nodes?: number;
  readonly shards?: number;
  /** A command that EnvelopeDB gets before the load. */
  readonly setUp?: string;
  readonly isThroughFollower?: true;
  /** A peer that cannot run the load. */
  readonly without?: string;
  load(server: Server, seconds: number): Promise<Turn>;
}

const BULLMQ_JOBS_PER_SECOND = 3_000;
/** Kvrocks announces itself as Redis 4, which BullMQ refuses in an endless loop. */
const BULLMQ = { unit: "/s", without: "kvrocks", load: bullmq } as const;

export const APPLICATIONS: Suite<ApplicationRow> = {
  rows: [
    { name: "web", work: "requests of a web server, 50 at once on one connection", unit: "/s", goal: 0.7, load: web },
    {
      name: "web-follower",
      work: "the same through a follower of three nodes",
      unit: "/s",
      nodes: 3,
      isThroughFollower: true,
      load: web,
    },
    {
      name: "web-changes",
      work: "the same on one node that stores changes for watches",
      unit: "/s",
      setUp: "BUCKET ALTER 0 CHANGES 1h",
      load: web,
    },
    {
      name: "web-shards",
      work: "the same in a bucket that is spread over four shards",
      unit: "/s",
      shards: 4,
      load: web,
    },
    { name: "web-shards-50", work: "the same on 50 connections", unit: "/s", shards: 4, load: webOnOwnConnections },
    { name: "workers", work: "jobs of 25 workers in BRPOP, in bursts of 100", unit: "/s", goal: 1, load: workers },
    { name: "bullmq", work: "jobs of BullMQ, added and completed, 50 at once", goal: 0.4, ...BULLMQ },
    { name: "bullmq-cluster", work: "the same on three nodes", nodes: 3, ...BULLMQ },
  ],
  async *run(selected, plan) {
    for (const row of selected) {
      using started = new DisposableStack();
      const peers = new Set([...plan.peers].filter((peer) => peer !== row.without));
      const servers = await startAll({ nodes: row.nodes ?? 1, shards: row.shards ?? 1 }, { ...plan, peers }, started);
      const [own] = servers;
      if (row.setUp !== undefined) await own.command(row.setUp.split(" "));
      yield await measureRates(row, servers, plan, async (server) =>
        row.load(server === own && row.isThroughFollower ? await followersOf(own) : server, plan.seconds),
      );
    }
  },
};

function web(server: Server, seconds: number): Promise<Turn> {
  return runWeb(server, forSeconds(seconds));
}

function webOnOwnConnections(server: Server, seconds: number): Promise<Turn> {
  return runWeb(server, forSeconds(seconds), REQUESTS_AT_ONCE);
}

function workers(server: Server, seconds: number): Promise<Turn> {
  return runWorkers(server, forSeconds(seconds));
}

async function bullmq(server: Server, seconds: number): Promise<Turn> {
  const { runJobs } = await import("../support/jobs.ts");
  return await runJobs(server, Math.ceil(BULLMQ_JOBS_PER_SECOND * seconds));
}

async function followersOf(nodes: Nodes): Promise<Server> {
  return { ...nodes, ports: nodes.ports.toSpliced(await nodes.cluster.leader(), 1) };
}
