/**
 * The console on three nodes with a million keys: time and bytes of the first view with an empty cache, and the page's memory over
 * the updates of an hour, taken without their pauses. Needs Chromium.
 *
 *   bun bench/ports/console.ts [--keys 1000000] [--updates 3600]
 */
import { parseArgs } from "node:util";
import { firstView, launchBrowser, memoryOf, newPage, takeUpdates } from "../../test/console/browser.ts";
import { untilIdle } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

const BATCH_KEYS = 1000;
const STEPS = 6;
const { values } = parseArgs({
  options: { keys: { type: "string", default: "1000000" }, updates: { type: "string", default: "3600" } },
});

using nodes = await startNodes({ nodes: 3, shards: 3, workers: 0, flags: ["--election-ms", "1500"] });
const client = await nodes.cluster.client([0]);
for (let batch = 0; batch < Number(values.keys) / BATCH_KEYS; batch++) {
  const pairs = Array.from({ length: BATCH_KEYS }, (_, i) => [`key:{${batch}}:${i}`, "v".repeat(20)]);
  await client.command("MSET", ...pairs.flat());
}
console.log(`${await nodes.command(["DBSIZE"])} keys\n`);
await untilIdle(nodes.pids);

await using browser = await launchBrowser();
const originOf = async (node: number): Promise<string> => `http://${(await nodes.cluster.status(node)).addresses.http}`;
const printView = printTable("node", "first view, ms", "transferred, KB", "key browser, ms");
for (const node of nodes.cluster.nodes) {
  await using page = await newPage(browser);
  const { ms, bytes } = await firstView(page, await originOf(node));
  const begunMs = performance.now();
  await page.getByRole("link", { name: "Keys", exact: true }).click();
  for (const name of [/^key:/, /^\{0\}:/]) await page.getByRole("button", { name }).click();
  await page.getByTitle("key:{0}:0").waitFor();
  printView(`n${node + 1}`, ms, bytes / 1000, performance.now() - begunMs);
}

console.log();
const page = await newPage(browser);
await firstView(page, await originOf(0));
const printMemory = printTable("updates", "heap, KB", "DOM nodes", "listeners");
const updates = Math.ceil(Number(values.updates) / STEPS);
for (let step = 1; step <= STEPS; step++) {
  using _load = setInterval(() => void client.command("INCR", "counter"), 50);
  await takeUpdates(page, updates);
  const memory = await memoryOf(page);
  printMemory(step * updates, memory.heapBytes / 1000, memory.nodes, memory.listeners);
}
await client.command("PING");
client.close();
