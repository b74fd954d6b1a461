/** A thread that flushes and compacts for the shards of a node, until it receives a message. */
import { parentPort, workerData } from "node:worker_threads";
import { lowerPriority } from "../src/env/thread-priority.ts";
import { diskUnder } from "../src/env/held-disk.ts";
import { THREAD_GARBAGE } from "../src/env/thread-garbage.ts";
import { closeCompactor, runCompactor } from "../src/shard/compactor-loop.ts";
import type { CompactorData } from "../src/shard/compactor-protocol.ts";

const data = workerData as CompactorData;
lowerPriority();
runCompactor(diskUnder(data.hold), data, THREAD_GARBAGE);
parentPort?.once("message", () => closeCompactor(data));
