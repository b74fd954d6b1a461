/**
 * A bucket as a cache. Zipfian reads with a fill on each miss cover ten times the quota. Valkey with `allkeys-lru` gets
 * the same requests, and its memory is adjusted so that it keeps as many keys. Then SETs of new keys into a full cache
 * take turns with those into a plain bucket. It needs valkey-server, and valkey-benchmark or redis-benchmark.
 *
 *   bun bench/features/cache.ts [--quota-mib 8] [--value-bytes 1000] [--sets 120000] [--only hits|sets]
 */
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { parseArgs } from "node:util";
import { Random } from "../../src/core/random.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { type Server, startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const { values } = parseArgs({
  options: {
    "quota-mib": { type: "string", default: "8" },
    "value-bytes": { type: "string", default: "1000" },
    sets: { type: "string", default: "120000" },
    only: { type: "string" },
  },
});
const MIB = 1024 * 1024;
const EXPONENT = 0.99;
const BATCH_KEYS = 200;
const BATCHES_PER_LOOK = 50;
const quotaBytes = Number(values["quota-mib"]) * MIB;
const valueBytes = Number(values["value-bytes"]);
const keyCount = Math.floor((10 * quotaBytes) / valueBytes);
/** Values that cannot be compressed. */
const noise = randomBytes(16 * MIB);

const clientOf = ({ ports }: Server) => new Bun.RedisClient(`redis://127.0.0.1:${ports[0]}`);
const valueAt = (rank: number) => noise.subarray((rank * 7919) % (noise.length - valueBytes)).subarray(0, valueBytes);
const keyOf = (rank: number): string => `key:${String(rank).padStart(8, "0")}`;

/** The ranks of the requested keys. Neighbouring keys are about equally hot. */
function zipfianRanks(count: number): Uint32Array {
  const sums = new Float64Array(keyCount);
  for (let rank = 0; rank < keyCount; rank++) sums[rank] = (sums[rank - 1] ?? 0) + (rank + 1) ** -EXPONENT;
  const random = new Random(1);
  return Uint32Array.from({ length: count }, () => {
    const wanted = random.fraction() * sums[keyCount - 1]!;
    let low = 0;
    for (let high = keyCount - 1; low < high; ) {
      const middle = (low + high) >>> 1;
      if (sums[middle]! < wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  });
}

/** The first third of the requests warms the cache. `look` regularly gets the number of keys. */
async function readAndFill(server: Server, ranks: Uint32Array, look: (keys: number) => unknown) {
  const client = clientOf(server);
  const counts = { reads: 0, hits: 0, failures: 0, keys: 0, looks: 0 };
  for (let batch = 0; batch * BATCH_KEYS < ranks.length; batch++) {
    const some = [...ranks.subarray(batch * BATCH_KEYS, (batch + 1) * BATCH_KEYS)];
    const found = await Promise.all(some.map((rank) => client.getBuffer(keyOf(rank))));
    const missed = some.filter((_, i) => found[i] === null);
    await Promise.all(missed.map((rank) => client.set(keyOf(rank), valueAt(rank)).catch(() => counts.failures++)));
    const keys = batch % BATCHES_PER_LOOK === 0 ? await client.send("DBSIZE", []) : 0;
    if (keys > 0) await look(keys);
    if (3 * batch * BATCH_KEYS < ranks.length) continue;
    counts.reads += some.length;
    counts.hits += some.length - missed.length;
    counts.keys += keys;
    counts.looks += Math.sign(keys);
  }
  client.close();
  return { hitRate: (100 * counts.hits) / counts.reads, keys: counts.keys / counts.looks, failures: counts.failures };
}

/** The bytes of the tables, and of the files that are kept for their values. */
function storedBytes(directory: string): number {
  const paths = [...new Bun.Glob("**/*.{sst,kept.evp,values.evp}").scanSync({ cwd: directory, absolute: true })];
  return paths.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);
}

async function startCache() {
  const node = await startNodes();
  await node.command(["BUCKET", "QUOTA", "0", String(quotaBytes)]);
  await node.command(["BUCKET", "ALTER", "0", "EVICT", "lru"]);
  return node;
}

/** Lets Valkey keep about so many more keys. */
async function adjustMemory(server: Server, moreKeys: number): Promise<void> {
  const client = clientOf(server);
  const usedBytes = Number(/used_memory:(\d+)/.exec(await client.send("INFO", ["memory"]))![1]);
  const bytesMax = String(Math.round(usedBytes + moreKeys * valueBytes));
  await client.send("CONFIG", ["SET", "maxmemory", bytesMax, "maxmemory-policy", "allkeys-lru"]);
  client.close();
}

if (values.only !== "sets") {
  const ranks = zipfianRanks(3 * keyCount);
  const printRow = printTable("server      ", "kept keys", "hits in %", "failed writes", "most files / quota");
  using node = await startCache();
  let mostBytes = 0;
  const ours = await readAndFill(node, ranks, () => {
    mostBytes = Math.max(mostBytes, storedBytes(node.cluster.dataOf(0)));
  });
  printRow(node.name, ours.keys, ours.hitRate, ours.failures, mostBytes / quotaBytes);
  using valkey = await startRedis("valkey-server", false);
  const theirs = await readAndFill(valkey, ranks, (keys) => adjustMemory(valkey, ours.keys - keys));
  printRow(valkey.name, theirs.keys, theirs.hitRate, theirs.failures);
}

if (values.only !== "hits") {
  using plain = await startNodes();
  using cache = await startCache();
  const printRow = printTable(
    "SET of 100 bytes",
    "in flight",
    "plain, per second",
    "full cache",
    "of plain",
    "files / quota",
  );
  for (const depth of [16, 1]) {
    const load = { command: "set", requests: Number(values.sets) / (depth === 1 ? 10 : 1), depth, keys: 100_000_000 };
    let mostBytes = 0;
    const watch = setInterval(() => (mostBytes = Math.max(mostBytes, storedBytes(cache.cluster.dataOf(0)))), 100);
    const rounds = await takeTurns([plain, cache], 4, (server) => redisBenchmark(server, load));
    clearInterval(watch);
    const [ofPlain, ofCache] = rounds.map((figures) => medians(figures.slice(1)).rate);
    printRow("50 clients", 50 * depth, ofPlain!, ofCache!, ofCache! / ofPlain!, mostBytes / quotaBytes);
  }
}
