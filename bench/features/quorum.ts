/**
 * Quorum buckets beside a Raft bucket in one cluster of three nodes. The clients use the node that leads the Raft bucket.
 *
 *   rates    SET and GET with 50 clients and values of 100 bytes; medians of alternating rounds
 *   sweep    the bytes that the nodes send while they sweep equal keys, and their memory as keys and hints grow
 *
 *   bun bench/features/quorum.ts [--only rates,sweep] [--rounds 5] [--keys 1000000]
 */
import { parseArgs } from "node:util";
import { untilIdle } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, medians, takeTurns } from "../support/turns.ts";

/** The requests of one round, by the depth of the pipelines. */
const REQUESTS = { 1: 20_000, 16: 100_000 };
/** The options of the buckets that the databases 1, 2 and 3 select. */
const BUCKETS = { raft: "", quorum: "CONSISTENCY quorum", one: "CONSISTENCY quorum READ one WRITE one" };
const { values } = parseArgs({
  options: {
    only: { type: "string", default: "rates,sweep" },
    rounds: { type: "string", default: "5" },
    keys: { type: "string", default: "1000000" },
  },
});

async function compareRates(nodes: Nodes): Promise<void> {
  const printRow = printTable("work".padEnd(14), "Raft /s", "QUORUM", "ONE", "Raft µs", "QUORUM µs", "ONE µs");
  for (const command of ["set", "get"]) {
    for (const [depth, requests] of Object.entries(REQUESTS)) {
      const samples = await takeTurns([1, 2, 3], 1 + Number(values.rounds), async (database) => {
        const figures = await redisBenchmark(nodes, { command, requests, depth: Number(depth), database });
        await untilIdle(nodes.pids);
        return figures;
      });
      const [raft, ...others] = samples.map((all) => all.slice(1));
      const ratios = others.map((all) => median(all.map(({ rate }, round) => rate / raft![round]!.rate)));
      const micros = [raft!, ...others].map((all) => medians(all).micros);
      printRow(`${command} ${depth} deep`, medians(raft!).rate, ...ratios, ...micros);
    }
  }
}

using nodes = await startNodes({ nodes: 3 });
await nodes.cluster.handOver(0);
for (const [place, [name, options]] of Object.entries(BUCKETS).entries()) {
  await nodes.command(`BUCKET CREATE ${name} ${options}`.trim().split(" "));
  await nodes.command(["BUCKET", "NUMBER", name, String(place + 1)]);
}
if (values.only.includes("rates")) await compareRates(nodes);
