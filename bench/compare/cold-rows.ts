/** The rows of servers that have just started. Every round has a new process, whose code is not compiled yet. */
import { untilIdle } from "../support/processes.ts";
import { type Server, startClusterCommand, startNodes } from "../support/servers.ts";
import { takeTurns } from "../support/turns.ts";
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
import type { Traffic } from "./generator.ts";
import { type Plan, type Result, type Row, type Suite, scaled } from "./row.ts";
import { MIXES } from "./workload.ts";

const FIRST_SETS = 20_000;
const YOUNG_SECONDS = 3;
const RESTARTED_SECONDS = 2;

interface FirstRow extends Row {
  readonly isCluster: boolean;
}

/** The load begins as soon as the server answers. */
const FIRST: Suite<FirstRow> = {
  rows: [
    { name: "first-sets", work: "the first 20,000 SETs of a fresh node", unit: "/s", goal: 1, isCluster: false },
    { name: "first-sets-cluster", work: "the same of `bun run cluster`", unit: "/s", goal: 0.6, isCluster: true },
  ],
  async *run(selected, plan) {
    const traffic: Traffic = { mix: "set", clients: 50, depth: 1, requests: scaled(FIRST_SETS, plan) };
    for (const row of selected) {
      const start = row.isCluster ? startClusterCommand : () => startNodes({ flags: plan.nodeFlags });
      yield await measureFresh({ ...row, traffic }, start, plan, (contestant) => contestant.run(traffic));
    }
  },
};

const YOUNG: Suite<ServerRow> = {
  rows: [youngRow("set", 1, 1.2), youngRow("set", 16, 1.6), youngRow("get", 1, 1), youngRow("get", 16, 1.1)],
  async *run(selected, plan) {
    const start = (): Promise<Server> => startNodes({ flags: plan.nodeFlags });
    for (const row of selected) {
      yield await measureFresh(row, start, plan, async (contestant, isOwn) => {
        if (row.traffic.mix === "get") await contestant.fill();
        // The peers have no compiler to wait for. They only need their keys.
        await contestant.generate({ ...row.traffic, seconds: (isOwn ? YOUNG_SECONDS : 1) * plan.seconds });
        return await contestant.run({ ...row.traffic, seconds: plan.seconds });
      });
    }
  },
};

/** The files are in the system's cache, as they usually are when a process is restarted. */
const RESTARTED: Suite<ServerRow> = {
  rows: [1, 16].map((depth) => ({
    name: `restart-get-${depth}`,
    work: `GET of 10 M keys, ${depth} deep, the first ${RESTARTED_SECONDS} s after a restart`,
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
    const samples = selected.map((): [Sample[], Sample[]] => [[], []]);
    for (let round = 0; round < plan.rounds; round++) {
      for (const [i, { traffic }] of selected.entries()) {
        await node.cluster.end(0, "SIGTERM");
        await readFiles(node.cluster.dataOf(0));
        await node.cluster.restart(0);
        await node.cluster.leader();
        samples[i]![0].push(await own.run({ ...traffic, seconds: RESTARTED_SECONDS * plan.seconds }));
      }
      await own.readTables();
      for (const [i, { traffic }] of selected.entries()) {
        samples[i]![1].push(await own.run({ ...traffic, seconds: plan.seconds }));
      }
    }
    for (const [i, row] of selected.entries()) yield resultOf(row, [node.name, "itself, warm"], samples[i]!);
  },
};

export const COLD: readonly Suite[] = [FIRST, YOUNG, RESTARTED];

/** Some kernels drop idle files from their cache although memory is free. A round would then measure the disk. */
async function readFiles(directory: string): Promise<void> {
  for await (const path of new Bun.Glob("**").scan({ cwd: directory, absolute: true })) {
    await Bun.file(path).stream().pipeTo(new WritableStream());
  }
}

function youngRow(mix: "set" | "get", depth: number, goal: number): ServerRow {
  const work = `${MIXES[mix].text}, ${depth} deep, after ${YOUNG_SECONDS} s of load`;
  return { name: `young-${mix}-${depth}`, work, unit: "/s", goal, traffic: { mix, clients: 50, depth } };
}

async function measureFresh(
  row: ServerRow,
  startOwn: () => Promise<Server>,
  plan: Plan,
  measure: (contestant: Contestant, isOwn: boolean) => Promise<Sample>,
): Promise<Result> {
  using started = new DisposableStack();
  const starts = [startOwn, ...respPeers(plan, true)];
  const contestants: Contestant[] = [];
  for (const start of starts) {
    const contestant = started.use(new Contestant(await start(), USUAL, plan));
    // This server only serves to compile the generator.
    await contestant.run({ ...row.traffic, mix: "set", requests: Infinity, seconds: plan.seconds / 2 });
    contestant.server[Symbol.dispose]();
    contestants.push(contestant);
  }
  const samples = await takeTurns([...contestants.keys()], plan.rounds, async (i) => {
    await contestants[i]!.replaceServer(starts[i]!);
    using _ = contestants[i]!.server;
    return await measure(contestants[i]!, i === 0);
  });
  return resultOf(row, namesOf(contestants), samples);
}
