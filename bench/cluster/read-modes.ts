/**
 * GETs by redis-benchmark in every mode of reading, on a cluster with one shard and all keys in memory: medians of the rounds, with
 * the processor time of all processes for a GET.
 *
 *   bench/cluster/read-modes.sh [rounds] [workers] [requests] [nodes]        3, 1, 200000, 3 when not given
 *
 * Of three nodes, the asked one and the leader are a majority, so a read through a follower needs no further round. Of five it does.
 */
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const [rounds = 3, workers = 1, requests = 200_000, count = 3] = process.argv.slice(2).map(Number);

using nodes = await startNodes({ nodes: count, workers, flags: ["--compactors", "0"] });
await redisBenchmark(nodes, { command: "set", depth: 16, requests: 300_000, node: await nodes.cluster.leader() });
const leader = await nodes.cluster.leader();
const follower = (leader + 1) % count;
const ways = [
  ...["linearizable", "lease"].map((mode) => ({ mode, node: leader })),
  ...["linearizable", "lease", "follower", "stale 1000"].map((mode) => ({ mode, node: follower })),
];
const print = printTable("deep", "asked", "mode".padEnd(12), "GET/s", "processor, µs");
for (const depth of [1, 16]) {
  // The first round warms up.
  const samples = await takeTurns(ways, rounds + 1, ({ mode, node }) =>
    redisBenchmark(nodes, { command: `read at ${mode} get key:__rand_int__`, depth, requests, node }),
  );
  for (const [i, { mode, node }] of ways.entries()) {
    const { rate, micros } = medians(samples[i]!.slice(1));
    print(depth, node === leader ? "leader" : "other", mode, rate, micros);
  }
}
for (const node of [leader, follower]) {
  const counts = (await nodes.command(["INFO"], node)).match(/^reads_from_\w+:\d+/gm);
  console.log(`n${node + 1}: ${counts?.join(", ")}`);
}
