/**
 * A script with four calls beside the same four commands, on one node and on redis-server without syncs: medians of alternating
 * rounds, with the processor time of all threads. Then the longest wait of other requests beside scripts that never end.
 *
 *   bun bench/features/scripts.ts [rounds]        7 when not given
 */
import { Redis } from "ioredis";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const COMMANDS = ["get KEY", "incr KEY", "pexpire KEY 60000", "pttl KEY"];
const SCRIPT = `redis.call('get', KEYS[1]) local count = redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], ARGV[1])
  return {count, redis.call('pttl', KEYS[1])}`;
const LOADS = [
  { key: "hot", clients: 50, depth: 16, requests: 40_000 },
  { key: "hot", clients: 50, depth: 1, requests: 5_000 },
  { key: "key:__rand_int__", clients: 50, depth: 16, requests: 8_000 },
  { key: "hot", clients: 1, depth: 1, requests: 200 },
];
const ENDLESS = {
  loop: "while true do end",
  pattern: "return ('a'):rep(100):find(('a*'):rep(20) .. 'b')",
  memory: "local t = {} for i = 1, 1e12 do t[i] = {i} end",
};
const rounds = Number(process.argv[2] ?? 7);

using node = await startNodes({ nodes: 1, flags: ["--script-time-ms", "1000"] });
using redis = await startRedis("redis-server", false);
const [client, other, ofRedis] = [node, node, redis].map(({ ports }) => new Redis(ports[0]!, "127.0.0.1"));
const [sha] = await Promise.all([client, ofRedis].map((one) => one.script("LOAD", SCRIPT)));

const print = printTable("keys", "clients", "deep", "scripts/s", "processor, µs", "Redis, µs", "× 4 round trips");
for (const { key, ...load } of LOADS) {
  const script = { ...load, command: `evalsha ${sha} 1 ${key} 60000` };
  // A client that decides by each reply cannot pipeline.
  const trips = COMMANDS.map((text) => ({
    ...load,
    depth: 1,
    requests: Math.min(load.requests, 2000),
    command: text.replace("KEY", key),
  }));
  const ways = [
    () => redisBenchmark(redis, script),
    ...[script, ...trips].map((one) => () => redisBenchmark(node, one)),
  ];
  await redisBenchmark(node, { ...script, requests: 3 * load.requests });
  const [theirs, ours, ...single] = (await takeTurns(ways, rounds, (way) => way())).map(medians);
  const tripSeconds = single.reduce((sum, { rate }) => sum + 1 / rate, 0);
  print(
    key === "hot" ? "one" : "many",
    load.clients,
    load.depth,
    ours.rate,
    ours.micros,
    theirs.micros,
    tripSeconds * ours.rate,
  );
}

const printWait = printTable("endless", "longest script on its key, ms");
for (const [name, source] of Object.entries(ENDLESS)) {
  let hasEnded = false;
  let longestMs = 0;
  other.eval(source, 1, "hot").catch(() => {
    hasEnded = true;
  });
  while (!hasEnded) {
    const beganMs = performance.now();
    await client.evalsha(String(sha), 1, "hot", 60000);
    longestMs = Math.max(longestMs, performance.now() - beganMs);
  }
  printWait(name, longestMs);
}
for (const one of [client, other, ofRedis]) one.disconnect();
