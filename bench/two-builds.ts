/**
 * Processor time of an operation in this checkout and another, by thread and summed over all nodes: medians of alternating
 * rounds. "Others" are the worker and the runtime's own threads.
 *
 *   bun bench/two-builds.ts OTHER_CHECKOUT [--workers 1] [--nodes 1] [--at all|leader] [--rounds 7]
 *                                          [--scale 1] [--only set-1,set-16,get-1,get-16]
 *
 * A row is `set`, `get`, `incr` or `mixed` with the depth of its pipelines, or `bullmq`, whose operation is a whole job.
 * `mixed` has as many GETs as SETs, on 100 zipfian keys. The clients are spread over all nodes, or all use the leader.
 * `--scale` multiplies the length of a round.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { generate } from "./compare/generator.ts";
import { Workload } from "./compare/workload.ts";
import { runJobs } from "./support/jobs.ts";
import { threadTimes, untilIdle } from "./support/processes.ts";
import { redisBenchmark } from "./support/redis-benchmark.ts";
import { type Nodes, startNodes } from "./support/servers.ts";
import { printTable } from "./support/table.ts";
import { medians, takeTurns } from "./support/turns.ts";

const WARM_UP_ROUNDS = 3;
const CLIENTS = 50;
const HOT_KEYS = 100;
/** The operations of a round on one node. A cluster gets fewer, so that its rounds take about as long. */
const COUNTS = { shallow: 72_000, deep: 432_000, mixedDeep: 144_000, jobs: 2_700 };

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    workers: { type: "string", default: "1" },
    nodes: { type: "string", default: "1" },
    at: { type: "string", default: "all" },
    rounds: { type: "string", default: "7" },
    scale: { type: "string", default: "1" },
    only: { type: "string", default: "set-1,set-16,get-1,get-16" },
  },
});
if (positionals.length !== 1) throw new Error("name the other checkout");
if (!["all", "leader"].includes(values.at)) throw new Error("--at is all or leader");
const rows = values.only.split(",");
for (const row of rows) if (!/^((set|get|incr|mixed)-\d+|bullmq)$/.test(row)) throw new Error(`there is no row ${row}`);
// The nodes share the cores with the load, which must not cause an election.
const shape = { workers: Number(values.workers), nodes: Number(values.nodes), flags: ["--election-ms", "1000"] };

/** Sends one of `parts` equal parts of a round to a node. */
async function send(server: Nodes, node: number, row: string, parts: number): Promise<{ count: number; rate: number }> {
  const [command = "", depthText] = row.split("-");
  const depth = Number(depthText);
  const ports = [server.ports[node]!];
  const clients = Math.round(CLIENTS / parts);
  const deep = command === "mixed" ? COUNTS.mixedDeep : COUNTS.deep;
  const whole = command === "bullmq" ? COUNTS.jobs : depth === 1 ? COUNTS.shallow : deep;
  const count = Math.round((Number(values.scale) * whole) / shape.nodes ** 1.5 / parts);
  if (command === "bullmq") return { count, ...(await runJobs({ ports, pids: [] }, count, clients)) };
  const traffic = { depth, clients, requests: count };
  if (command === "mixed") return { count, ...(await generate(targetAt(ports), hotKeys, { ...traffic, mix: "a" })) };
  return { count, ...(await redisBenchmark(server, { ...traffic, command, node })) };
}

function targetAt(ports: readonly number[]) {
  return { protocol: "resp", ports, valueBytes: 100 } as const;
}

async function measure(server: Nodes, row: string) {
  const nodes = values.at === "all" ? server.cluster.nodes : [await server.cluster.leader()];
  const before = threadTimes(server);
  const runs = await Promise.all(nodes.map((node) => send(server, node, row, nodes.length)));
  await untilIdle(server.pids);
  const sample = { main: 0, others: 0, all: 0, rate: nodes.length * Math.min(...runs.map(({ rate }) => rate)) };
  for (const [thread, micros] of threadTimes(server)) {
    const each = (micros - (before.get(thread) ?? 0)) / (runs[0]!.count * nodes.length);
    sample[server.pids.includes(thread) ? "main" : "others"] += each;
    sample.all += each;
  }
  return sample;
}

/** The generator accepts only the values that it writes itself, and redis-benchmark uses the same keys. */
async function fillHotKeys({ ports }: Nodes): Promise<void> {
  await generate(targetAt(ports), new Workload(HOT_KEYS), { mix: "fill", clients: 1, depth: 10, requests: HOT_KEYS });
}

const hotKeys = new Workload(HOT_KEYS);
using other = await startNodes({ ...shape, program: resolve(positionals[0]!, "src/main.ts") });
using own = await startNodes(shape);
const printRow = printTable("load", "figure", "other", "this", "ratio", "lowest", "highest");
for (const server of [other, own]) await measure(server, "set-16");
for (const row of rows) {
  if (row.startsWith("mixed")) await Promise.all([other, own].map(fillHotKeys));
  const all = await takeTurns([other, own], WARM_UP_ROUNDS + Number(values.rounds), (server) => measure(server, row));
  const [before, after] = all.map((samples) => samples.slice(WARM_UP_ROUNDS));
  const [was, is] = [medians(before!), medians(after!)];
  for (const figure of ["main", "others", "all", "rate"] as const) {
    const ratios = after!.map((sample, round) => sample[figure] / before![round]![figure]);
    const figures = [was[figure], is[figure], is[figure] / was[figure], Math.min(...ratios), Math.max(...ratios)];
    printRow(row, figure === "rate" ? "per s" : `${figure} µs`, ...figures);
  }
}
