/**
 * Processor time of a SET and a GET in this checkout and another, by thread: medians of alternating rounds of redis-benchmark.
 * "Others" are the worker and the runtime's own threads. With several nodes, the clients are spread over all of them.
 *
 *   bun bench/two-builds.ts OTHER_CHECKOUT [--workers 1] [--nodes 1] [--rounds 7] [--only set-1,set-16,get-1,get-16]
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { threadTimes, untilIdle } from "./support/processes.ts";
import { redisBenchmark } from "./support/redis-benchmark.ts";
import { type Server, startNodes } from "./support/servers.ts";
import { printTable } from "./support/table.ts";
import { medians, takeTurns } from "./support/turns.ts";

const WARM_UP_ROUNDS = 3;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    workers: { type: "string", default: "1" },
    nodes: { type: "string", default: "1" },
    rounds: { type: "string", default: "7" },
    only: { type: "string", default: "set-1,set-16,get-1,get-16" },
  },
});
if (positionals.length !== 1) throw new Error("name the other checkout");
const shape = { workers: Number(values.workers), nodes: Number(values.nodes) };

async function measure(server: Server, command: string, depth: number) {
  const { nodes } = shape;
  const requests = Math.round((depth === 1 ? 72_000 : 432_000) / nodes ** 2);
  const load = { command, depth, requests, clients: Math.round(50 / nodes) };
  const before = threadTimes(server);
  const runs = await Promise.all(server.ports.map((_, node) => redisBenchmark(server, { ...load, node })));
  await untilIdle(server.pids);
  const sample = { main: 0, others: 0, all: 0, rate: nodes * Math.min(...runs.map(({ rate }) => rate)) };
  for (const [thread, micros] of threadTimes(server)) {
    const each = (micros - (before.get(thread) ?? 0)) / (requests * nodes);
    sample[server.pids.includes(thread) ? "main" : "others"] += each;
    sample.all += each;
  }
  return sample;
}

using other = await startNodes({ ...shape, program: resolve(positionals[0]!, "src/main.ts") });
using own = await startNodes(shape);
const printRow = printTable("load", "figure", "other", "this", "ratio");
for (const server of [other, own]) await measure(server, "set", 16);
for (const name of values.only.split(",")) {
  const [command = "", depth] = name.split("-");
  const rounds = WARM_UP_ROUNDS + Number(values.rounds);
  const samples = await takeTurns([other, own], rounds, (server) => measure(server, command, Number(depth)));
  const [was, is] = samples.map((all) => medians(all.slice(WARM_UP_ROUNDS)));
  for (const figure of ["main", "others", "all", "rate"] as const) {
    printRow(name, figure === "rate" ? "per s" : `${figure} µs`, was![figure], is![figure], is![figure] / was![figure]);
  }
}
