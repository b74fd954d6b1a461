/**
 * Processor time of an operation with metrics and without: the median of seven rounds. Rounds on two processes scatter by more
 * than the cost, so one node switches its metrics on and off every few milliseconds (support/switched-node.ts). A round is the
 * median of such pairs. The shard runs on the main thread, whose time is counted.
 *
 *   bun bench/ports/metrics-cost.ts [--depths 1,16] [--round-ms 400]
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { connectLoad, LOADS, type LoadConnection } from "../support/prepared-loads.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians } from "../support/turns.ts";

const ROUNDS = 7;
const WARM_UP_ROUNDS = 3;
const SLICE_OPERATIONS_MIN = 200;
const SCRAPES = 100;
const { values } = parseArgs({
  options: { depths: { type: "string", default: "1,16" }, "round-ms": { type: "string", default: "400" } },
});

using node = await startNodes({ workers: 0, program: `${import.meta.dir}/../support/switched-node.ts` });
const control = await node.cluster.client([0]);

/** The kernel updates a thread's time when it stops running, so this waits for that. */
function mainMicros(): number {
  const read = (name: string): string => readFileSync(`/proc/${node.pids[0]}/task/${node.pids[0]}/${name}`, "latin1");
  while (read("stat").includes(") R ")) Bun.sleepSync(0);
  return parseFloat(read("schedstat")) / 1000;
}

async function slice(connections: readonly LoadConnection[], depth: number, state: string): Promise<number> {
  await control.command("ECHO", state);
  const before = mainMicros();
  let count = 0;
  for (; count < SLICE_OPERATIONS_MIN; count += depth * connections.length) {
    await Promise.all(connections.map((connection) => connection.round()));
  }
  return (mainMicros() - before) / count;
}

async function round(connections: readonly LoadConnection[], depth: number) {
  const pairs = [];
  for (const until = performance.now() + Number(values["round-ms"]); performance.now() < until; ) {
    const pair = { on: 0, off: 0 };
    const states = pairs.length % 2 === 0 ? (["on", "off"] as const) : (["off", "on"] as const);
    for (const state of states) pair[state] = await slice(connections, depth, state);
    pairs.push({ ...pair, percent: 100 * (pair.on / pair.off - 1) });
  }
  return medians(pairs);
}

const print = printTable("request".padEnd(10), "deep", "µs without", "% more", "least", "most");
for (const depth of values.depths.split(",").map(Number)) {
  for (const load of LOADS) {
    const connections = await connectLoad(node.cluster.targets, load, depth);
    const rounds = [];
    while (rounds.length < WARM_UP_ROUNDS + ROUNDS) rounds.push(await round(connections, depth));
    for (const connection of connections) connection[Symbol.dispose]();
    const { off, percent } = medians(rounds.slice(WARM_UP_ROUNDS));
    const percents = rounds.slice(WARM_UP_ROUNDS).map((one) => one.percent);
    print(load.name, depth, off, percent, Math.min(...percents), Math.max(...percents));
  }
}
const before = mainMicros();
for (let i = 0; i < SCRAPES; i++) await (await fetch(`http://${node.cluster.httpAddressOf(0)}/metrics`)).text();
console.log(`one scrape: ${Math.round((mainMicros() - before) / SCRAPES)} µs`);
control.close();
