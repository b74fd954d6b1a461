/**
 * The cost of idle shards: three nodes with many shards and no clients. Shows the processor time of each process as a share of
 * one core, for all its threads and for its main thread. Heartbeats and elections have their defaults.
 *
 *   bun bench/cluster/idle-shards.ts [--shards 64] [--workers 0,1] [--seconds 20] [--rest 10] [--profile DIRECTORY]
 *
 * `rest`: seconds after the start that are not counted: opening, elections, leaders that spread, the runtime's warming up.
 * `profile`: every node writes a profile of its main thread there (`--cpu-prof`), the start included.
 */
import { mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import { mainThreadMicros, processorMicros } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "64" },
    workers: { type: "string", default: "0,1" },
    seconds: { type: "string", default: "20" },
    rest: { type: "string", default: "10" },
    profile: { type: "string" },
  },
});
const seconds = Number(values.seconds);
const profile = values.profile;
if (profile !== undefined) {
  mkdirSync(profile, { recursive: true });
  process.env["BUN_OPTIONS"] = `--cpu-prof --cpu-prof-dir=${profile}`;
}

const print = printTable("workers", "node", "% of a core", "main thread");
for (const workers of values.workers.split(",").map(Number)) {
  using nodes = await startNodes({ nodes: 3, shards: Number(values.shards), workers, flags: ["--compactors", "0"] });
  await Bun.sleep(Number(values.rest) * 1000);
  const used = (): number[][] => nodes.pids.map((pid) => [processorMicros([pid]), mainThreadMicros(pid)]);
  const before = used();
  await Bun.sleep(seconds * 1000);
  for (const [node, after] of used().entries()) {
    print(workers, `n${node + 1}`, ...after.map((micros, i) => (100 * (micros - before[node]![i]!)) / 1e6 / seconds));
  }
  if (profile !== undefined) for (const node of nodes.cluster.nodes) await nodes.cluster.end(node, "SIGTERM");
}
