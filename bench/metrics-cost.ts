/**
 * Processor time of an operation with metrics and without: the median of seven rounds. Within a round the two nodes alternate every
 * few milliseconds, because the difference is smaller than the drift of a shared machine. Their shards run on the main thread, where an
 * operation is cheapest. Without another checkout the second node is this build with its metrics emptied.
 *
 *   bun bench/metrics-cost.ts [--depths 1,16] [--round-ms 700] [--other CHECKOUT]
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { connectLoad, LOADS, type Load } from "./support/prepared-loads.ts";
import { threadTimes } from "./support/processes.ts";
import { type Nodes, startNodes } from "./support/servers.ts";
import { printTable } from "./support/table.ts";
import { medians } from "./support/turns.ts";

const ROUNDS = 7;
const WARM_UP_ROUNDS = 4;
const SCRAPES = 100;
const { values } = parseArgs({
  options: {
    depths: { type: "string", default: "1,16" },
    "round-ms": { type: "string", default: "700" },
    other: { type: "string" },
  },
});

/** Returns a function that tells the microseconds of all threads since this call. */
function stopwatch(node: Nodes): () => number {
  const before = threadTimes(node);
  return () => [...threadTimes(node)].reduce((sum, [thread, micros]) => sum + micros - (before.get(thread) ?? 0), 0);
}

async function measure(nodes: readonly Nodes[], load: Load, depth: number) {
  const clients = await Promise.all(nodes.map(({ cluster }) => connectLoad(cluster.targets, load, depth)));
  const rounds = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    const watches = nodes.map(stopwatch);
    const until = performance.now() + Number(values["round-ms"]);
    let count = 0;
    for (; performance.now() < until; count += depth * clients[0]!.length) {
      for (const connections of clients) await Promise.all(connections.map((connection) => connection.round()));
    }
    const [without = 0, metered = 0] = watches.map((read) => read() / count);
    if (round >= 0) rounds.push({ without, metered, percent: 100 * (metered / without - 1) });
  }
  for (const connection of clients.flat()) connection[Symbol.dispose]();
  return rounds;
}

const program = values.other ? resolve(values.other, "src/main.ts") : `${import.meta.dir}/support/unmetered-node.ts`;
using other = await startNodes({ workers: 0, program });
using own = await startNodes({ workers: 0 });
const print = printTable("request".padEnd(10), "deep", "µs without", "µs with", "% more", "least", "most");
for (const depth of values.depths.split(",").map(Number)) {
  for (const load of LOADS) {
    const rounds = await measure([other, own], load, depth);
    const { without, metered, percent } = medians(rounds);
    const percents = rounds.map((one) => one.percent);
    print(load.name, depth, without, metered, percent, Math.min(...percents), Math.max(...percents));
  }
}
const scraping = stopwatch(own);
for (let i = 0; i < SCRAPES; i++) await (await fetch(`http://${own.cluster.httpAddressOf(0)}/metrics`)).text();
console.log(`one scrape: ${Math.round(scraping() / SCRAPES)} µs`);
