/**
 * The processor time of a command at ten thousand and at a million members, and of a queue before and after many jobs.
 *
 *   bun bench/features/collections.ts [--rounds 7] [--only growth,queue] [--jobs 10000000]
 */
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const GROWING = ["rpush list x", "lpop list", "hget hash __rand_int__", "zrank zset __rand_int__", "lindex list 4321"];

const { values } = parseArgs({
  options: { rounds: { type: "string" }, only: { type: "string" }, jobs: { type: "string" } },
});
const rounds = Number(values.rounds ?? 7);
const isWanted = (name: string): boolean => values.only?.split(",").includes(name) ?? true;

using node = await startNodes({ nodes: 1 });

if (isWanted("growth")) {
  const sizes = [10_000, 1_000_000];
  const delMs: number[] = [];
  const clients = sizes.map((_, db) => new Redis({ port: node.ports[0], db: db + 1 }));
  for (const [i, size] of sizes.entries()) {
    for (let first = 0; first < size; first += 2000) {
      const members = Array.from({ length: 2000 }, (_, n) => String(first + n).padStart(12, "0"));
      const pairs = members.flatMap((member) => [member, member]);
      await Promise.all([
        clients[i].rpush("list", members),
        clients[i].hset("hash", pairs),
        clients[i].zadd("zset", pairs),
      ]);
    }
  }
  const printGrowth = printTable("command".padEnd(24), "µs at 10,000", "µs at 1,000,000", "ratio");
  const turn = (keys: number) => async () => {
    const micros = {};
    for (const command of GROWING) {
      const load = { command, requests: 30_000, depth: 16, keys, database: 1 + sizes.indexOf(keys) };
      micros[command] = (await redisBenchmark(node, load)).micros;
    }
    return micros;
  };
  const [small, large] = (await takeTurns(sizes.map(turn), rounds, (run) => run())).map(medians);
  for (const command of GROWING) printGrowth(command, small[command], large[command], large[command] / small[command]);
  for (const client of clients) {
    const beganMs = performance.now();
    await client.del("hash");
    delMs.push(performance.now() - beganMs);
    client.disconnect();
  }
  printGrowth("DEL, time to answer", 1000 * delMs[0], 1000 * delMs[1], delMs[1] / delMs[0]);
}

if (isWanted("queue")) {
  const printQueue = printTable("jobs so far", "µs for push and pop", "tables, MB");
  const [jobs, batch] = [Number(values.jobs ?? 10_000_000), 500_000];
  for (let done = 0; done < jobs; done += batch) {
    let micros = 0;
    for (const command of [`lpush queue ${"j".repeat(100)}`, "rpop queue"])
      micros += (await redisBenchmark(node, { command, requests: batch, depth: 50, database: 3 })).micros;
    const tableBytes = /shard0:.*\btable_bytes=(\d+)/.exec(await node.command(["INFO", "shards"]))?.[1];
    printQueue(done + batch, micros, Number(tableBytes) / 1e6);
  }
}
