/** A thread that keeps the graphs of vector indexes for the shards of one other thread. */
import { workerData } from "node:worker_threads";
import { diskUnder } from "../src/env/disk/held-disk.ts";
import { RealClock } from "../src/env/real-clock.ts";
import { startCollecting } from "../src/env/threads/thread-garbage.ts";
import type { GraphThreadData } from "../src/modules/query/shard/graph-protocol.ts";
import { runGraphs } from "../src/modules/query/shard/graph-thread.ts";

startCollecting();
const data = workerData as GraphThreadData;
const env = {
  disk: diskUnder(data.options.hold, data.options.dataKey),
  clock: new RealClock(),
};
runGraphs(env, data, () => Bun.gc(true));
