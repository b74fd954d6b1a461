/** Two nodes on the thread of the test, so that it sees all that they allocate and charge. */
import { spyOn } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Argument } from "../../src/cli/resp/request.ts";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { MemoryPool } from "../../src/core/memory-pool.ts";
import { realEnvironment } from "../../src/env/real-environment.ts";
import { settingsFrom } from "../../src/node/config.ts";
import { type RunningNode, startNode } from "../../src/node/start-node.ts";
import { freePorts } from "../process/free-ports.ts";
import { until } from "../until.ts";
import { CountingClient, type Outcome, type Send } from "./counting-clients.ts";

/** A request also counts as waiting after so many polls, because writes wait outside the queue of the pool. */
const POLLS_MAX = 300;
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };
/** No time limit ends an example on a slow machine. */
const SETTINGS = {
  // These checks run in the background, and their allocations would count for whichever example is measured.
  ...{ scrubBytesPerSecond: 0, compareBytesPerSecond: 0 },
  ...{ shards: 2, workers: 0, durability: "os", client: "127.0.0.1:0" },
  ...{ http: "127.0.0.1:0", requestTimeoutMs: 170_000, scriptTimeMs: 170_000, heartbeatMs: 150, electionMs: 1000 },
};

export interface Measured extends Outcome {
  /** Both are sums over the nodes. */
  readonly allocatedBytes: number;
  readonly chargedBytes: number;
  /** What was allocated before the request waited for a full pool. Null if it did not wait. */
  readonly earlyBytes: number | null;
}

export class MeasuredNodes {
  readonly nodes: RunningNode[] = [];
  readonly #pools: MemoryPool[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), "edb-memory-"));
  readonly #shardOf = new Map<string, number>();
  readonly #settings: object;

  constructor(settings: object = {}) {
    this.#settings = { ...SETTINGS, ...settings };
  }

  /** The reads that wait for room on either node. */
  get waitingCount(): number {
    return this.#pools.reduce((sum, { waitingCount }) => sum + waitingCount, 0);
  }

  async start(): Promise<void> {
    const peers = (await freePorts(2)).map((port, node) => `n${node + 1}=127.0.0.1:${port}`).join(",");
    for (const id of ["n1", "n2"]) {
      using resize = spyOn(MemoryPool.prototype, "resize");
      const settings = settingsFrom({ ...this.#settings, id, peers, data: join(this.#directory, id) }, "the test", 2);
      this.nodes.push(await startNode(settings, realEnvironment(SILENT)));
      this.#pools.push(resize.mock.contexts[0] as MemoryPool);
    }
  }

  /** The first shard stands for a spread bucket. */
  async shardOf(bucket: string): Promise<number> {
    if (!this.#shardOf.has(bucket)) {
      const info = await this.run(["BUCKET", "INFO", bucket]);
      this.#shardOf.set(bucket, Number(/\bshard\r\n:(\d+)/.exec(info)?.[1] ?? 0));
    }
    return this.#shardOf.get(bucket);
  }

  /** The node that leads the shard of a bucket at present, because the nodes balance their leaders. */
  async leaderOf(bucket: string): Promise<number> {
    const shard = await this.shardOf(bucket);
    const leader = await until(() => this.nodes.find((node) => node.status().shards[shard].role === "leader"));
    return this.nodes.indexOf(leader);
  }

  /** Runs commands one after the other, and returns the start of the last reply. Throws if one fails. */
  async run(...commands: readonly (readonly Argument[])[]): Promise<string> {
    using client = await CountingClient.open(this.nodes[0].clientAddress);
    let last = "";
    for (const words of commands) {
      const { error, start } = await client.commands(words)();
      if (error !== null) throw new Error(`${words[0]} failed: ${error}`);
      last = start;
    }
    return last;
  }

  /** Waits until both nodes have applied all writes, so that these do not count for the next example. */
  async settle(): Promise<void> {
    const applied = (): number[][] => this.nodes.map((node) => node.status().shards.map((one) => one.appliedIndex));
    const [first, second] = applied();
    await until(() => applied().every((own) => own.every((index, i) => index >= Math.max(first[i], second[i]))), 1);
  }

  /** With `beginsFull`, the pool has no room until the request waits. */
  async measure(node: number, send: Send, beginsFull: boolean): Promise<Measured> {
    const pool = this.#pools[node];
    const filler = pool.open("connection");
    const fillBytes = beginsFull ? 2 * pool.capacityBytes : 0;
    filler.settle(fillBytes, 0);
    // The filler stands for small transfers too, which no request passes.
    pool.bySize.count(0, fillBytes);
    // The pool's sum of charges leaves out what a transaction keeps, so the most that it has granted counts too.
    let heldBytes = 0;
    using _ = spyOn(pool, "changed").mockImplementation((...change) => {
      MemoryPool.prototype.changed.apply(pool, change);
      heldBytes = Math.max(heldBytes, pool.heldBytes - filler.heldBytes);
    });
    const before = { allocatedBytes: allocatedBytes(), chargedBytes: this.#chargedBytes };
    let isAnswered = false;
    const answer = send().finally(() => (isAnswered = true));
    let polls = 0;
    if (beginsFull) await until(() => isAnswered || pool.waitingCount > 0 || ++polls > POLLS_MAX, 1);
    const earlyBytes = beginsFull && !isAnswered ? allocatedBytes() - before.allocatedBytes : null;
    pool.bySize.count(0, -fillBytes);
    filler.close();
    return {
      ...(await answer),
      allocatedBytes: allocatedBytes() - before.allocatedBytes,
      chargedBytes: Math.max(heldBytes, this.#chargedBytes - before.chargedBytes),
      earlyBytes,
    };
  }

  get #chargedBytes(): number {
    return this.#pools.reduce((sum, { chargedBytes }) => sum + chargedBytes, 0);
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
