/**
 * Watches nodes from a thread of its own, so that the clients of a load do not delay it. It samples their anonymous
 * memory, for which Linux keeps no peak, and times a GET of one byte.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { memoryBytes } from "../support/processes.ts";

const SAMPLE_MS = 4;
const GET_PAUSE_MS = 10;
export const SMALL_KEY = "small";
export const SMALL_VALUE = "1";

interface Watched {
  readonly pids: readonly number[];
  readonly port: number;
}

export interface Observation {
  /** By node. */
  readonly peakBytes: readonly number[];
  readonly getMs: readonly number[];
  readonly wrongReplies: readonly string[];
}

export class Observer {
  readonly #worker: Worker;

  constructor(watched: Watched) {
    this.#worker = new Worker(import.meta.path, { workerData: watched });
  }

  /** What was seen since the last call. It waits for the GET that is under way. */
  async take(): Promise<Observation> {
    this.#worker.postMessage(null);
    return (await once(this.#worker, "message"))[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

async function observe({ pids, port }: Watched): Promise<void> {
  const empty = () => ({ peakBytes: pids.map(() => 0), getMs: [] as number[], wrongReplies: [] as string[] });
  let seen = empty();
  let isAsked = false;
  const sample = (): void => {
    seen.peakBytes = pids.map((pid, node) => Math.max(seen.peakBytes[node]!, memoryBytes(pid, "RssAnon")));
  };
  setInterval(sample, SAMPLE_MS);
  parentPort!.on("message", () => (isAsked = true));
  const socket = connect(port, "127.0.0.1").setNoDelay();
  socket.write(`GET ${SMALL_KEY}\r\n`);
  let sentMs = performance.now();
  for await (const reply of socket) {
    seen.getMs.push(performance.now() - sentMs);
    if (String(reply) !== `$1\r\n${SMALL_VALUE}\r\n`) seen.wrongReplies.push(String(reply).trim());
    if (isAsked) {
      sample();
      parentPort!.postMessage(seen);
      seen = empty();
      isAsked = false;
    }
    await Bun.sleep(GET_PAUSE_MS);
    sentMs = performance.now();
    socket.write(`GET ${SMALL_KEY}\r\n`);
  }
  throw new Error("the node closed the connection of the small GETs");
}

if (!isMainThread) await observe(workerData);
