/**
 * What three nodes on machines of their own would reach beside one node. Three nodes that share the cores cannot show
 * that as a rate. But a node with free cores is limited by its busiest thread, so this measures the processor time of
 * that thread for an operation of the whole cluster. Each node leads one of three shards and has a third of the clients.
 *
 *   bench/cluster/three-nodes.sh [rounds] [loads, such as set-1,get-16] [flags of the nodes …]        3 rounds of all loads when not given
 */
import { threadTimes, untilIdle } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const SHARDS = [0, 1, 2];
const CLIENTS_OF_NODE = 50;
const WARM_UP_ROUNDS = 2;
const rounds = Number(process.argv[2] ?? 3);
const loads = (process.argv[3] ?? "set-1,set-16,get-1,get-16").split(",");

interface Contestant {
  readonly nodes: Nodes;
  /** Each client asks only for keys that its node leads, as the drivers do. Otherwise it asks for any key. */
  readonly isRouted: boolean;
}

using single = await start(1);
using replicated = await start(3);
const contestants = [
  { nodes: single, isRouted: true },
  { nodes: replicated, isRouted: true },
  { nodes: replicated, isRouted: false },
];
for (const contestant of contestants) await measure(contestant, "set", 16);
const print = printTable(
  "load       ",
  "one node, µs",
  "routed, µs",
  "× one node",
  "any node, µs",
  "× one node",
  "busiest",
);
for (const load of loads) {
  const [command = "", depth] = load.split("-");
  const samples = await takeTurns(contestants, WARM_UP_ROUNDS + rounds, (one) => measure(one, command, Number(depth)));
  const all = samples.map((own) => medians(own.slice(WARM_UP_ROUNDS)));
  const [one, routed, any] = all.map(({ main, other }) => Math.max(main, other)) as [number, number, number];
  const busiest = all.map(({ main, other }) => (main >= other ? "main" : "worker")).join(", ");
  print(load, one, routed, one / routed, any, one / any, busiest);
}

/** Database 0 is spread over the shards, and database 1 + n lies in shard n. */
async function start(count: number): Promise<Nodes> {
  const flags = ["--election-ms", "1500", ...process.argv.slice(4)];
  const nodes = await startNodes({ nodes: count, shards: SHARDS.length, workers: 1, flags });
  // Of the shards with the fewest such buckets, a new one goes to the last.
  for (const shard of SHARDS.toReversed()) {
    await nodes.command(["BUCKET", "CREATE", `in-${shard}`, "PLACEMENT", "single"]);
    await nodes.command(["BUCKET", "NUMBER", `in-${shard}`, String(1 + shard)]);
    await nodes.command(["MEMBER", "TRANSFER", String(shard), `n${1 + (shard % count)}`]);
  }
  return nodes;
}

/** Microseconds for an operation: of the busiest main thread, and of the busiest other thread. */
async function measure({ nodes, isRouted }: Contestant, command: string, depth: number) {
  const requests = depth === 1 ? 10_000 : 100_000;
  const load = { command, depth, requests, clients: CLIENTS_OF_NODE, keys: 10_000 };
  const before = threadTimes(nodes);
  await Promise.all(
    SHARDS.map((shard) =>
      redisBenchmark(nodes, { ...load, node: shard % nodes.ports.length, database: isRouted ? 1 + shard : 0 }),
    ),
  );
  await untilIdle(nodes.pids);
  const busiest = { main: 0, other: 0 };
  for (const [thread, micros] of threadTimes(nodes)) {
    const kind = nodes.pids.includes(thread) ? "main" : "other";
    busiest[kind] = Math.max(busiest[kind], (micros - (before.get(thread) ?? 0)) / (requests * SHARDS.length));
  }
  return busiest;
}
