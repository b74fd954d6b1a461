/**
 * Clients that work while nodes are replaced. Each kind of call keeps its own account of what was acknowledged. No call
 * may fail: the TypeScript client finds another node by itself; clients of the Redis protocol leave a node before it
 * ends, as behind a load balancer that drains it.
 */
import { expect } from "bun:test";
import {
  BucketExistsError,
  connect,
  type Database,
  NoBucketError,
  text,
  UnknownOutcomeError,
} from "../../../src/client.ts";
import { replyText } from "../../../src/cli/resp/reply.ts";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import type { TestCluster } from "../test-cluster.ts";

const KEYS_PER_KIND = 8;
const SHORT_MS = 150;
const LONG_MS = 3_600_000;
/** Nodes that know no traces must serve such a call too. */
const TRACED = { traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01` };

export class UpgradeLoad {
  readonly failures: string[] = [];
  readonly #cluster: TestCluster;
  readonly #database: Database;
  readonly #counts = new Map<string, number>();
  readonly #redis: readonly RedisLane[];
  readonly #lanes: Promise<void>[];
  #isOver = false;
  #callCount = 0;
  /** Undefined until the first write of the chain has been answered. */
  #toldVersion: bigint | undefined;

  static async start(cluster: TestCluster): Promise<UpgradeLoad> {
    const database = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
    for (const bucket of ["counts", "ends"]) await database.buckets.create(bucket);
    return new UpgradeLoad(cluster, database);
  }

  private constructor(cluster: TestCluster, database: Database) {
    this.#cluster = cluster;
    this.#database = database;
    this.#redis = cluster.nodes.map((node) => new RedisLane(cluster, node, (key) => this.#counted(key, 1)));
    this.#lanes = [
      this.#run("increment", (i) => this.#increment(i)),
      this.#run("transfer", (i) => this.#transfer(i)),
      this.#run("expiry", (i) => this.#expire(i)),
      this.#run("versions", (i) => this.#goOn(i)),
      this.#run("buckets", (i) => this.#newBucket(i)),
      ...this.#redis.map((lane, node) => this.#run(`redis n${node + 1}`, (i) => lane.step(i))),
    ];
  }

  get callCount(): number {
    return this.#callCount;
  }

  /** Lets `count` more calls end, so that each state of the cluster gets its share of the load. */
  async pass(count: number): Promise<void> {
    const until = this.#callCount + count;
    while (this.#callCount < until && this.failures.length === 0) await Bun.sleep(10);
  }

  /** Clients of the Redis protocol leave this node, and come back at `restored`. */
  async drain(node: number): Promise<void> {
    await this.#redis[node]?.drain();
  }

  restored(node: number): void {
    this.#redis[node]?.restored();
  }

  /** Ends the load and checks through every node that all that was acknowledged is there, once. Every node is of this build. */
  async finish(): Promise<void> {
    while (this.#toldVersion === undefined && this.failures.length === 0) await Bun.sleep(10);
    this.#isOver = true;
    await Promise.all(this.#lanes);
    for (const lane of this.#redis) lane.close();
    expect(this.failures).toEqual([]);
    for (const node of this.#cluster.nodes) await this.#check(node);
    await this.#database.close();
  }

  async #run(kind: string, call: (i: number) => Promise<void>): Promise<void> {
    for (let i = 0; !this.#isOver; i++) {
      try {
        await call(i);
        this.#callCount += 1;
      } catch (cause) {
        this.failures.push(`${kind} ${i}: ${cause}`);
        return;
      }
    }
  }

  async #increment(i: number): Promise<void> {
    await this.#database.bucket("counts").increment(`inc${i % KEYS_PER_KIND}`, 1, TRACED);
    this.#counted(`inc${i % KEYS_PER_KIND}`, 1);
  }

  /** Both counters or none. */
  async #transfer(i: number): Promise<void> {
    const pair = `{pair${i % KEYS_PER_KIND}}`;
    const batch = this.#database.bucket("counts").batch();
    const results = await batch.increment(`${pair}a`, 2).increment(`${pair}b`, -2).commit({ atomic: true });
    for (const result of results) if (result.kind === "failed") throw result.error;
    this.#counted(`${pair}a`, 2);
    this.#counted(`${pair}b`, -2);
  }

  /** A put is held to the version that the one before has told, if it has. */
  async #goOn(i: number): Promise<void> {
    const version = this.#toldVersion;
    this.#toldVersion = await this.#database
      .bucket<number>("ends")
      .put("chain", i, version === undefined ? {} : { ifVersion: version });
  }

  async #expire(i: number): Promise<void> {
    const bucket = this.#database.bucket("ends", { codec: text });
    await bucket.put(`stays${i % KEYS_PER_KIND}`, "here", { ttlMs: LONG_MS });
    await bucket.put(`goes${i % KEYS_PER_KIND}`, "gone", { ttlMs: SHORT_MS });
    const ttl = await bucket.ttl(`stays${i % KEYS_PER_KIND}`);
    if (ttl === undefined || ttl === null || ttl < LONG_MS / 2) throw new Error(`a key of an hour has ${ttl} ms left`);
  }

  async #newBucket(i: number): Promise<void> {
    const name = `made${i}`;
    await again(() => this.#database.buckets.create(name), BucketExistsError);
    await this.#database.bucket(name).put("first", i);
    const found = await this.#database.bucket(name).get("first");
    if (found !== i) throw new Error(`${name} has ${found} instead of ${i}`);
    if (i >= KEYS_PER_KIND) await again(() => this.#database.buckets.drop(`made${i - KEYS_PER_KIND}`), NoBucketError);
    await Bun.sleep(20);
  }

  #counted(key: string, by: number): void {
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + by);
  }

  async #check(node: number): Promise<void> {
    const client = await this.#cluster.client([node]);
    const found = new Map<string, string | null>();
    for (const key of this.#counts.keys()) {
      await client.command("USE", key.startsWith("{redis") ? "0" : "counts");
      found.set(key, replyText(await client.command("GET", key)));
    }
    expect(found).toEqual(new Map([...this.#counts].map(([key, count]) => [key, String(count)])));
    await client.command("USE", "ends");
    await Bun.sleep(SHORT_MS);
    expect(replyText(await client.command("GET", "stays0"))).toBe("here");
    expect((await client.command("GET", "goes0")).kind).toBe("null");
    client.close();
  }
}

/**
 * Changes of the catalog belong to no session: one whose connection is lost is rejected with UNKNOWN_OUTCOME, and the caller
 * repeats it. `done`: the reply to the repetition if the first attempt was carried out.
 */
async function again(change: () => Promise<unknown>, done: new (message: string) => Error): Promise<void> {
  try {
    await change();
  } catch (cause) {
    if (!(cause instanceof UnknownOutcomeError)) throw cause;
    await change().catch((second: unknown) => {
      if (!(second instanceof done)) throw second;
    });
  }
}

/** A client of the Redis protocol that speaks to one node, and to none while that is drained. */
class RedisLane {
  readonly #cluster: TestCluster;
  readonly #node: number;
  readonly #counted: (key: string) => void;
  #client: RespClient | null = null;
  #isDrained = false;

  constructor(cluster: TestCluster, node: number, counted: (key: string) => void) {
    this.#cluster = cluster;
    this.#node = node;
    this.#counted = counted;
  }

  async drain(): Promise<void> {
    this.#isDrained = true;
    while (this.#client !== null) await Bun.sleep(5);
  }

  restored(): void {
    this.#isDrained = false;
  }

  close(): void {
    this.#client?.close();
    this.#client = null;
  }

  async step(i: number): Promise<void> {
    if (this.#isDrained) {
      this.close();
      return Bun.sleep(10);
    }
    this.#client ??= await this.#cluster.client([this.#node]);
    const client = this.#client;
    const key = `{redis${this.#node}}${i % KEYS_PER_KIND}`;
    const requests = [["MULTI"], ["INCR", key], ["SET", `${key}:last`, "x", "EX", "1000"], ["EXEC"]];
    const replies = await Promise.all(requests.map((request) => client.command(...request)));
    const refused = replies.find(({ kind }) => kind === "error" || kind === "null");
    if (refused !== undefined) {
      this.close();
      throw new Error(`${key}: ${JSON.stringify(refused)}`);
    }
    this.#counted(key);
  }
}
