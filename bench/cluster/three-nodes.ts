/**
 * SETs by redis-benchmark on the leader of three nodes beside those on one node: medians of the rounds, with the processor time of
 * all processes for a write.
 *
 *   bench/cluster/three-nodes.sh [rounds]        3 when not given
 */
import { type RedisFigures, redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const SHAPE = { workers: 0, flags: ["--compactors", "0"] };

using single = await startNodes(SHAPE);
using replicated = await startNodes({ ...SHAPE, nodes: 3 });
await measure(1, 16, 500_000);
const print = printTable("deep", "one node /s", "three /s", "ratio", "one, µs a write", "three, µs", "ratio");
for (const depth of [1, 16]) {
  const [one, three] = await measure(Number(process.argv[2] ?? 3), depth, depth === 1 ? 200_000 : 1_000_000);
  print(
    depth,
    one!.rate,
    three!.rate,
    three!.rate / one!.rate,
    one!.micros,
    three!.micros,
    three!.micros / one!.micros,
  );
}

async function measure(rounds: number, depth: number, requests: number): Promise<RedisFigures[]> {
  const samples = await takeTurns([single, replicated], rounds, async (nodes) =>
    redisBenchmark(nodes, { command: "set", depth, requests, node: await nodes.cluster.leader() }),
  );
  return samples.map(medians);
}
