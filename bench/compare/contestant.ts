/** A server with its load generator, and the result of several such contestants. */
import { join } from "node:path";
import { processorMicros, untilIdle } from "../support/processes.ts";
import { BENCHMARK_PROGRAM } from "../support/redis-benchmark.ts";
import { startRemote } from "../support/remote.ts";
import { type Server, startKvrocks, startRedis } from "../support/servers.ts";
import { median } from "../support/turns.ts";
import type { GeneratorFunctions } from "./generator-process.ts";
import type { Generated, Traffic } from "./generator.ts";
import { type Plan, type Result, type Row, scaled } from "./row.ts";
import { StandardGenerator } from "./standard-generator.ts";
import { MIXES } from "./workload.ts";

export interface ServerRow extends Row {
  readonly traffic: Traffic;
}

export interface Sample extends Generated {
  readonly serverMicros: number;
}

export interface Data {
  readonly keys: number;
  readonly valueBytes: number;
}

export const USUAL: Data = { keys: 100_000, valueBytes: 100 };
export const TEN_MILLION: Data = { ...USUAL, keys: 10_000_000 };
const FILL_BATCH_BYTES = 25_600;
export const HAS_BENCHMARK_PROGRAM = Bun.which(BENCHMARK_PROGRAM) !== null;

export class Contestant implements Disposable {
  readonly server: Server;
  readonly #data: Data;
  readonly #standard: StandardGenerator;
  /** It starts at its first use, so that it takes no time from a server that does not need it. */
  #generator: ReturnType<typeof startRemote<GeneratorFunctions>> | undefined;

  constructor(server: Server, data: Data, plan: Plan) {
    this.server = server;
    this.#data = { ...data, keys: scaled(data.keys, plan) };
    this.#standard = new StandardGenerator(this.#data);
  }

  /** The processor time includes the background work that follows the load. */
  async run(traffic: Traffic): Promise<Sample> {
    const { pids } = this.server;
    const before = processorMicros(pids);
    const generated = await this.generate(traffic);
    await untilIdle(pids);
    return { ...generated, serverMicros: (processorMicros(pids) - before) / generated.requests };
  }

  /** Returns with the last reply, while the server may still be busy. */
  async generate(traffic: Traffic): Promise<Generated> {
    const { protocol, ports } = this.server;
    const { command } = traffic;
    await this.server.prepareFor?.(isReadOnly(traffic));
    if (command !== undefined && protocol === "resp" && HAS_BENCHMARK_PROGRAM)
      return this.#standard.generate(this.server, { ...traffic, command });
    if (this.server.confirmation !== undefined) throw new Error("only valkey-benchmark can confirm writes");
    const { keys, valueBytes } = this.#data;
    this.#generator ??= startRemote<GeneratorFunctions>(join(import.meta.dir, "generator-process.ts"));
    return this.#generator.call("run", { target: { protocol, ports, valueBytes }, keys, traffic });
  }

  async fill(): Promise<void> {
    const { keys, valueBytes } = this.#data;
    await this.run({ mix: "fill", clients: 16, depth: Math.ceil(FILL_BATCH_BYTES / valueBytes), requests: keys });
  }

  /** Reads every block of the tables. The first read of a block maps it and verifies its checksum. */
  async readTables(): Promise<void> {
    await this.run({ mix: "get", clients: 50, depth: 64, requests: this.#data.keys / 4 });
  }

  [Symbol.dispose](): void {
    this.#generator?.[Symbol.dispose]();
    this.server[Symbol.dispose]();
  }
}

export function isReadOnly({ mix, compound }: Traffic): boolean {
  return compound === "mget" || MIXES[mix].other === "read";
}

/** What starts each wanted peer that speaks RESP: Valkey or else Redis, and Kvrocks. */
export function respPeers({ peers }: Plan, isSynced: boolean): (() => Promise<Server>)[] {
  const redis = (["valkey", "redis"] as const).find((name) => peers.has(name));
  return [
    ...(redis === undefined ? [] : [() => startRedis(`${redis}-server`, isSynced)]),
    ...(peers.has("kvrocks") ? [() => startKvrocks(isSynced)] : []),
  ];
}

export function resultOf(row: Row, names: readonly string[], samples: readonly Sample[][]): Result {
  const field = row.unit === "/s" ? "rate" : row.unit === " ms" ? "tailMs" : "serverMicros";
  const figures = samples.map((own, i) => ({
    contestant: names[i]!,
    values: own.map((sample) => sample[field]),
    program: own[0]!.program,
    generatorShare: median(own.map(({ generatorShare }) => generatorShare)),
    serverMicros: median(own.map(({ serverMicros }) => serverMicros)),
  }));
  return { row, figures };
}

export function namesOf(contestants: readonly Contestant[]): string[] {
  return contestants.map(({ server }) => server.name);
}
