/** Runs valkey-benchmark, or else redis-benchmark (Debian: redis-tools), on a server. */
import { processorMicros, runToEnd } from "./processes.ts";
import type { Server } from "./servers.ts";

export const BENCHMARK_PROGRAM = Bun.which("valkey-benchmark") === null ? "redis-benchmark" : "valkey-benchmark";
/** HSET over many hashes, as applications have them. */
export const SPREAD_HSET = { command: "hset hash:__rand_int__ field:__rand_int__ value", keys: 1_000 };

export interface RedisLoad {
  /** `set`, `get`, or a whole command. */
  readonly command: string;
  readonly requests: number;
  readonly depth: number;
  readonly clients?: number;
  readonly keys?: number;
  readonly valueBytes?: number;
  /** The index of the node that gets the requests. */
  readonly node?: number;
  readonly database?: number;
  /** The port speaks Redis Cluster, and each client asks the master of its keys. `keys` counts for each master. */
  readonly isCluster?: boolean;
}

/**
 * `micros` is the processor time of all the server's processes for one request. `generatorMicros` is that of the
 * program for all requests.
 */
export type RedisFigures = Record<"rate" | "p50Ms" | "p99Ms" | "micros" | "generatorMicros", number>;

export async function redisBenchmark({ ports, pids }: Server, load: RedisLoad): Promise<RedisFigures> {
  const { command, requests, depth, clients = 50, keys = 100_000, valueBytes = 100, node = 0, database = 0 } = load;
  const place = load.isCluster === true ? "--cluster" : `--dbnum ${database}`;
  const flags = `-p ${ports[node]} ${place} -c ${clients} -d ${valueBytes} -r ${keys} -P ${depth} -n ${requests} --csv`;
  const before = processorMicros(pids);
  const line = `${BENCHMARK_PROGRAM} ${flags} ${command.includes(" ") ? "" : "-t "}${command}`;
  const { output, micros: generatorMicros } = await runToEnd(line.split(" "));
  const fields = output.trim().split("\n").at(-1)!.slice(1, -1).split('","').map(Number);
  return {
    rate: fields[1]!,
    p50Ms: fields[4]!,
    p99Ms: fields[6]!,
    micros: (processorMicros(pids) - before) / requests,
    generatorMicros,
  };
}
