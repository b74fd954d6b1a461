/**
 * A node stops while clients on all its ports keep writing. Every client counts on a key of its own, so the key tells
 * how many of its commands ran.
 */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { Redis } from "ioredis";
import { BinaryClient, operation } from "../../server/binary/binary-client.ts";
import { requester, until } from "../../server/http/served.ts";
import { grpcClient } from "../ports/grpc-client.ts";
import { TestCluster } from "../test-cluster.ts";
import { scaled } from "../../scale.ts";

const TEST_MS_MAX = 120_000;
const BUCKET = "wide";
const WINDOW = 4;
const QUEUE = "queue";

/** What a client has seen when its connection has ended. */
interface Tally {
  readonly key: string;
  answered: number;
  readonly errors: string[];
  readonly popped: string[];
}

/** A request, and the number of lines in its reply. */
const REQUESTS: Record<string, (key: string, number: number) => [string, number]> = {
  plain: (key) => [`INCR ${key}`, 1],
  multi: (key) => [`MULTI\r\nINCR ${key}\r\nINCR ${key}-a\r\nINCR ${key}-b\r\nEXEC`, 8],
  script: (key) => [`EVAL "redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1])" 2 ${key} ${key}-a`, 1],
  push: (key, number) => [`MULTI\r\nINCR ${key}\r\nLPUSH ${QUEUE} ${key}/${number}\r\nEXEC`, 6],
  pop: () => [`BRPOP ${QUEUE} 0`, 5],
};

/** Keeps its pipeline full until the node closes the connection. */
async function pipeline(port: number, kind: string, tally: Tally): Promise<void> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
  const lineCount = REQUESTS[kind](tally.key, 0)[1];
  let sent = 0;
  const send = (): boolean => socket.writable && socket.write(`${REQUESTS[kind](tally.key, sent++)[0]}\r\n`);
  socket.write(`USE ${BUCKET}\r\n`);
  await once(socket, "data");
  let rest = "";
  const lines: string[] = [];
  socket.on("error", (error) => tally.errors.push(String(error)));
  socket.on("data", (text) => {
    lines.push(...(rest + text).split("\r\n"));
    rest = lines.pop();
    tally.errors.push(...lines.filter((line) => line.startsWith("-")));
    for (; lines.length >= lineCount; send()) {
      const reply = lines.splice(0, lineCount);
      if (kind === "pop") tally.popped.push(reply[4]);
      else tally.answered += 1;
    }
  });
  for (let i = 0; i < WINDOW; i++) send();
  await new Promise((resolve) => socket.on("close", resolve));
}

/** `increment` resolves with "done", with "gone" if there was no reply, or with an error reply. */
async function oneByOne(tally: Tally, increment: () => Promise<string>): Promise<void> {
  const loop = async (): Promise<void> => {
    let outcome = await increment();
    for (; outcome === "done"; outcome = await increment()) tally.answered += 1;
    if (outcome !== "gone") tally.errors.push(outcome);
  };
  await Promise.all([loop(), loop(), loop()]);
}

async function binary(port: number, tally: Tally): Promise<void> {
  const client = await BinaryClient.open(port);
  const request = operation({ type: "increment", key: Buffer.from(tally.key), by: 1n }, { bucket: BUCKET });
  await oneByOne(tally, () =>
    client.call(request).then(
      (reply) => (reply.type === "error" ? reply.code : "done"),
      () => "gone",
    ),
  );
}

function rest(address: string, tally: Tally): Promise<void> {
  return oneByOne(tally, () =>
    requester(address)(`POST /v1/buckets/${BUCKET}/keys/${tally.key}/increment`, {}).then(
      ({ outcome }) => (outcome === "200" ? "done" : outcome),
      () => "gone",
    ),
  );
}

async function grpc(address: string, tally: Tally): Promise<void> {
  const client = grpcClient(address);
  await oneByOne(tally, async () => {
    const reply = await client.call("Increment", { bucket: BUCKET, key: Buffer.from(tally.key) });
    // An error of the node has a code of its own after the status.
    return typeof reply !== "string" ? "done" : reply === "UNAVAILABLE" ? "gone" : reply;
  });
  client.close();
}

/** Starts one client of each kind. `ended` resolves when the node has closed all their connections. */
function startClients(cluster: TestCluster, node: number) {
  const port = cluster.clientPorts[node];
  const address = cluster.httpAddressOf(node);
  const starts = {
    ...Object.fromEntries(Object.keys(REQUESTS).map((kind) => [kind, (tally) => pipeline(port, kind, tally)])),
    binary: (tally) => binary(port, tally),
    rest: (tally) => rest(address, tally),
    grpc: (tally) => grpc(address, tally),
  };
  const tallies = Object.keys(starts).map((kind) => ({ key: kind, answered: 0, errors: [], popped: [] }));
  return { tallies, ended: Promise.all(Object.values(starts).map((start, place) => start(tallies[place]))) };
}

test(
  "a node that stops answers exactly the commands that ran, without an error, and no popped element is lost",
  async () => {
    const cluster = await TestCluster.start({ nodes: 3, shards: 4, workers: 0 });
    const direct = (node: number): Redis => new Redis(cluster.clientPorts[node], "127.0.0.1");
    try {
      const admin = direct(0);
      await admin.call("BUCKET", "CREATE", BUCKET);
      admin.disconnect();
      await until(async () => (await cluster.status(0)).features.every(({ agreed }) => agreed));
      const node = await cluster.leader();
      const { tallies: all, ended } = startClients(cluster, node);
      await until(() => all.every((one) => one.answered + one.popped.length > scaled(20) || one.errors.length > 0));
      expect(await cluster.end(node, "SIGTERM")).toMatchObject({ code: 0 });
      await ended;
      expect(all.flatMap(({ key, errors }) => errors.map((error) => `${key}: ${error}`))).toEqual([]);

      const reader = direct((node + 1) % 3);
      await reader.call("USE", BUCKET);
      const counts = await reader.mget(all.map(({ key }) => key));
      const left = await reader.lrange(QUEUE, 0, -1);
      reader.disconnect();
      expect(all.map(({ key }, at) => [key, Number(counts[at])])).toEqual(all.map((one) => [one.key, one.answered]));
      const pushed = Array.from({ length: all.find(({ key }) => key === "push").answered }, (_, i) => `push/${i}`);
      expect([...all.flatMap(({ popped }) => popped), ...left].sort()).toEqual(pushed.sort());
    } finally {
      await cluster.stop();
    }
  },
  TEST_MS_MAX,
);
