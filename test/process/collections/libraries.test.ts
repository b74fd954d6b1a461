/** Libraries that others have written for Redis's collections, unchanged, through two nodes of a cluster. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { MultiSemaphore, Semaphore } from "redis-semaphore";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { TestCluster } from "../test-cluster.ts";
import { until } from "../../until.ts";

const HOST = "127.0.0.1";
let cluster: TestCluster;
let ports: readonly number[];
const closers: (() => unknown)[] = [];

function closed<Resource extends { close(): unknown }>(resource: Resource): Resource {
  closers.unshift(() => resource.close());
  return resource;
}

function redisAt(node: number): Redis {
  const client = new Redis(ports[node], HOST);
  closers.unshift(() => client.quit());
  return client;
}

const through = (node: number) => ({ connection: { host: HOST, port: ports[node] } });

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 2, shards: 2, workers: 0, flags: ["--election-ms", "600"] });
  ports = cluster.clientPorts;
  for (const node of cluster.nodes)
    await until(async () => (await redisAt(node).hset("ready", node, 1).catch(String)) === 1);
});

afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

afterAll(() => cluster.stop());

test("BullMQ runs jobs by priority, with delays, retries, duplicates, progress and events", async () => {
  const queue = closed(new Queue("mail", through(0)));
  const events = closed(new QueueEvents("mail", through(1)));
  await events.waitUntilReady();
  const jobs = [
    await queue.add("low", { to: "é" }, { priority: 9 }),
    await queue.add("high", {}, { priority: 1, jobId: "once" }),
    await queue.add("flaky", {}, { priority: 10, attempts: 2, backoff: 10 }),
  ];
  await queue.add("high", {}, { priority: 1, jobId: "once" });
  const order = [];
  const work = async (job) => {
    order.push(job.name);
    if (job.name === "flaky" && job.attemptsMade === 0) throw new Error("not yet");
    await job.updateProgress(50);
    await job.log("sent");
    return job.data;
  };
  closed(new Worker("mail", work, through(1)));
  expect(await Promise.all(jobs.map((job) => job.waitUntilFinished(events)))).toEqual([{ to: "é" }, {}, {}]);
  await (await queue.add("late", {}, { delay: 50 })).waitUntilFinished(events);
  expect(order).toEqual(["high", "low", "flaky", "flaky", "late"]);
  expect(await queue.getJobCounts("completed", "failed", "waiting")).toEqual({ completed: 4, failed: 0, waiting: 0 });
  expect((await queue.getJobLogs("once")).logs).toEqual(["sent"]);
  expect(await queue.clean(0, 2)).toHaveLength(2);
  await queue.obliterate();
  expect(await redisAt(0).keys("bull:mail:[0-9o]*")).toEqual([]);
});

test("BullMQ runs flows and schedulers", async () => {
  const children = [1, 2, 3].map((data) => ({ name: "leaf", data, queueName: "sum" }));
  const work = async (job) =>
    job.name === "root" ? Object.values(await job.getChildrenValues()).reduce((a, b) => a + b) : job.data;
  const worker = closed(new Worker("sum", work, { ...through(0), concurrency: 3 }));
  const results = [];
  worker.on("completed", (job, result) => results.push(`${job.name} ${result}`));
  await closed(new FlowProducer(through(1))).add({ name: "root", queueName: "sum", children });
  await closed(new Queue("sum", through(1))).upsertJobScheduler("tick", { every: 30, limit: 2 }, { data: 7 });
  while (results.length < 6) await once(worker, "completed");
  expect(results.sort()).toEqual(["leaf 1", "leaf 2", "leaf 3", "root 6", "tick 7", "tick 7"]);
});

test("connect-redis shares sessions between nodes", async () => {
  const storeAt = async (node: number) =>
    new RedisStore({ client: closed(await createClient({ url: `redis://${HOST}:${ports[node]}` }).connect()) });
  const [first, second] = [await storeAt(0), await storeAt(1)];
  const session = { cookie: { expires: new Date(Date.now() + 600_000).toISOString() }, user: "ann" };
  for (const id of ["a", "b"]) await first.set(id, session);
  await second.touch("a", session);
  expect([await second.get("a"), (await second.ids()).sort()]).toEqual([session, ["a", "b"]]);
  await second.destroy("a");
  expect(await first.all()).toEqual([{ ...session, id: "b" }]);
  await first.clear();
  expect(await second.length()).toBe(0);
});

test("redis-semaphore admits as many holders as it has permits", async () => {
  const clients = [redisAt(0), redisAt(1)];
  const options = { acquireAttemptsLimit: 1, retryInterval: 1, lockTimeout: 120_000 };
  const semaphores = Array.from({ length: 8 }, (_, i) => new Semaphore(clients[i % 2], "gate", 3, options));
  const outcomes = await Promise.all(semaphores.map((one) => one.tryAcquire()));
  const holders = semaphores.filter((_, i) => outcomes[i]);
  expect(holders).toHaveLength(3);
  const double = new MultiSemaphore(clients[0], "gate", 3, 2, options);
  for (const [i, holder] of holders.slice(0, 2).entries()) {
    await holder.release();
    expect(await double.tryAcquire()).toBe(i === 1);
  }
  await Promise.all([double.release(), holders[2].release()]);
});

test("the adapter of Socket.IO broadcasts to the rooms of another server", async () => {
  const servers = [];
  for (const node of cluster.nodes) {
    const [publisher, subscriber] = [redisAt(node), redisAt(node)];
    const http = createServer().listen(0, HOST);
    await once(http, "listening");
    servers.push({ http, sockets: closed(new Server(http, { adapter: createAdapter(publisher, subscriber) })) });
    await subscriber.ping();
  }
  const client = closed(io(`http://${HOST}:${servers[1].http.address().port}`, { transports: ["websocket"] }));
  const [joined] = await once(servers[1].sockets, "connection");
  await joined.join("room");
  servers[0].sockets.to("elsewhere").emit("news", 1);
  servers[0].sockets.to("room").emit("news", 2);
  expect(await new Promise((resolve) => client.once("news", resolve))).toBe(2);
  expect((await servers[0].sockets.in("room").fetchSockets()).map(({ id }) => id)).toEqual([joined.id]);
});
