/** The rows of servers: one node beside Valkey or Redis (and memcached, for reads), three nodes beside three of etcd. */
import { join } from "node:path";
import { memoryBytes, processorMicros, untilIdle } from "../support/processes.ts";
import { startRemote } from "../support/remote.ts";
import { type Server, startEtcd, startMemcached, startNodes, startRedis } from "../support/servers.ts";
import { medians, takeTurns } from "../support/turns.ts";
import type { GeneratorFunctions } from "./generator-process.ts";
import type { Generated, Traffic } from "./generator.ts";
import { type Plan, type Result, type Row, type Suite, scaled } from "./row.ts";
import { MIXES, type MixName } from "./workload.ts";

interface ServerRow extends Row {
  readonly traffic: Traffic;
}

interface Sample extends Generated {
  readonly serverMicros: number;
}

interface Data {
  readonly keys: number;
  readonly valueBytes: number;
  readonly isInTables?: boolean;
}

const USUAL: Data = { keys: 100_000, valueBytes: 100 };
const PARTIAL_LOAD = 0.7;
/** Code that runs once for each sync takes this long to be compiled. */
const WARM_UP_ROUNDS = 10;
/** The matrix leaves out loads with more bytes under way, which exceed a node's default `clientMemoryBytes`. */
const INFLIGHT_BYTES_MAX = 256 * 1024 * 1024;
const FILL_BATCH_BYTES = 25_600;

/** A server with its load generator. */
class Contestant implements Disposable {
  readonly server: Server;
  readonly #data: Data;
  readonly #generator = startRemote<GeneratorFunctions>(join(import.meta.dir, "generator-process.ts"));

  constructor(server: Server, data: Data, plan: Plan) {
    this.server = server;
    this.#data = { ...data, keys: scaled(data.keys, plan) };
  }

  /** The processor time includes the background work that follows the load. */
  async run(traffic: Traffic): Promise<Sample> {
    const { protocol, ports, pids } = this.server;
    const { keys, valueBytes } = this.#data;
    const before = processorMicros(pids);
    const generated = await this.#generator.call("run", { target: { protocol, ports, valueBytes }, keys, traffic });
    await untilIdle(pids);
    return { ...generated, serverMicros: (processorMicros(pids) - before) / generated.requests };
  }

  async fill(): Promise<void> {
    const { keys, valueBytes } = this.#data;
    await this.run({ mix: "fill", clients: 16, depth: Math.ceil(FILL_BATCH_BYTES / valueBytes), requests: keys });
  }

  [Symbol.dispose](): void {
    this.#generator[Symbol.dispose]();
    this.server[Symbol.dispose]();
  }
}

const THREE_NODES: Suite = {
  rows: [
    { name: "cluster-fresh", work: "SET through all of three nodes, after 5 s of load", unit: "/s" },
    { name: "cluster-rate", work: "the same after a minute", unit: "/s", goal: 6 },
    { name: "cluster-processor", work: "processor time of such a SET", unit: " µs", goal: 7 },
  ],
  async *run(selected, plan) {
    // Each node plans for its part of the machine, as under `bun run cluster`.
    const cores = Math.max(1, Math.floor(navigator.hardwareConcurrency / 3));
    const flags = ["--cores", String(cores), ...plan.nodeFlags];
    using own = new Contestant(await startNodes({ nodes: 3, flags }), USUAL, plan);
    using peer = plan.peers.has("etcd") ? new Contestant(await startEtcd(3), USUAL, plan) : null;
    const contestants = peer === null ? [own] : [own, peer];
    const traffic: Traffic = { mix: "set", clients: 50, depth: 1, seconds: 2 * plan.seconds };
    const turns = (): Promise<Sample[][]> => takeTurns(contestants, plan.rounds, (one) => one.run(traffic));
    for (const contestant of contestants) await contestant.run({ ...traffic, seconds: 5 * plan.seconds });
    const fresh = await turns();
    // Three processes on shared cores spend a quarter of their time in the compiler until then. etcd needs no such time.
    await own.run({ ...traffic, seconds: 45 * plan.seconds });
    const warm = await turns();
    for (const row of selected) yield resultOf(row, contestants, row.name === "cluster-fresh" ? fresh : warm);
  },
};

export const MEMORY: Suite = {
  rows: [{ name: "memory", work: "anonymous, peak: 25 M SETs on 20 M keys, a minute idle", unit: " MB", limit: 460 }],
  async *run([row], plan) {
    using own = new Contestant(await startNodes({ flags: plan.nodeFlags }), { ...USUAL, keys: 20_000_000 }, plan);
    let peak = 0;
    using _ = setInterval(() => {
      peak = Math.max(peak, memoryBytes(own.server.pids[0]!, "RssAnon"));
    }, 20);
    await own.run({ mix: "set", clients: 50, depth: 16, requests: scaled(25_000_000, plan) });
    await Bun.sleep(60_000 * plan.scale);
    yield { row: row!, figures: [{ contestant: own.server.name, values: [peak / 1e6] }] };
  },
};

export const SERVERS: readonly Suite[] = [
  oneNode(USUAL, false, [
    row("server-set-1", "set", 1, 1.3),
    row("server-set-16", "set", 16, 1.6),
    row("server-get-1", "get", 1, 1),
    row("server-get-16", "get", 16, 1.25),
    { ...row("server-p99", "set", 1, 1), work: "p99 of SET at 70 % of the slower one's rate", unit: " ms" },
  ]),
  oneNode({ ...USUAL, keys: 10_000_000, isInTables: true }, false, [
    { ...row("tables-get-1", "get", 1, 0.7), work: "GET, 10 M keys in tables; the peer's in memory" },
    { ...row("tables-get-16", "get", 16, 0.5), work: "the same, 16 deep" },
    {
      name: "tables-hot-16",
      work: "the same with zipfian keys",
      unit: "/s",
      traffic: { mix: "c", clients: 50, depth: 16 },
    },
  ]),
  THREE_NODES,
];

/** Without YCSB E: the peers have no ordered scan of keys. In F the read and the write count as one request each. */
export function serverMatrix(size: string, valueBytes: number, keys: number): Suite {
  const rows: ServerRow[] = [];
  for (const mix of ["set", "get", "a", "b", "c", "f", "d"] as const) {
    for (const clients of [50, 500]) {
      for (const depth of [1, 16, 64]) {
        if (clients * depth * valueBytes > INFLIGHT_BYTES_MAX) continue;
        const name = `matrix-server-${mix}-${size}-${clients}x${depth}`;
        rows.push({ name, work: MIXES[mix].text, unit: "/s", traffic: { mix, clients, depth } });
      }
    }
  }
  return oneNode({ keys, valueBytes }, true, rows);
}

function row(name: string, mix: MixName, depth: number, goal: number): ServerRow {
  return { name, work: `${MIXES[mix].text}, ${depth} deep`, unit: "/s", goal, traffic: { mix, clients: 50, depth } };
}

function oneNode(data: Data, hasMemcached: boolean, rows: readonly ServerRow[]): Suite<ServerRow> {
  return {
    rows,
    async *run(selected, plan) {
      using started = new DisposableStack();
      const enter = (server: Server): Contestant => started.use(new Contestant(server, data, plan));
      const node = await startNodes({ flags: plan.nodeFlags });
      const all = [enter(node)];
      const redis = (["valkey", "redis"] as const).find((name) => plan.peers.has(name));
      if (redis !== undefined) all.push(enter(await startRedis(`${redis}-server`, data.isInTables !== true)));
      if (hasMemcached && plan.peers.has("memcached")) all.push(enter(await startMemcached()));
      await Promise.all(all.map((contestant) => contestant.fill()));
      if (data.isInTables === true) {
        await node.command(["FLUSH"]);
        await untilIdle(node.pids);
        console.error("The tables are written.");
        // The first read of a block maps it and verifies its checksum. A long-running server has done that.
        const requests = scaled(data.keys / 4, plan);
        for (const one of all) await one.run({ mix: "get", clients: 50, depth: 64, requests });
      }
      for (const row of selected) {
        // memcached cannot sync, so it takes part only where nothing is written.
        const isReadOnly = MIXES[row.traffic.mix].other === "read";
        const contestants = all.filter(({ server }) => isReadOnly || server.protocol !== "memcached");
        yield await measure(row, contestants, plan);
      }
    },
  };
}

async function measure(row: ServerRow, contestants: readonly Contestant[], plan: Plan): Promise<Result> {
  const turns = (rounds: number, traffic: Traffic): Promise<Sample[][]> =>
    takeTurns(contestants, rounds, (contestant) => contestant.run({ ...traffic, seconds: plan.seconds }));
  const seconds = (row.goal === undefined ? 1 : WARM_UP_ROUNDS) * plan.seconds;
  for (const contestant of contestants) await contestant.run({ ...row.traffic, seconds });
  const samples = await turns(plan.rounds, row.traffic);
  if (row.unit !== " ms") return resultOf(row, contestants, samples);
  const paced = { ...row.traffic, rate: PARTIAL_LOAD * Math.min(...samples.map((own) => medians(own).rate)) };
  await turns(1, paced);
  return resultOf(row, contestants, await turns(plan.rounds, paced));
}

function resultOf(row: Row, contestants: readonly Contestant[], samples: readonly Sample[][]): Result {
  const field = row.unit === "/s" ? "rate" : row.unit === " ms" ? "p99Ms" : "serverMicros";
  const figures = samples.map((own, i) => {
    const { generatorShare, serverMicros } = medians(own);
    const values = own.map((sample) => sample[field]);
    return { contestant: contestants[i]!.server.name, values, generatorShare, serverMicros };
  });
  return { row, figures };
}
