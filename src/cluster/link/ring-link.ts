/**
 * The link to shards on a worker thread. A worker hosts one or more shards, whose requests and replies share one pair
 * of rings. Main never waits for it: messages without room stay queued, and `congested` reports this.
 *
 * If a worker ends unexpectedly, its shards end with it, and the callback is called once. A worker that has stopped all
 * its shards on request ends without it. Main thread only.
 */
import type { Worker } from "node:worker_threads";
import { Pulse } from "../../bridge/pulse.ts";
import { createRingPair, MainRingPort } from "../../bridge/ring-port.ts";
import { decodeReply, decodeShard, encodeRequest, encodeShard, isLentReply } from "../../bridge/shard-codec.ts";
import type { ShardLink, ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { IS_SPARE, type WorkerData, type WorkerShard } from "../../bridge/worker-data.ts";
import { NOT_KEPT, ringFill } from "../../bridge/ring-buffer.ts";
import type { NodeEvent, RingFigures } from "../../core/reports/node-figures.ts";
import { assert } from "../../core/assert.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ShardId } from "../../core/ids.ts";
import type { ThreadActivity } from "../../core/progress.ts";

/** A worker blocks while more bytes of replies wait for room in its ring. */
const REPLY_QUEUE_BYTES_MAX = 4 * 1024 * 1024;

export interface ShardWorkerOptions extends Omit<WorkerData<unknown>, "rings" | "pulse" | "queueBytesMax" | "shards"> {
  /** The worker's entry file. */
  readonly entry: string | URL;
  /** Threads that already run this file, and wait for shards. The thread of a scratch node returns here. */
  readonly spares?: Worker[];
  /** The name of a new thread. A spare one keeps its own. */
  readonly threadName?: string;
  readonly ringBytes: number;
  /** Bytes of requests for each shard that may wait for room in the ring. */
  readonly queueBytesMax: number;
  /** Asks the operating system about a thread. */
  readonly activityOf?: (thread: number) => ThreadActivity | null;
  /** Gets the lines of level info and above that the worker logs. */
  readonly onEvent?: (event: Omit<NodeEvent, "id">) => void;
}

export class ShardWorker {
  readonly pulse: Pulse;
  readonly #options: ShardWorkerOptions;
  readonly #rings: ReturnType<typeof createRingPair>;
  readonly #port: MainRingPort;
  readonly #listeners = new Map<ShardId, (reply: ShardReply) => void>();
  readonly #shards: WorkerShard<unknown>[] = [];
  readonly #onDeath: (reason: string) => void;
  readonly #onReplies: () => void;
  readonly #reader = new ByteReader("PROTOCOL", "a shard worker");
  #worker: Worker | null = null;
  #hasEnded = false;

  /** `onReplies` is called after each batch of replies. */
  constructor(options: ShardWorkerOptions, onDeath: (reason: string) => void, onReplies: () => void) {
    this.#options = options;
    this.#rings = createRingPair(options.ringBytes);
    this.#port = new MainRingPort(this.#rings, options.queueBytesMax);
    this.pulse = new Pulse(this.#rings.requests, options.activityOf);
    this.#onDeath = onDeath;
    this.#onReplies = onReplies;
  }

  get shardCount(): number {
    return this.#shards.length;
  }

  /** Adds a shard. Its replies go to `onReply`, which may keep their bytes, except those of `values`. */
  add(shard: WorkerShard<unknown>, onReply: (reply: ShardReply) => void): RingLink {
    this.#shards.push(shard);
    this.#listeners.set(shard.shard, onReply);
    this.#port.queueBytesMax = this.#options.queueBytesMax * this.#shards.length;
    if (this.#worker !== null) {
      // The ring cannot carry shared memory, and a message does not wake the thread. So it gets both.
      this.#worker.postMessage(shard);
      this.#port.open();
      encodeShard(shard.shard, this.#port.writer);
      this.#port.close();
      this.#port.flush();
    }
    return new RingLink(shard.shard, this.#port);
  }

  /** Starts the thread, which opens its shards. From now on replies arrive as events. */
  start(): void {
    assert(this.#worker === null, "a worker is started once");
    const { entry, blockCacheBytes, logLevel, logFields, compactors, hold, dataKey } = this.#options;
    const { spares, isScratch, settlesHeap, plannedBytes, mappings } = this.#options;
    const workerData: WorkerData<unknown> = {
      isScratch,
      settlesHeap,
      rings: this.#rings,
      pulse: this.pulse.memory,
      queueBytesMax: REPLY_QUEUE_BYTES_MAX,
      blockCacheBytes,
      plannedBytes,
      logLevel,
      logFields,
      shards: this.#shards,
      compactors,
      hold,
      dataKey,
      mappings,
    };
    const worker =
      spares?.shift() ??
      new (process.getBuiltinModule("node:worker_threads").Worker)(entry, { name: this.#options.threadName });
    worker.postMessage(
      workerData,
      compactors.map((end) => end.port),
    );
    const onError = (error: unknown): void => this.#ended(`a shard worker died: ${describe(error)}`);
    const onExit = (code: number): void => this.#ended(code === 0 ? null : `a shard worker ended with code ${code}`);
    const onMessage = (event: Omit<NodeEvent, "id"> | typeof IS_SPARE): void => {
      if (event !== IS_SPARE) return this.#options.onEvent?.(event);
      spares?.push(worker.off("message", onMessage).off("error", onError).off("exit", onExit));
      this.#ended(null);
    };
    worker.on("message", onMessage).on("error", onError).on("exit", onExit);
    // The thread does not keep the process alive; open ports and calls do.
    worker.unref();
    this.#worker = worker;
    this.#port.listen(() => {
      if (this.drain() > 0) this.#onReplies();
      this.#port.flush();
    });
  }

  /** Empty until it has started. */
  get threadName(): string {
    return this.#worker?.threadName ?? "";
  }

  get ringFigures(): RingFigures {
    const { capacityBytes, usedBytes: requestBytes } = ringFill(this.#rings.requests);
    return { capacityBytes, requestBytes, replyBytes: ringFill(this.#rings.replies).usedBytes };
  }

  /** Passes on the replies that have arrived; returns their number. */
  drain(): number {
    return this.#port.drain((bytes, start, end) => {
      const reader = this.#reader.over(bytes, start, end);
      const shard = decodeShard(reader);
      const listener = this.#listeners.get(shard);
      assert(listener !== undefined, "a worker speaks of its own shards only");
      const reply = decodeReply(reader);
      listener(reply);
      return reply.type === "values" || reply.type === "persisted" ? NOT_KEPT : undefined;
    }, isLentReply);
  }

  #ended(reason: string | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.drain();
    this.#port.stopListening();
    if (reason !== null) this.#onDeath(reason);
  }
}

/** Queries gain nothing from sharing a turn. The worker begins after so many, while main takes the next ones. */
const HELD_QUERIES_MAX = 8;

/** One shard of a worker. */
export class RingLink implements ShardLink {
  readonly #shard: ShardId;
  readonly #port: MainRingPort;
  #heldQueries = 0;

  constructor(shard: ShardId, port: MainRingPort) {
    this.#shard = shard;
    this.#port = port;
  }

  get congested(): boolean {
    return this.#port.congested;
  }

  send(request: ShardRequest): void {
    this.#port.open();
    encodeRequest(this.#shard, request, this.#port.writer, this.#port.attach);
    this.#port.close();
    if (request.type === "read" && request.read.type === "index" && ++this.#heldQueries === HELD_QUERIES_MAX)
      this.flush();
  }

  flush(): void {
    this.#heldQueries = 0;
    this.#port.flush();
  }

  applyCommitted(): void {
    // The worker applies entries by itself.
  }
}

function describe(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
