/**
 * MSET of ten keys and MULTI in database 0, on a node that plans for several cores, beside a node with one shard and a
 * node whose database is spread. The figures are medians of alternating rounds.
 *
 *   bun bench/features/placement.ts [--cores 4] [--clients 50] [--count 5000] [--rounds 7]
 */
import { parseArgs } from "node:util";
import { RespPeer } from "../../test/cluster/changes/resp-peer.ts";
import { processorMicros } from "../support/processes.ts";
import { type Server, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const WARM_UP_ROUNDS = 2;
const VALUE = "v".repeat(100);
const { values } = parseArgs({
  options: {
    cores: { type: "string", default: "4" },
    clients: { type: "string", default: "50" },
    count: { type: "string", default: "5000" },
    rounds: { type: "string", default: "7" },
  },
});
const count = Number(values.count);
const flags = ["--cores", values.cores];
const shards = Math.max(1, Math.min(4, Number(values.cores) - 1));

type Work = (i: number) => string[];
const pairs = (i: number, length: number): string[] =>
  Array.from({ length }, (_, at) => `key:${(i * length + at) % 100_000} ${VALUE}`);
const WORKS: Record<string, Work> = {
  "MSET of 10": (i) => [`MSET ${pairs(i, 10).join(" ")}`],
  "MULTI of 3": (i) => ["MULTI", ...pairs(i, 3).map((pair) => `SET ${pair}`), "EXEC"],
};

async function measure(server: Server, work: Work): Promise<{ rate: number; micros: number }> {
  using held = new DisposableStack();
  const clients = Array.from({ length: Number(values.clients) }, () => held.use(new RespPeer(server.ports[0]!)));
  await Promise.all(clients.map((client) => client.ask("PING")));
  const before = processorMicros(server.pids);
  const beganMs = performance.now();
  let next = 0;
  await Promise.all(
    clients.map(async (client) => {
      while (next < count) {
        const reply = await client.ask(...work(next++));
        if (!reply.startsWith("OK")) throw new Error(reply);
      }
    }),
  );
  const rate = (1000 * count) / (performance.now() - beganMs);
  return { rate, micros: (processorMicros(server.pids) - before) / count };
}

using one = await startNodes({ shards: 1, flags });
using single = await startNodes({ shards, choosesShards: true, flags });
using spread = await startNodes({ shards, flags });
const servers = { "one shard": one, "default, single": single, [`${shards} shards, spread`]: spread };
const printRow = printTable("work and node                 ", "per second", "of one shard", "processor µs");
for (const [name, work] of Object.entries(WORKS)) {
  const rounds = WARM_UP_ROUNDS + Number(values.rounds);
  const samples = await takeTurns(Object.values(servers), rounds, (server) => measure(server, work));
  const figures = samples.map((all) => medians(all.slice(WARM_UP_ROUNDS)));
  for (const [i, { rate, micros }] of figures.entries())
    printRow(`${name}, ${Object.keys(servers)[i]}`, rate, rate / figures[0]!.rate, micros);
}
