/**
 * Commands on collections beside Valkey and Kvrocks, all synced, with 50 clients: medians of alternating rounds. Then
 * the processor time of a command at ten thousand and at a million members, and of a queue before and after many jobs.
 *
 *   bun bench/features/collections.ts [--rounds 7] [--only hset,lpush,growth,queue] [--jobs 10000000]
 */
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { type RedisFigures, redisBenchmark } from "../support/redis-benchmark.ts";
import { type Server, startKvrocks, startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

/** `fill` runs before each turn as often as the command, or once with `fillCount` requests. */
const LOADS = {
  hset: { command: "hset hash field:__rand_int__ value" },
  lpush: { command: "lpush pushed element" },
  lpop: { command: "lpop list", fill: "lpush list element" },
  sadd: { command: "sadd set member:__rand_int__" },
  zadd: { command: "zadd zset __rand_int__ member:__rand_int__" },
  zpopmin: { command: "zpopmin popped", fill: "zadd popped __rand_int__ member:__rand_int__" },
  xadd: { command: "xadd stream * field value" },
  hget: { command: "hget hash field:__rand_int__", fill: "hset hash field:__rand_int__ value", fillCount: 200_000 },
  lrange: { command: "lrange range 0 99", fill: "lpush range element", fillCount: 1000 },
};
const TURN_SECONDS = 0.7;
const GROWING = ["rpush list x", "lpop list", "hget hash __rand_int__", "zrank zset __rand_int__", "lindex list 4321"];

const { values } = parseArgs({
  options: { rounds: { type: "string" }, only: { type: "string" }, jobs: { type: "string" } },
});
const rounds = Number(values.rounds ?? 7);
const isWanted = (name: string): boolean => values.only?.split(",").includes(name) ?? true;

using node = await startNodes({ nodes: 1 });
using valkey = await startRedis(Bun.which("valkey-server") ? "valkey-server" : "redis-server", true);
using kvrocks = Bun.which("kvrocks") ? await startKvrocks(true) : null;
const servers = kvrocks === null ? [node, valkey] : [node, valkey, kvrocks];

const print = printTable("command", "deep", "EnvelopeDB, /s", "processor, µs", `× ${valkey.name}`, "× Kvrocks");
for (const [name, { command, fill, fillCount }] of Object.entries(LOADS).filter(([name]) => isWanted(name))) {
  const fillWith = (server: Server, requests: number) =>
    redisBenchmark(server, { command: fill, requests, depth: 64, keys: fillCount ? 100_000 : 2e9 });
  for (const server of servers) if (fillCount) await fillWith(server, server === kvrocks ? 5_000 : fillCount);
  for (const depth of [1, 16]) {
    // Each turn has as many requests as the last one of that server would have done in its time.
    const rates = new Map<Server, number>();
    const turn = async (server: Server): Promise<RedisFigures> => {
      const requests = Math.ceil(TURN_SECONDS * (rates.get(server) ?? 2000));
      if (fill && !fillCount) await fillWith(server, requests + 50 * depth);
      const figures = await redisBenchmark(server, { command, requests, depth });
      rates.set(server, figures.rate);
      return figures;
    };
    for (let i = 0; i < 5; i++) await turn(node);
    await takeTurns(servers, 1, turn);
    const [ours, ...peers] = (await takeTurns(servers, rounds, turn)).map(medians);
    print(name.toUpperCase(), depth, ours.rate, ours.micros, ...peers.map(({ rate }) => ours.rate / rate));
  }
}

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
