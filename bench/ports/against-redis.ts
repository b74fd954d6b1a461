/**
 * One node beside Redis with `appendfsync always`, measured by Redis's own tool: a check on the generator of `bench compare`.
 * Medians of three rounds. Needs redis-server and redis-benchmark (Debian: redis-server, redis-tools).
 *
 *   bench/ports/against-redis.sh [workers]        workers of the node: 1 (default) or 0
 */
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const LOADS = [
  { command: "set", depth: 1, requests: 200_000 },
  { command: "set", depth: 16, requests: 1_000_000 },
  { command: "get", depth: 1, requests: 200_000 },
  { command: "get", depth: 16, requests: 2_000_000 },
];

using redis = await startRedis("redis-server", true);
using node = await startNodes({ workers: Number(process.argv[2] ?? 1) });
for (const command of ["set", "get"]) {
  await takeTurns([redis, node], 1, (server) => redisBenchmark(server, { command, depth: 16, requests: 500_000 }));
}
const print = printTable("", "deep", "Redis", "EnvelopeDB", "ratio");
for (const load of LOADS) {
  const [theirs, ours] = (await takeTurns([redis, node], 3, (server) => redisBenchmark(server, load))).map(medians);
  print(load.command, load.depth, theirs!.rate, ours!.rate, ours!.rate / theirs!.rate);
}
