/** The rows of warm servers: one node beside Valkey, Kvrocks and memcached, three nodes beside three of etcd. */
import { memoryBytes, untilIdle } from "../support/processes.ts";
import { type Server, startEtcd, startMemcached, startNodes } from "../support/servers.ts";
import { median } from "../support/turns.ts";
import {
  Contestant,
  type Data,
  isReadOnly,
  namesOf,
  respPeers,
  resultOf,
  type Sample,
  type ServerRow,
  TEN_MILLION,
  USUAL,
} from "./contestant.ts";
import { COMPOUNDS, type CompoundName } from "./dialects.ts";
import type { Traffic } from "./generator.ts";
import { type Plan, type Result, type Suite, scaled, steadyTurns } from "./row.ts";
import { standard } from "./standard-generator.ts";
import { MIXES, type MixName } from "./workload.ts";

interface Setup extends Data {
  readonly shards?: number;
  readonly isInTables?: boolean;
  readonly hasMemcached?: boolean;
}

const PARTIAL_LOAD = 0.7;
/** Code that runs once for each sync takes this long to be compiled. */
const WARM_UP_ROUNDS = 10;
const TAIL_SECONDS = 10;
/** The matrix leaves out loads with more bytes under way, which exceed a node's default `clientMemoryBytes`. */
const INFLIGHT_BYTES_MAX = 256 * 1024 * 1024;

const THREE_NODES: Suite = {
  rows: [
    { name: "cluster-fresh", work: "SET through all of three nodes, after 5 s of load", unit: "/s", goal: 6 },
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
    const traffic = standard({ mix: "set", clients: 50, depth: 1, seconds: 2 * plan.seconds });
    const turns = (): Promise<Sample[][]> => steadyTurns(contestants, plan, (one) => one.run(traffic));
    for (const contestant of contestants) await contestant.run({ ...traffic, seconds: 5 * plan.seconds });
    const fresh = await turns();
    // Three processes on shared cores spend a quarter of their time in the compiler until then. etcd needs no such time.
    await own.run({ ...traffic, seconds: 45 * plan.seconds });
    const warm = await turns();
    for (const row of selected) yield resultOf(row, namesOf(contestants), row.name === "cluster-fresh" ? fresh : warm);
  },
};

/** The turns together include several flushes of the memtable, and the compactions that follow them. */
const TAIL: Suite = {
  rows: [{ name: "server-p999", work: "p99.9 of SET at 15,000 a second, 1.5 M keys", unit: " ms", goal: 0.5 }],
  async *run([row], plan) {
    using started = new DisposableStack();
    const starts = [() => startNodes({ flags: plan.nodeFlags }), ...respPeers(plan, true).slice(0, 1)];
    const all: Contestant[] = [];
    for (const start of starts)
      all.push(started.use(new Contestant(await start(), { ...USUAL, keys: 1_500_000 }, plan)));
    for (const contestant of all) await contestant.fill();
    const traffic: Traffic = { mix: "set", clients: 50, depth: 1, rate: 15_000, percentile: 99.9 };
    const seconds = TAIL_SECONDS * plan.seconds;
    for (const contestant of all) await contestant.run({ ...traffic, seconds: seconds / 2 });
    yield resultOf(row!, namesOf(all), await steadyTurns(all, plan, (one) => one.run({ ...traffic, seconds })));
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
  oneNode(USUAL, [
    row("server-set-1", "set", 1, 1.3),
    row("server-set-16", "set", 16, 1.6),
    row("server-get-1", "get", 1, 1),
    row("server-get-16", "get", 16, 1.25),
    {
      name: "server-p99",
      work: "p99 of SET at 70 % of the slower one's rate",
      unit: " ms",
      goal: 1,
      traffic: { mix: "set", clients: 50, depth: 1 },
    },
  ]),
  // Few keys, because a peer that syncs each command of a pipeline fills them slowly on a slow disk.
  oneNode({ ...USUAL, keys: 1_000 }, [
    { ...row("disk-set", "set", 1, 1.8), work: "SET of 1,000 keys, for the slow disk of `--directory`" },
  ]),
  TAIL,
  oneNode(USUAL, [
    compoundRow("mset", "mset", 1, 1),
    compoundRow("mget", "mget", 1, 1),
    compoundRow("multi", "multi", 1, 1),
    compoundRow("script-1", "script", 1, 0.9),
    compoundRow("script-16", "script", 16, 0.6),
  ]),
  oneNode(
    { ...USUAL, shards: 4 },
    [
      compoundRow("shards-mset", "mset", 1, 0.4),
      compoundRow("shards-mget", "mget", 1, 0.8),
      compoundRow("shards-multi", "multi", 1, 0.4),
      compoundRow("shards-mset-16", "mset", 16, 0.4),
      compoundRow("shards-mset-128", "mset", 128, 0.4),
    ].map((each) => ({ ...each, work: `${each.work}, over four shards` })),
  ),
  largeValues(4, 20_000, 0.9),
  largeValues(64, 2_000, 0.8),
  oneNode({ ...TEN_MILLION, isInTables: true }, [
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
  return oneNode({ keys, valueBytes, hasMemcached: true }, rows);
}

function row(name: string, mix: MixName, depth: number, goal: number): ServerRow {
  const traffic = standard({ mix, clients: 50, depth });
  return { name, work: `${MIXES[mix].text}, ${depth} deep`, unit: "/s", goal, traffic };
}

function compoundRow(name: string, compound: CompoundName, depth: number, goal: number): ServerRow {
  const work = COMPOUNDS[compound].text + (depth === 1 ? "" : `, ${depth} deep`);
  return { name, work, unit: "/s", goal, traffic: standard({ mix: "set", compound, clients: 50, depth }) };
}

function largeValues(kilobytes: number, keys: number, getGoal: number): Suite {
  const rows = (["set", "get"] as const).map((mix) => ({
    ...row(`large-${mix}-${kilobytes}k`, mix, 1, mix === "set" ? 1 : getGoal),
    work: `${MIXES[mix].text} of ${kilobytes} KB, ${keys.toLocaleString("en")} keys`,
  }));
  return oneNode({ keys, valueBytes: kilobytes * 1024 }, rows);
}

function oneNode(setup: Setup, rows: readonly ServerRow[]): Suite<ServerRow> {
  return {
    rows,
    async *run(selected, plan) {
      using started = new DisposableStack();
      const enter = (server: Server): Contestant => started.use(new Contestant(server, setup, plan));
      const node = await startNodes({ shards: setup.shards ?? 1, flags: plan.nodeFlags });
      const all = [enter(node)];
      for (const start of respPeers(plan, setup.isInTables !== true)) all.push(enter(await start()));
      if (setup.hasMemcached === true && plan.peers.has("memcached")) all.push(enter(await startMemcached()));
      await Promise.all(all.map((contestant) => contestant.fill()));
      if (setup.isInTables === true) {
        await node.command(["FLUSH"]);
        await untilIdle(node.pids);
        console.error("The tables are written.");
        for (const contestant of all) await contestant.readTables();
      }
      for (const row of selected) {
        // memcached cannot sync, so it takes part only where nothing is written.
        const contestants = all.filter(({ server }) => isReadOnly(row.traffic) || server.protocol !== "memcached");
        yield await measure(row, contestants, plan);
      }
    },
  };
}

async function measure(row: ServerRow, contestants: readonly Contestant[], plan: Plan): Promise<Result> {
  const turns = (traffic: Traffic, among = contestants): Promise<Sample[][]> =>
    steadyTurns(among, plan, (contestant) => contestant.run({ ...traffic, seconds: plan.seconds }));
  for (const [i, contestant] of contestants.entries()) {
    // The peers have no compiler to wait for.
    const rounds = i === 0 && row.goal !== undefined ? WARM_UP_ROUNDS : 1;
    await contestant.run({ ...row.traffic, seconds: rounds * plan.seconds });
  }
  const samples = await turns(row.traffic);
  if (row.unit !== " ms") return resultOf(row, namesOf(contestants), samples);
  // Only the fastest peer takes part, because the rate of a slow one would leave the others almost idle.
  const rates = samples.map((own) => median(own.map(({ rate }) => rate)));
  const peerRate = Math.max(...rates.slice(1));
  const isKept = (_: unknown, i: number): boolean => i === 0 || rates[i] === peerRate;
  const paced = { ...row.traffic, rate: PARTIAL_LOAD * Math.min(...rates.filter(isKept)) };
  const pair = contestants.filter(isKept);
  for (const contestant of pair) await contestant.run({ ...paced, seconds: plan.seconds });
  return resultOf(row, namesOf(pair), await turns(paced, pair));
}
