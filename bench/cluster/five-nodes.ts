/**
 * Five nodes with three replicas of each shard: the distribution of leaders, replicas and data, the cost of an operation on all
 * nodes together, and the replacement of a lost node by an empty one under load. At the end the clients' answers are checked.
 * Needs redis-benchmark (Debian: redis-tools).
 *
 *   bun bench/cluster/five-nodes.ts [--shards 15] [--keys 200000] [--requests 400000] [--clients 50]
 */
import { parseArgs } from "node:util";
import { RecordedClients } from "../../test/process/recorded-clients.ts";
import { Gap } from "../support/gap.ts";
import { outputOf } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

/** Several rounds of the leaders' spreading. */
const SPREAD_MS_MAX = 120_000;
const WRITES = 2_000;
const FOUNDERS = [0, 1, 2, 3, 4];
const LOST = 2;
const REPLACEMENT = 5;

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "15" },
    keys: { type: "string", default: "200000" },
    requests: { type: "string", default: "400000" },
    clients: { type: "string", default: "50" },
  },
});

const shards = Number(values.shards);
using servers = await startNodes({ nodes: 6, founders: 5, shards, workers: 0, flags: ["--compactors", "0"] });
const { cluster } = servers;
await settled(FOUNDERS);
const load = { clients: Number(values.clients), keys: Number(values.keys), requests: Number(values.requests) };
const printRate = printTable("through one node", "ops/s", "processor, µs");
for (const command of ["set", "get"]) {
  const { rate, micros } = await redisBenchmark(servers, { ...load, command, depth: 16 });
  printRate(command, rate, micros);
}
for (const node of FOUNDERS) await servers.command(["FLUSH"], node);
await showSpread(FOUNDERS);

const gap = new Gap();
const clients = new RecordedClients(cluster, {
  clients: Number(values.clients),
  keyPrefix: "five:",
  registers: 60,
  counters: 20,
  seed: 1,
  thinkMsMax: 0,
  replyTimeoutMs: 2_000,
  onWritten: () => gap.note(),
});
await clients.written(WRITES);
gap.restart();
const startedAt = performance.now();
await cluster.kill(LOST);
await servers.command(["MEMBER", "REMOVE", `n${LOST + 1}`]);
await cluster.restart(REPLACEMENT);
const nodes = [...FOUNDERS.filter((node) => node !== LOST), REPLACEMENT];
await settled(nodes);
const seconds = (performance.now() - startedAt) / 1000;
await clients.written(WRITES);
const { wrong, undecidedCount } = await clients.verdict(nodes);
console.log(`replaced in ${seconds.toFixed(1)} s, longest time between two writes ${gap.longestMs.toFixed(0)} ms`);
console.log(`${clients.writtenCount} writes, ${wrong.length} keys wrong, ${undecidedCount} undecided`);
await showSpread(nodes);
process.exitCode = wrong.length > 0 ? 1 : 0;

/** Until these nodes hold three replicas of every shard, as many each, and lead as many each. */
async function settled(nodes: readonly number[]): Promise<void> {
  const deadline = performance.now() + SPREAD_MS_MAX;
  while (performance.now() < deadline) {
    const spread = await spreadOf(nodes);
    const even = (counts: readonly number[]): boolean => Math.max(...counts) - Math.min(...counts) <= 1;
    const replicas = spread.map((one) => one.replicas);
    const isWhole = replicas.reduce((sum, count) => sum + count, 0) === 3 * shards;
    if (isWhole && even(replicas) && even(spread.map(({ leads }) => leads))) return;
    await Bun.sleep(100);
  }
  console.log("not evenly spread in time");
}

async function spreadOf(nodes: readonly number[]): Promise<{ leads: number; replicas: number }[]> {
  const status = await cluster.status(nodes[0]!);
  return nodes.map((node) => {
    const name = `n${node + 1}`;
    const led = status?.shards.filter(({ leader }) => leader === name) ?? [];
    const held = status?.shards.filter(({ voters, learners }) => [...voters, ...learners].includes(name)) ?? [];
    return { leads: led.length, replicas: held.length };
  });
}

async function showSpread(nodes: readonly number[]): Promise<void> {
  const print = printTable("node", "leads", "replicas", "tables, MB");
  for (const [i, { leads, replicas }] of (await spreadOf(nodes)).entries()) {
    const node = nodes[i]!;
    const tables = await outputOf(["find", cluster.dataOf(node), "-name", "*.sst", "-printf", "%s\n"]);
    const bytes = tables.split("\n").reduce((sum, size) => sum + Number(size), 0);
    print(`n${node + 1}`, leads, replicas, bytes / 1e6);
  }
}
