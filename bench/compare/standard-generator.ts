/** Sends the traffic of a row with valkey-benchmark or redis-benchmark, so that a user can repeat the row. */
import { BENCHMARK_PROGRAM, type RedisFigures, type RedisLoad, redisBenchmark } from "../support/redis-benchmark.ts";
import type { Server } from "../support/servers.ts";
import { COMPOUNDS } from "./dialects.ts";
import { type Generated, loadScript, type Traffic } from "./generator.ts";

/** The guess for the first run of a command, in requests a second. */
const FIRST_RATE = 5_000;
/** A longer time is filled with several runs, because the rate of a young server changes. */
const RUN_SECONDS_MAX = 1;
/** The time may end early by this share of a run. */
const MISSING_SHARE_MAX = 0.3;

/** The traffic with the command that makes the program send the same. It has none for MULTI and the mixes of YCSB. */
export function standard(traffic: Traffic): Traffic {
  const { mix, compound } = traffic;
  if (compound !== undefined) return { ...traffic, command: COMPOUNDS[compound].command };
  return mix === "set" || mix === "get" ? { ...traffic, command: mix } : traffic;
}

/** Older versions of the program stop only after a number of requests, so the last rate turns a time into a number. */
export class StandardGenerator {
  readonly #data: { readonly keys: number; readonly valueBytes: number };
  readonly #rates = new Map<string, number>();

  constructor(data: { readonly keys: number; readonly valueBytes: number }) {
    this.#data = data;
  }

  /** Each port of the server gets its own process, with an equal part of the clients and requests. */
  async generate(server: Server, traffic: Traffic & { readonly command: string }): Promise<Generated> {
    const { command, compound, depth, seconds = Infinity } = traffic;
    if (compound === "script") for (const port of server.ports) await loadScript(port);
    const nodes = [...server.ports.keys()];
    const clients = Math.round(traffic.clients / nodes.length);
    const name = `${command} ${depth}`;
    const sum = { requests: 0, seconds: 0, micros: 0 };
    do {
      const runSeconds = Math.min(RUN_SECONDS_MAX, seconds - sum.seconds);
      const wanted = traffic.requests ?? runSeconds * (this.#rates.get(name) ?? FIRST_RATE);
      const requests = Math.ceil(wanted / nodes.length / clients / depth) * clients * depth;
      const load = { ...this.#data, command, depth, clients, requests };
      const runs = await Promise.all(nodes.map((node) => sendConfirmed(server, { ...load, node })));
      // The program counts whole milliseconds, and has no rate for a shorter run.
      const slowest = Math.min(1000 * requests, ...runs.map(({ rate }) => rate || Infinity));
      this.#rates.set(name, slowest * nodes.length);
      sum.requests += requests * nodes.length;
      sum.seconds += requests / slowest;
      for (const { generatorMicros } of runs) sum.micros += generatorMicros;
    } while (
      traffic.requests === undefined &&
      seconds - sum.seconds > MISSING_SHARE_MAX * Math.min(RUN_SECONDS_MAX, seconds)
    );
    const generatorShare = sum.micros / 1e6 / sum.seconds;
    const rate = sum.requests / sum.seconds;
    return { requests: sum.requests, rate, tailMs: 0, generatorShare, program: BENCHMARK_PROGRAM };
  }
}

/** The program counts a SET and its confirmation as two requests. Here they are one. */
async function sendConfirmed(server: Server, load: RedisLoad): Promise<Pick<RedisFigures, "rate" | "generatorMicros">> {
  if (server.confirmation === undefined) return await redisBenchmark(server, load);
  if (load.command !== "set") throw new Error(`only SET can be sent with ${server.confirmation}`);
  const command = `set key:__rand_int__ __data__ ; ${server.confirmation}`;
  const { rate, generatorMicros } = await redisBenchmark(server, { ...load, command, requests: 2 * load.requests });
  return { rate: rate / 2, generatorMicros };
}
