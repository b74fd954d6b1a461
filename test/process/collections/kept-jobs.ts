/** The calls of BullMQ that remove thousands of jobs in one script. Each one fills its queue, and throws if it fails. */
import { deepStrictEqual } from "node:assert";
import { once } from "node:events";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";

const HOST = "127.0.0.1";
const COPIES_AT_ONCE = 500;
const KEPT_COUNT = 100;

export class KeptJobs {
  readonly #connection: { host: string; port: number };
  readonly #redis: Redis;
  readonly #queue: Queue;
  readonly #jobCount: number;

  constructor(port: number, name: string, jobCount: number) {
    this.#connection = { host: HOST, port };
    this.#redis = new Redis(port, HOST);
    this.#queue = new Queue(name, { connection: this.#connection });
    this.#jobCount = jobCount;
  }

  /** A job with `removeOnComplete` runs once, and removes all older completed jobs but the newest. */
  async removeOnComplete(): Promise<void> {
    await this.#fill("completed");
    await this.#queue.add("last", {}, { removeOnComplete: KEPT_COUNT });
    deepStrictEqual(await this.#work(), ["last"]);
    await this.#expectLeft(KEPT_COUNT);
  }

  async clean(): Promise<void> {
    await this.#fill("completed");
    deepStrictEqual((await this.#queue.clean(0, this.#jobCount)).length, this.#jobCount);
    await this.#expectLeft(0);
  }

  async drain(): Promise<void> {
    await this.#fill("wait");
    await this.#queue.drain();
    await this.#expectLeft(0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue.close();
    this.#redis.disconnect();
  }

  /**
   * BullMQ makes the first job, and the others are copies, which is much faster. They are flushed to tables, as
   * old jobs are, so that a script does not find them in a memtable.
   */
  async #fill(state: "completed" | "wait"): Promise<void> {
    const redis = this.#redis;
    const keyOf = (name: string | number): string => this.#queue.toKey(String(name));
    const { id } = await this.#queue.add("mail", { to: "ada@example.com" });
    if (state === "completed") await this.#work();
    const fields = await redis.hgetall(keyOf(id!));
    for (let left = this.#jobCount - 1; left > 0; left -= COPIES_AT_ONCE) {
      const count = Math.min(left, COPIES_AT_ONCE);
      const last = await redis.incrby(keyOf("id"), count);
      const ids = Array.from({ length: count }, (_, i) => last - i);
      await Promise.all(ids.map((copy) => redis.hset(keyOf(copy), fields)));
      if (state === "wait") await redis.lpush(keyOf(state), ...ids);
      else await redis.zadd(keyOf(state), ...ids.flatMap((copy) => [fields["finishedOn"]!, copy]));
    }
    await redis.call("FLUSH");
  }

  /** Runs a worker until it has completed a job. Returns the names of the jobs that it has begun. */
  async #work(): Promise<string[]> {
    const begun: string[] = [];
    const worker = new Worker(this.#queue.name, async ({ name }) => begun.push(name), { connection: this.#connection });
    try {
      await once(worker, "completed");
      return begun;
    } finally {
      await worker.close(true);
    }
  }

  async #expectLeft(completed: number): Promise<void> {
    const counts = await this.#queue.getJobCounts("completed", "failed", "active", "waiting");
    deepStrictEqual(counts, { completed, failed: 0, active: 0, waiting: 0 });
    deepStrictEqual((await this.#redis.keys(this.#queue.toKey("[0-9]*"))).length, completed);
  }
}
