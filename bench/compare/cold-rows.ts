/** The rows of servers that have just started. Every round has a new process, whose code is not compiled yet. */
import { untilIdle } from "../support/processes.ts";
import {
  type Server,
  startClusterCommand,
  startEtcd,
  startFloor,
  startNodes,
  startReplicatedValkey,
} from "../support/servers.ts";
import { byContestant } from "../support/turns.ts";
import {
  Contestant,
  namesOf,
  respPeers,
  resultOf,
  type Sample,
  type ServerRow,
  TEN_MILLION,
  USUAL,
} from "./contestant.ts";
import { type Plan, type Row, type Suite, scaled, steadyTurns } from "./row.ts";
import { standard } from "./standard-generator.ts";
import { MIXES } from "./workload.ts";

const FIRST_SETS = 20_000;
const YOUNG_SECONDS = 3;
const RESTARTED_SECONDS = 2;
const WARM_SECONDS = 10;
const WARM_CLUSTER_WORK = `SET at the leader of \`bun run cluster\`, after ${WARM_SECONDS} s of load`;
const SETS = standard({ mix: "set", clients: 50, depth: 1 });

type Start = () => Promise<Server>;

/** The name and the samples of each contestant. */
interface Rounds {
  readonly names: readonly string[];
  readonly samples: readonly Sample[][];
}

/** The load begins as soon as the server answers. */
const FIRST: Suite = {
  rows: [{ name: "first-sets", work: "the first 20,000 SETs of a fresh node", unit: "/s", goal: 1 }],
  async *run([row], plan) {
    const starts = [() => startNodes({ flags: plan.nodeFlags }), ...respPeers(plan, true)];
    const { names, samples } = await firstSets(starts, plan);
    yield resultOf(row!, names, samples);
  },
};

/** The peers of a cluster, by their names in `--peers`. */
const CLUSTER_PEERS = { "valkey-replicas": startReplicatedValkey, etcd: () => startEtcd(3), floor: startFloor };

interface ClusterRow extends Row {
  readonly peers: readonly (keyof typeof CLUSTER_PEERS)[];
}

const FIRST_OF_CLUSTER = clusterSuite(firstSets, [
  {
    name: "first-sets-cluster",
    work: "the first 20,000 SETs of `bun run cluster`",
    unit: "/s",
    goal: 1,
    peers: ["valkey-replicas"],
  },
  { name: "floor-first", work: "the first 20,000 SETs of `bun run cluster`", unit: "/s", goal: 0.8, peers: ["floor"] },
]);

const WARM_CLUSTER = clusterSuite(warmSets, [
  {
    name: "warm-sets-cluster",
    work: WARM_CLUSTER_WORK,
    unit: "/s",
    goal: 1,
    peers: ["valkey-replicas", "etcd"],
  },
  { name: "floor-warm", work: WARM_CLUSTER_WORK, unit: "/s", goal: 0.8, peers: ["floor"] },
]);

const YOUNG: Suite<ServerRow> = {
  rows: [youngRow("set", 1, 1.2), youngRow("set", 16, 1.6), youngRow("get", 1, 1), youngRow("get", 16, 1.1)],
  async *run(selected, plan) {
    const starts = [() => startNodes({ flags: plan.nodeFlags }), ...respPeers(plan, true)];
    for (const row of selected) {
      const { names, samples } = await measureFresh(starts, plan, async (contestant, isOwn) => {
        if (row.traffic.mix === "get") await contestant.fill();
        // The peers have no compiler to wait for. They only need their keys.
        await contestant.generate({ ...row.traffic, seconds: (isOwn ? YOUNG_SECONDS : 1) * plan.seconds });
        return await contestant.run({ ...row.traffic, seconds: plan.seconds });
      });
      yield resultOf(row, names, samples);
    }
  },
};

/** The files are in the system's cache, as they usually are when a process is restarted. */
const RESTARTED: Suite<ServerRow> = {
  rows: [1, 16].map((depth) => ({
    name: `restart-get-${depth}`,
    work:
      depth > 1
        ? `the same, ${depth} deep`
        : `GET of 10 M keys, 1 deep, the first ${RESTARTED_SECONDS} s after a restart`,
    unit: "/s",
    goal: 0.6,
    traffic: { mix: "get", clients: 50, depth },
  })),
  async *run(selected, plan) {
    const node = await startNodes({ flags: plan.nodeFlags });
    using own = new Contestant(node, TEN_MILLION, plan);
    await own.fill();
    await node.command(["FLUSH"]);
    await untilIdle(node.pids);
    const rounds = await plan.speed.takeRounds(plan.rounds, async () => {
      const pairs: Sample[][] = [];
      for (const { traffic } of selected) {
        await node.cluster.end(0, "SIGTERM");
        await readFiles(node.cluster.dataOf(0));
        await node.cluster.restart(0);
        await node.cluster.leader();
        pairs.push([await own.run({ ...traffic, seconds: RESTARTED_SECONDS * plan.seconds })]);
      }
      await own.readTables();
      for (const [i, { traffic }] of selected.entries()) {
        pairs[i]!.push(await own.run({ ...traffic, seconds: plan.seconds }));
      }
      return pairs;
    });
    const names = [node.name, "itself, warm"];
    for (const [i, row] of selected.entries()) {
      const pairs = rounds.map((round) => round[i]!);
      yield resultOf(row, names, byContestant(names, pairs));
    }
  },
};

export const COLD: readonly Suite[] = [FIRST, FIRST_OF_CLUSTER, WARM_CLUSTER, YOUNG, RESTARTED];

/** Some kernels drop idle files from their cache although memory is free. A round would then measure the disk. */
async function readFiles(directory: string): Promise<void> {
  for await (const path of new Bun.Glob("**").scan({ cwd: directory, absolute: true })) {
    await Bun.file(path).stream().pipeTo(new WritableStream());
  }
}

function youngRow(mix: "set" | "get", depth: number, goal: number): ServerRow {
  const work = depth > 1 ? `the same, ${depth} deep` : `${MIXES[mix].text}, 1 deep, after ${YOUNG_SECONDS} s of load`;
  return { name: `young-${mix}-${depth}`, work, unit: "/s", goal, traffic: standard({ mix, clients: 50, depth }) };
}

/** All clients use the leader, as they do in the floor. */
async function startClusterAtLeader(): Promise<Server> {
  const server = await startClusterCommand();
  return { ...server, ports: server.ports.slice(0, 1) };
}

/** The rows share the rounds of the cluster, and differ in their peers. */
function clusterSuite(measure: typeof firstSets, rows: readonly ClusterRow[]): Suite<ClusterRow> {
  return {
    rows,
    async *run(selected, plan) {
      const peers = selected.flatMap((row) => row.peers).filter((peer) => plan.peers.has(peer));
      const { names, samples } = await measure(
        [startClusterAtLeader, ...peers.map((peer) => CLUSTER_PEERS[peer])],
        plan,
      );
      for (const row of selected) {
        const isKept = (_: unknown, i: number): boolean => i === 0 || row.peers.includes(peers[i - 1]!);
        yield resultOf(row, names.filter(isKept), samples.filter(isKept));
      }
    },
  };
}

/** The processes last for all rounds. This stands here as the counterpart of `firstSets`. */
async function warmSets(starts: readonly Start[], plan: Plan): Promise<Rounds> {
  using started = new DisposableStack();
  const all: Contestant[] = [];
  for (const start of starts) all.push(started.use(new Contestant(await start(), USUAL, plan)));
  // The peers have little or no code to compile.
  for (const [i, one] of all.entries())
    await one.run({ ...SETS, seconds: (i === 0 ? WARM_SECONDS : 2) * plan.seconds });
  const samples = await steadyTurns(all, plan, (one) => one.run({ ...SETS, seconds: plan.seconds }));
  return { names: namesOf(all), samples };
}

function firstSets(starts: readonly Start[], plan: Plan): Promise<Rounds> {
  return measureFresh(starts, plan, (contestant) => contestant.run({ ...SETS, requests: scaled(FIRST_SETS, plan) }));
}

/** The first of `starts` starts EnvelopeDB. */
async function measureFresh(
  starts: readonly Start[],
  plan: Plan,
  measure: (contestant: Contestant, isOwn: boolean) => Promise<Sample>,
): Promise<Rounds> {
  const names: string[] = [];
  const samples = await steadyTurns([...starts.keys()], plan, async (i) => {
    using contestant = new Contestant(await starts[i]!(), USUAL, plan);
    names[i] = contestant.server.name;
    return await measure(contestant, i === 0);
  });
  return { names, samples };
}
