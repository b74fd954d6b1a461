/** The traffic of a Node application, through ioredis. Each load throws if the server loses or repeats a command. */
import { Redis } from "ioredis";
import { processorMicros } from "./processes.ts";
import type { Server } from "./servers.ts";
import type { Turn } from "./turns.ts";

export const REQUESTS_AT_ONCE = 50;
const USERS = 1_000;
const WRITE_EVERY = 5;
/** The window is longer than any run, so that the counters can be checked. */
const WINDOW_MS = 3_600_000;
const LIMITER = `local count = redis.call("INCR", KEYS[1])
redis.call("PEXPIRE", KEYS[1], ARGV[1])
return count`;
const SESSION = "s".repeat(100);

const WORKERS = 25;
const BURST_JOBS = 100;
const JOB_MS = 2;
const BURST_MS_MAX = 60_000;
const LAST_JOB = "stop";

/** The load uses the first port. */
type Target = Pick<Server, "ports" | "pids">;

/** A load begins new operations while this returns true. It gets the number of those that have begun. */
export type Continues = (begunCount: number) => boolean;

/** The time begins with the first operation. */
export function forSeconds(seconds: number): Continues {
  let endMs: number | undefined;
  return () => {
    endMs ??= performance.now() + 1000 * seconds;
    return performance.now() < endMs;
  };
}

/** The requests of a web server share its connections. Each passes a rate limiter and reads, and some also write. */
export async function runWeb(target: Target, continues: Continues, connectionCount = 1): Promise<Turn> {
  using connections = new DisposableStack();
  const clients = await Promise.all(Array.from({ length: connectionCount }, () => connect(target, connections)));
  const first = clients[0]!;
  const limiter = (await first.script("LOAD", LIMITER)) as string;
  const counters = Array.from({ length: USERS }, (_, user) => `limit:${user}`);
  const counts = (await first.mget(counters)).map(Number);
  let begunCount = 0;
  const serve = async (redis: Redis): Promise<void> => {
    while (continues(begunCount)) {
      const request = ++begunCount;
      const user = Math.floor(Math.random() * USERS);
      const expected = ++counts[user]!;
      const count = await redis.evalsha(limiter, 1, counters[user]!, WINDOW_MS);
      // Commands of different connections have no order, so their counters are only checked at the end.
      if (connectionCount === 1) checkCounter(counters[user]!, count, expected);
      await redis.get(`session:${user}`);
      await redis.hgetall(`user:${user}`);
      if (request % WRITE_EVERY !== 0) continue;
      const replies = await redis.multi().hset(`user:${user}`, "seen", request).set(`session:${user}`, SESSION).exec();
      for (const [error] of replies!) if (error !== null) throw error;
      await redis.publish("changes", `user:${user}`);
    }
  };
  const turn = await timed(target, async () => {
    await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, (_, i) => serve(clients[i % connectionCount]!)));
    return begunCount;
  });
  const stored = await first.mget(counters);
  for (const [user, counter] of counters.entries()) checkCounter(counter, Number(stored[user]), counts[user]!);
  return turn;
}

function checkCounter(key: string, count: unknown, expected: number): void {
  if (count !== expected) throw new Error(`${key} is ${count} instead of ${expected}`);
}

/** Workers wait in BRPOP, and a producer pushes a burst of jobs whenever the last one is done. */
export async function runWorkers(target: Target, continues: Continues): Promise<Turn> {
  using connections = new DisposableStack();
  const producer = await connect(target, connections);
  const workers = await Promise.all(Array.from({ length: WORKERS }, () => connect(target, connections)));
  const unfinished = new Set<string>();
  let burst = Promise.withResolvers<void>();
  const work = async (redis: Redis): Promise<void> => {
    for (;;) {
      const [, job] = (await redis.brpop("jobs", 0))!;
      if (job === LAST_JOB) return;
      await Bun.sleep(JOB_MS);
      if (!unfinished.delete(job)) throw new Error(`${job} was delivered twice`);
      if (unfinished.size === 0) burst.resolve();
    }
  };
  const produce = async (): Promise<number> => {
    let begunCount = 0;
    while (continues(begunCount)) {
      burst = Promise.withResolvers();
      for (let i = 0; i < BURST_JOBS; i++) unfinished.add(`job ${begunCount++}`);
      using _ = setTimeout(() => burst.reject(new Error(`${unfinished.size} jobs were not delivered`)), BURST_MS_MAX);
      await Promise.all([producer.lpush("jobs", ...unfinished), burst.promise]);
    }
    return begunCount;
  };
  const produceAndStop = async (): Promise<Turn> => {
    const turn = await timed(target, produce);
    await producer.lpush("jobs", ...workers.map(() => LAST_JOB));
    return turn;
  };
  const [turn] = await Promise.all([produceAndStop(), ...workers.map(work)]);
  return turn;
}

/** The client does not reconnect, because it would then repeat its unanswered commands. */
async function connect({ ports }: Target, connections: DisposableStack): Promise<Redis> {
  const redis = new Redis({ host: "127.0.0.1", port: ports[0]!, lazyConnect: true, retryStrategy: () => null });
  connections.defer(() => redis.disconnect());
  await redis.connect();
  return redis;
}

async function timed({ pids }: Target, run: () => Promise<number>): Promise<Turn> {
  const microsBefore = processorMicros(pids);
  const startMs = performance.now();
  const count = await run();
  return {
    rate: (1000 * count) / (performance.now() - startMs),
    micros: (processorMicros(pids) - microsBefore) / count,
  };
}
