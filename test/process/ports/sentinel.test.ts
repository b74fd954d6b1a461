/** All Sentinels name one master. Redis clients that ask them find a node that lives, whichever dies. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { until } from "../../server/http/served.ts";
import { TestCluster } from "../test-cluster.ts";

const TEST_MS_MAX = 90_000;
const WRITES = 40;

let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0 });
}, TEST_MS_MAX);

afterAll(() => cluster.stop(), TEST_MS_MAX);

/** The node that the client has chosen dies; the others answer. */
async function writesOn(set, get, chosenPort) {
  for (let i = 0; i < WRITES; i++) await untilOk(() => set(`k${i}`, `${i}`));
  const node = cluster.clientPorts.indexOf(await chosenPort());
  expect(node).toBeGreaterThanOrEqual(0);
  await cluster.kill(node);
  for (let i = WRITES; i < 2 * WRITES; i++) await untilOk(() => set(`k${i}`, `${i}`));
  for (let i = 0; i < 2 * WRITES; i++) expect(await get(`k${i}`)).toBe(`${i}`);
  await cluster.restart(node);
  await cluster.leader();
}

function fieldsOf(list) {
  return Object.fromEntries(list.flatMap((name, at) => (at % 2 === 0 ? [[name, list[at + 1]]] : [])));
}

async function untilOk(write) {
  const deadline = performance.now() + TEST_MS_MAX / 2;
  for (;;) {
    const answer = await write().catch((error) => error);
    if (answer === "OK") return;
    if (performance.now() > deadline) throw answer;
    await Bun.sleep(20);
  }
}

test(
  "ioredis follows a switch, which every node publishes once, and the returning master accepts it",
  async () => {
    const direct = cluster.clientPorts.map((port) => new Redis(port, "127.0.0.1").on("error", () => undefined));
    const ask = (node, question) => direct[node].call("SENTINEL", question, "mymaster");
    const addresses = () => Promise.all(cluster.nodes.map((node) => ask(node, "GET-MASTER-ADDR-BY-NAME")));
    await until(async () => new Set((await addresses()).map(String)).size === 1);
    const [[host, port]] = await addresses();
    const others = cluster.nodes.filter((node) => cluster.clientPorts[node] !== Number(port));
    const replicas = (await ask(others[0], "REPLICAS")).map(fieldsOf);
    expect(replicas.map((one) => [Number(one.port), one.flags, one["master-host"], one["master-port"]])).toEqual(
      others.map((node) => [cluster.clientPorts[node], "slave", host, port]),
    );
    const messages = [];
    const subscribers = others.map((node) => direct[node].duplicate().on("message", (_, text) => messages.push(text)));
    await Promise.all(subscribers.map((one) => one.subscribe("+switch-master")));

    // It learns the other nodes from the configured one.
    const sentinels = [{ host: "127.0.0.1", port: cluster.clientPorts[0] }];
    const client = new Redis({ sentinels, name: "mymaster", maxRetriesPerRequest: null });
    client.on("error", () => undefined);
    const chosenPort = async () => client.stream.remotePort;
    await writesOn(
      (key, value) => client.set(key, value),
      (key) => client.get(key),
      chosenPort,
    );
    const present = ["127.0.0.1", String(await chosenPort())];
    expect(await addresses()).toEqual([present, present, present]);
    expect(messages).toEqual(others.map(() => `mymaster ${host} ${port} ${present.join(" ")}`));
    for (const one of [client, ...direct, ...subscribers]) one.disconnect();
  },
  TEST_MS_MAX,
);

test(
  "ioredis reads from a replica with the options of the guide",
  async () => {
    const sentinels = cluster.clientPorts.map((port) => ({ host: "127.0.0.1", port }));
    const client = new Redis({ sentinels, name: "mymaster", role: "slave", enableReadyCheck: false });
    expect(await client.get("absent")).toBeNull();
    const [, masterPort] = await client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster");
    expect(client.stream.remotePort).not.toBe(Number(masterPort));
    client.disconnect();
  },
  TEST_MS_MAX,
);

test(
  "node-redis",
  async () => {
    const sentinelRootNodes = cluster.clientPorts.map((port) => ({ host: "127.0.0.1", port }));
    const client = createSentinel({ name: "mymaster", sentinelRootNodes, scanInterval: 200 });
    client.on("error", () => undefined);
    await client.connect();
    const chosenPort = async () => client.getMasterNode().port;
    await writesOn(
      (key, value) => client.set(key, value),
      (key) => client.get(key),
      chosenPort,
    );
    client.destroy();
  },
  TEST_MS_MAX,
);

test.each([1, 2])(
  "%d nodes that listen on all interfaces name addresses that clients can reach",
  async (nodes) => {
    const flagsOf = (node) => ["--insecure-open", "true", "--client", `0.0.0.0:${wide.clientPorts[node]}`];
    const wide = await TestCluster.prepare({ nodes, shards: 1, workers: 0, flagsOf });
    try {
      await Promise.all(wide.nodes.map((node) => wide.restart(node)));
      await wide.leader();
      const places = wide.clientPorts.map((port) => ["127.0.0.1", String(port)]);
      const client = new Redis(wide.clientPorts[0], "127.0.0.1");
      const master = await client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster");
      const sentinels = await client.call("SENTINEL", "SENTINELS", "mymaster");
      client.disconnect();
      expect(places).toContainEqual(master);
      expect(sentinels.map((fields) => [fields[3], fields[5]])).toEqual(places.slice(1));
    } finally {
      await wide.stop();
    }
  },
  TEST_MS_MAX,
);
