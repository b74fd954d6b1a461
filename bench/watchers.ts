/**
 * What 1,000 watchers on 1,000 prefixes add to a node's processor time for a SET: medians of alternating rounds of
 * redis-benchmark. Each round lasts until the watchers have got all their events.
 *
 *   bun bench/watchers.ts [--depth 16] [--requests 80000] [--rounds 7]
 */
import { parseArgs } from "node:util";
import { bytes, connect } from "../src/client.ts";
import { processorMicros } from "./support/processes.ts";
import { redisBenchmark } from "./support/redis-benchmark.ts";
import { startNodes } from "./support/servers.ts";
import { printTable } from "./support/table.ts";
import { median, takeTurns } from "./support/turns.ts";

const WATCHER_COUNT = 1000;
const { values } = parseArgs({
  options: {
    depth: { type: "string", default: "16" },
    requests: { type: "string", default: "80000" },
    rounds: { type: "string", default: "7" },
  },
});
const [depth, requests] = [Number(values.depth), Number(values.requests)];
/** Of the watched keys, all begin with "w". */
const CASES = [
  { name: "without `changes`", database: 1, letter: "n" },
  { name: "no watchers", database: 2, letter: "n" },
  { name: "none matches", database: 3, letter: "n" },
  { name: "one matches", database: 3, letter: "w" },
];

using node = await startNodes();
await using db = await connect({ nodes: [`127.0.0.1:${node.ports[0]}`] });
for (const name of ["2", "3"]) await db.buckets.alter(name, { changes: true });
let missingCount = 0;
for (let i = 0; i < WATCHER_COUNT; i++) {
  const watch = db.bucket("3", { codec: bytes }).watch({ prefix: `w${String(i).padStart(12, "0")}/` });
  await watch.ready;
  void (async () => {
    for await (const _ of watch) missingCount -= 1;
  })();
}

async function measure({ database, letter }: (typeof CASES)[number]): Promise<number> {
  const command = `--dbnum ${database} set ${letter}__rand_int__/key ${"x".repeat(100)}`;
  // Otherwise one case would pay for flushing the writes of another.
  await node.command(["FLUSH"]);
  const before = processorMicros(node.pids);
  missingCount = letter === "w" ? requests : 0;
  await redisBenchmark(node, { command, requests, depth, keys: WATCHER_COUNT });
  while (missingCount > 0) await Bun.sleep(5);
  return (processorMicros(node.pids) - before) / requests;
}

await takeTurns(CASES, 1, measure);
const samples = await takeTurns(CASES, Number(values.rounds), measure);
const printRow = printTable("bucket", "µs", "least", "most", "over no watchers");
for (const [i, micros] of samples.entries()) {
  printRow(
    CASES[i]!.name,
    median(micros),
    Math.min(...micros),
    Math.max(...micros),
    median(micros) - median(samples[1]!),
  );
}
