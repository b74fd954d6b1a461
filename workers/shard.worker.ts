/** A thread that hosts shards: builds their environment and runs them until they have stopped. */
import { parentPort, workerData } from "node:worker_threads";
import type { WorkerData } from "../src/bridge/worker-data.ts";
import { pinoLog } from "../src/env/pino-log.ts";
import { RealClock } from "../src/env/real-clock.ts";
import { diskUnder } from "../src/env/disk/held-disk.ts";
import { THREAD_GARBAGE } from "../src/env/threads/thread-garbage.ts";
import { moduleLogs } from "../src/env/module-log.ts";
import { Compactors } from "../src/shard/maintenance/compactors.ts";
import type { ShardOptions } from "../src/shard/shard-options.ts";
import { BlockCache } from "../src/storage/table/block-cache.ts";
import { runWorker } from "../src/shard/worker-loop.ts";

const data = workerData as WorkerData<ShardOptions>;
const output = pinoLog(data.logLevel, { ...data.logFields });
const log = moduleLogs(output, (event) => parentPort?.postMessage(event))("storage");
const compactors = new Compactors(data.compactors);
const blockCache = new BlockCache(data.blockCacheBytes);
runWorker(
  {
    disk: diskUnder(data.hold, data.dataKey),
    clock: new RealClock(),
    log,
    compactors,
    blockCache,
    garbage: THREAD_GARBAGE,
  },
  data,
);
