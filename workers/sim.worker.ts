/** A thread that runs the requested simulations one after another, and returns a report of each. */
import { parentPort } from "node:worker_threads";
import { type RunOrder, runOrder } from "../src/sim/run.ts";

parentPort?.on("message", async (order: RunOrder) => parentPort?.postMessage(await runOrder(order)));
