/**
 * Faults of leaders on real clusters with the default timeouts, while pipelining clients use all nodes. The run fails if a
 * client gets an error reply, or if a command is lost, runs twice or runs out of order. A client may miss a reply only
 * if its own node ends, and after an orderly stop such a command must not have run.
 *
 *   bun bench/cluster/failover.ts [--count 100] [--seed 1] [--shapes 3x1,3x4,5x1,5x4] [--faults kill,restart,…]
 *                                 [--node-flags="--workers 0"]
 *
 * A shape is nodes x shards. The faults take turns, and test/process/failover/fault-round.ts describes them.
 * The pause of a fault is the longest time for which a client of an unaffected node waited without any reply. Scripts
 * on a contended key also wait for their repetitions, so their longest wait has a column of its own.
 */
import { parseArgs } from "node:util";
import { Random } from "../../src/core/random.ts";
import {
  createBuckets,
  FAULTS,
  type FaultName,
  playRound,
  type RoundResult,
} from "../../test/process/failover/fault-round.ts";
import { PROBLEM_KINDS } from "../../test/process/failover/history.ts";
import type { TestCluster } from "../../test/process/test-cluster.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const PROBLEMS_SHOWN_MAX = 8;

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "100" },
    seed: { type: "string", default: "1" },
    shapes: { type: "string", default: "3x1,3x4,5x1,5x4" },
    faults: { type: "string", default: "kill,restart,pause,partition,hold,kill,restart,mute,deaf,bridge,reset" },
    "node-flags": { type: "string", default: "" },
  },
});
const faults = values.faults.split(",").map((name) => {
  if (!Object.hasOwn(FAULTS, name)) throw new Error(`${name} is none of ${Object.keys(FAULTS).join(", ")}`);
  return name as FaultName;
});
const shapes = values.shapes.split(",").map((text) => {
  const [, nodes, shards] = /^(\d+)x(\d+)$/.exec(text) ?? [];
  if (!(Number(nodes) >= 3)) throw new Error(`${text} is not a shape of at least three nodes, such as 3x4`);
  return { nodes: Number(nodes), shards: Number(shards) };
});
const count = Number(values.count);
if (!Number.isInteger(count) || count < 1) throw new Error("--count must be a positive whole number");
const flags = values["node-flags"].split(" ").filter((word) => word !== "");
const random = new Random(Number(values.seed));

const rounds: (RoundResult & { readonly fault: FaultName })[] = [];
let faultCount = 0;
for (const [place, shape] of shapes.entries()) {
  const onEnded = (node: number, { code, errors, wasAsked }): void => {
    if (!wasAsked) console.log(`n${node + 1} ended by itself with ${code}: ${errors}`);
  };
  using nodes = await startNodes({ ...shape, linked: true, flags, onEnded });
  await createBuckets(nodes.cluster);
  // A new process is slow until its code has been compiled.
  await play(nodes.cluster, "none");
  while (faultCount < (count * (place + 1)) / shapes.length)
    await play(nodes.cluster, faults[faultCount++ % faults.length]!);
}

console.log(`\nseed ${values.seed}`);
const pauseHeadings = ["pause ms, median", "longest", "longest after its end", "contended script"];
const print = printTable("fault", "count", "replies", ...PROBLEM_KINDS, ...pauseHeadings);
for (const [name, some] of [...Map.groupBy(rounds, ({ fault }) => fault), ["all", rounds] as const]) {
  const problems = some.flatMap((round) => round.problems);
  const counts = PROBLEM_KINDS.map((wanted) => problems.filter(({ kind }) => kind === wanted).length);
  const pauses = some.map(({ pause }) => pause.ms);
  const times = [median(pauses), Math.max(...pauses), Math.max(...some.map(({ pauseAfter }) => pauseAfter.ms))];
  const contendedMs = Math.max(...some.map((round) => round.contendedMs));
  const answeredCount = some.reduce((sum, round) => sum + round.answeredCount, 0);
  print(name, some.length, answeredCount, ...counts, ...[...times, contendedMs].map(Math.round));
}
process.exitCode = rounds.some(({ problems }) => problems.length > 0) ? 1 : 0;

async function play(cluster: TestCluster, fault: FaultName): Promise<void> {
  const round = await playRound(cluster, fault, random);
  rounds.push({ ...round, fault });
  const title = `${faultCount}. ${cluster.nodes.length}x${cluster.shardCount}, ${fault} of n${round.victim + 1}`;
  const waiter = round.pause.request.filter((word) => !word.includes("\n")).slice(0, 4);
  console.log(`${title}: ${round.answeredCount} replies, pause ${round.pause.ms.toFixed(0)} ms in ${waiter.join(" ")}`);
  const alike = Map.groupBy(round.problems, ({ kind, text }) => `${kind}: ${text}`);
  // The rarer kinds come first, so that many error replies do not hide them.
  const rank = ([, [problem]]): number => -PROBLEM_KINDS.indexOf(problem.kind);
  const shown = [...alike].sort((a, b) => rank(a) - rank(b)).slice(0, PROBLEMS_SHOWN_MAX);
  for (const [text, { length }] of shown) console.log(`     ${length} × ${text}`);
}
