/**
 * What the sketches of hot keys add to the processor time of a GET, the cheapest operation, 16 deep: medians of alternating rounds.
 * Another checkout, for example one without sketches, is measured beside this one.
 *
 *   bun bench/ports/hot-keys.ts [OTHER_CHECKOUT]
 */
import { resolve } from "node:path";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const other = process.argv[2];
using stack = new DisposableStack();
const contestants = [];
for (const name of ["not watched", "watched", ...(other === undefined ? [] : ["other checkout"])]) {
  const program = name === "other checkout" ? resolve(other, "src/main.ts") : undefined;
  const node = stack.use(await startNodes({ workers: 0, program }));
  await redisBenchmark(node, { command: "set", requests: 100_000, depth: 16 });
  contestants.push({ name, node });
}
const samples = await takeTurns(contestants, 9, async ({ name, node }) => {
  if (name === "watched") await node.command(["BUCKET", "HOTKEYS", "0"]);
  return (await redisBenchmark(node, { command: "get", requests: 300_000, depth: 16 })).micros;
});
// Two rounds warm the nodes up.
const micros = samples.map((rounds) => median(rounds.slice(2)));
const printRow = printTable("bucket        ", "µs a GET", "ratio");
for (const [i, { name }] of contestants.entries()) printRow(name, micros[i], micros[i] / micros[0]);
