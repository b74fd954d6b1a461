/**
 * The two ways from shards to their graphs. Normally each thread with shards starts one thread for graphs, at its first
 * vector index, and talks to it through a pair of rings. In the simulator, the graphs work between the shard's steps.
 */
import { collectIfDue, noteWork } from "../../../core/bytes/allocation.ts";
import { NOT_KEPT, RingProducer } from "../../../bridge/ring-buffer.ts";
import { createRingPair, MainRingPort, WorkerRingPort } from "../../../bridge/ring-port.ts";
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { messageOf } from "../../../core/errors.ts";
import type { GraphOptions, ShardEnvironment } from "../../../shard/shard-options.ts";
import { GraphHost } from "./graph-host.ts";
import {
  GRAPH_ORDER,
  GRAPH_REPLY,
  type GraphLink,
  type GraphOrder,
  type GraphReply,
  type GraphThreadData,
} from "./graph-protocol.ts";
import type { SideThread } from "../../../shard/shard-module.ts";

const RING_BYTES = 1024 * 1024;
/** Each report wakes the shards' thread, so figures are not sent for every change. */
const REPORT_MS = 100;
/** Stands for all graphs. Closing it ends the thread. */
const ALL_GRAPHS = 0;

type Listener = (reply: GraphReply) => void;
/** The ring on which a worker sleeps, or on the main thread the callback for news from the graphs. */
export type Wake = SharedArrayBuffer | (() => void);

export class InlineGraphs implements GraphLink {
  readonly queuedBytes = 0;
  readonly #listeners: Listener[] = [];
  readonly #host: GraphHost;

  constructor({ disk }: Pick<ShardEnvironment, "disk">, options?: GraphOptions) {
    const unlimited = { bytesMax: Number.POSITIVE_INFINITY, reserved: new SharedArrayBuffer(8), areSaved: true };
    this.#host = new GraphHost(disk, options ?? unlimited, (reply) => this.#listeners[reply.graph]!(reply));
  }

  add(onReply: Listener): number {
    return this.#listeners.push(onReply) - 1;
  }

  send(order: GraphOrder): void {
    this.#host.take(order);
  }

  flush(): void {
    this.#host.reportAll();
  }

  step(): boolean {
    return this.#host.step();
  }
}

/** Undefined if the graphs get no thread. */
export function graphThread(options: GraphOptions | undefined, wake: Wake): GraphThread | undefined {
  return options === undefined || options.code === null ? undefined : new GraphThread(options, wake);
}

/** The shards' side. It never blocks. */
class GraphThread implements GraphLink, SideThread {
  readonly #options: GraphOptions;
  readonly #wake: Wake;
  readonly #listeners = new Map<number, Listener>();
  readonly #reader = new ByteReader("PROTOCOL", "the thread of the graphs");
  #port: MainRingPort | null = null;
  #lastGraph = ALL_GRAPHS;

  constructor(options: GraphOptions, wake: Wake) {
    this.#options = options;
    this.#wake = wake;
  }

  get queuedBytes(): number {
    return this.#port?.queuedBytes ?? 0;
  }

  /** Whether `drain` has something to do. */
  get hasWork(): boolean {
    return this.#port?.hasWork === true;
  }

  add(onReply: Listener): number {
    this.#port ??= this.#start();
    this.#listeners.set(++this.#lastGraph, onReply);
    return this.#lastGraph;
  }

  send(order: GraphOrder): void {
    const port = this.#port;
    if (port === null) return;
    port.open();
    GRAPH_ORDER.write(order, port.writer);
    port.close();
  }

  flush(): void {
    this.#port?.flush();
  }

  step(): boolean {
    return false;
  }

  /** Passes on the replies that have arrived, and sends queued orders. */
  drain(): void {
    this.#port?.drain((bytes, start, end) => {
      const reply = GRAPH_REPLY.read(this.#reader.over(bytes, start, end));
      if (reply.type === "closed" && reply.graph === ALL_GRAPHS) this.#ended(reply.error);
      this.#listeners.get(reply.graph)?.(reply);
      if (reply.type === "closed") this.#listeners.delete(reply.graph);
      return NOT_KEPT;
    });
    this.flush();
  }

  /** Call this after the shards have stopped. */
  stop(): void {
    this.send({ type: "close", graph: ALL_GRAPHS, file: "keep" });
    this.flush();
    this.#ended(null);
  }

  #start(): MainRingPort {
    const wake = this.#wake;
    const rings = createRingPair(RING_BYTES);
    const port = new MainRingPort(rings, Number.POSITIVE_INFINITY);
    const workerData: GraphThreadData = {
      options: this.#options,
      rings,
      sleepsOn: typeof wake === "function" ? null : wake,
    };
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    const worker = new Worker(new URL(this.#options.code!), { workerData });
    worker.unref();
    if (typeof wake !== "function") return port;
    worker.on("error", (cause: unknown) => {
      if (this.#port === port) this.#ended(messageOf(cause));
      wake();
    });
    port.listen(() => {
      this.drain();
      wake();
    });
    return port;
  }

  #ended(error: string | null): void {
    this.#port?.stopListening();
    this.#port = null;
    for (const [graph, onReply] of this.#listeners) onReply({ type: "closed", graph, error });
    this.#listeners.clear();
  }
}

/**
 * The loop of the graphs' thread. Orders come before the linking of new vectors. `collect` frees the memory of closed
 * graphs. A failure, such as memory that the system refuses, ends only the graphs. Searches then read the
 * stored vectors.
 */
export function runGraphs(
  { disk, clock }: Pick<ShardEnvironment, "disk" | "clock">,
  { options, rings, sleepsOn }: GraphThreadData,
  collect: () => void,
): void {
  const port = new WorkerRingPort(rings, Number.POSITIVE_INFINITY);
  const sleeper = sleepsOn === null ? null : new RingProducer(sleepsOn, 0);
  const reader = new ByteReader("PROTOCOL", "a shard");
  const flush = (): void => {
    port.flush();
    sleeper?.wake();
  };
  let [isStopped, hasClosed] = [false, false];
  const reply = (message: GraphReply): void => {
    port.open();
    GRAPH_REPLY.write(message, port.writer);
    port.close();
    hasClosed ||= message.type === "closed";
    flush();
  };
  const host = new GraphHost(disk, options, reply);
  const take = (bytes: Uint8Array, start: number, end: number): typeof NOT_KEPT => {
    const order = GRAPH_ORDER.read(reader.over(bytes, start, end));
    noteWork(end - start);
    if (order.graph === ALL_GRAPHS) isStopped = true;
    else host.take(order);
    return NOT_KEPT;
  };
  try {
    for (let reportMs = 0; !isStopped; ) {
      if (port.hasWork) {
        port.drain(take);
        // The shards' thread may wait for room in the ring.
        flush();
      }
      if (hasClosed) collect();
      hasClosed = false;
      collectIfDue();
      const hasWorked = !isStopped && host.step();
      if (host.hasFigures && clock.monotonicMs() >= reportMs) {
        host.reportAll();
        reportMs = clock.monotonicMs() + REPORT_MS;
      }
      if (!hasWorked && !isStopped) port.wait(host.hasFigures ? REPORT_MS : Number.POSITIVE_INFINITY);
    }
  } catch (cause) {
    reply({ type: "closed", graph: ALL_GRAPHS, error: messageOf(cause) });
  }
  host.release();
}
