/**
 * Whether real nodes stay within their `memoryBytes` under the loads of loads.ts. Each row starts new nodes, and its
 * peak includes the storing of the data. The exit code is 1 if a row misses a bound.
 *
 *   bun bench/memory/main.ts [LOAD… | all] [--clients 10] [--plan 256|512] [--nodes 3] [--follower] [--minutes 30]
 *                            [--from CHECKOUT] [--node-flags="--workers 0"]
 *
 *   LOAD         a name of loads.ts. `all` runs the first six at once. The default is each, and then all.
 *   --clients    multiplies the number of clients
 *   --follower   The clients use a node that does not lead.
 *   --minutes    repeats the load on the same nodes, and prints a row each minute
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { processorMicros } from "../support/processes.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import type { Client } from "./exchange.ts";
import { COMBINED_LOADS, LOADS } from "./loads.ts";
import { Observer, SMALL_KEY, SMALL_VALUE } from "./observer.ts";

const MIB = 1024 * 1024;
/** The most anonymous memory that a node may take, by its plan. */
const BOUND_MIB: Readonly<Record<number, number>> = { 256: 320, 512: 512 };
const GET_P99_MS_MAX = 100;
const ROW_MS = 60_000;
const REASONS_SHOWN_MAX = 3;
const NAMES = [...Object.keys(LOADS), "all"];

function refuse(why: string): never {
  console.error(`${why}. The head of bench/memory/main.ts describes the options.`);
  process.exit(2);
}

function readOptions() {
  const text = { type: "string" } as const;
  const options = { clients: text, plan: text, nodes: text, minutes: text, from: text, "node-flags": text };
  try {
    return parseArgs({ allowPositionals: true, options: { ...options, follower: { type: "boolean" } } });
  } catch (cause) {
    return refuse((cause as Error).message);
  }
}

const { values, positionals } = readOptions();
const factor = Number(values.clients ?? 1);
const minutes = Number(values.minutes ?? 0);
for (const name of positionals) if (!NAMES.includes(name)) refuse(`There is no load "${name}"`);
if (!(factor > 0 && Number.isFinite(factor))) refuse("--clients must be a number above 0");
if (!(minutes >= 0 && Number.isFinite(minutes))) refuse("--minutes must be a number");
if (values.plan !== undefined && !(values.plan in BOUND_MIB)) refuse("--plan must be 256 or 512");
if (values.nodes !== undefined && !/^[1-9]$/.test(values.nodes)) refuse("--nodes must be from 1 to 9");
if (values.follower === true && values.nodes === "1") refuse("--follower needs several nodes");

async function start(nodeCount: number, planMib: number, shards: number): Promise<Nodes> {
  // The nodes share the cores with the load, which must not cause an election.
  const patience = ["--election-ms", "1500"];
  const flags = ["--memory-bytes", `${planMib}MiB`, ...patience, ...(values["node-flags"]?.split(" ") ?? [])];
  const build = values.from === undefined ? {} : { program: resolve(join(values.from, "src/main.ts")) };
  const nodes = await startNodes({ nodes: nodeCount, shards, flags, ...build });
  await nodes.cluster.handOver(values.follower === true ? 1 : 0);
  await nodes.command(["SET", SMALL_KEY, SMALL_VALUE]);
  return nodes;
}

/** Runs all clients at once, again and again until `endMs`. Returns why each one failed, or null if it did not. */
async function runClients(clients: readonly (() => Promise<void>)[], endMs: number): Promise<(string | null)[]> {
  const outcomes: (string | null)[] = [];
  do {
    for (const outcome of await Promise.allSettled(clients.map((client) => client()))) {
      outcomes.push(outcome.status === "fulfilled" ? null : (outcome.reason as Error).message);
    }
  } while (performance.now() < endMs);
  return outcomes;
}

/** Prints the rows of one load, and returns whether all are within the bounds. */
async function measure(name: string): Promise<boolean> {
  const loads = name === "all" ? Object.values(COMBINED_LOADS) : [LOADS[name]!];
  const planMib = Number(values.plan ?? Math.max(...loads.map((load) => load.planMib)));
  const nodeCount = values.follower === true ? 3 : Math.max(...loads.map((load) => load.nodeCount));
  using nodes = await start(
    Number(values.nodes ?? nodeCount),
    planMib,
    Math.max(...loads.map((load) => load.shardCount ?? 1)),
  );
  await using observer = new Observer({ pids: nodes.pids, port: nodes.ports[0]! });
  const clients: (() => Promise<void>)[] = [];
  for (const load of loads) {
    const client: Client = await load.prepare(nodes.ports[0]!, nodes.cluster.httpAddressOf(0));
    for (let i = 0; i < Math.ceil(factor * load.clientCount); i++) clients.push(() => client(i));
  }
  const stored = await observer.take();
  const endMs = performance.now() + minutes * 60_000;
  let earlierPeaks = stored.peakBytes;
  let isWithinBounds = true;
  do {
    const beganMs = performance.now();
    const micros = processorMicros(nodes.pids);
    const outcomes = await runClients(clients, Math.min(endMs, beganMs + ROW_MS));
    const { peakBytes, getMs, wrongReplies } = await observer.take();
    const peaks = peakBytes.map((bytes, node) => Math.ceil(Math.max(bytes, earlierPeaks[node] ?? 0) / MIB));
    earlierPeaks = [];
    const failures = outcomes.filter((outcome) => outcome !== null);
    const p99Ms = getMs.toSorted((a, b) => a - b)[Math.floor(0.99 * getMs.length)]!;
    const missed = [
      ...(peaks.every((peak) => peak <= BOUND_MIB[planMib]!) ? [] : ["memory"]),
      ...(failures.length + wrongReplies.length === 0 ? [] : ["answers"]),
      ...(p99Ms < GET_P99_MS_MAX || loads[0]!.congests === true ? [] : ["p99"]),
    ];
    const answered = `${outcomes.length - failures.length} of ${outcomes.length}`;
    const seconds = [(performance.now() - beganMs) / 1e3, (processorMicros(nodes.pids) - micros) / 1e6];
    printRow(name, planMib, peaks.join(", "), answered, p99Ms, ...seconds, missed.join(", "));
    for (const reason of [...new Set([...failures, ...wrongReplies])].slice(0, REASONS_SHOWN_MAX)) {
      console.error(`  ${reason}`);
    }
    isWithinBounds &&= missed.length === 0;
  } while (performance.now() < endMs);
  return isWithinBounds;
}

const printRow = printTable(
  ...["load", "plan, MiB", "peak of each node", "clients answered", "GET p99, ms", "seconds", "processor, s"],
  "missed bounds".padEnd(20),
);
let exitCode = 0;
for (const name of positionals.length > 0 ? positionals : minutes > 0 ? ["all"] : NAMES) {
  if (!(await measure(name))) exitCode = 1;
}
process.exit(exitCode);
