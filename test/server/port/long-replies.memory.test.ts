/** Hundreds of clients that get one long value keep a real process within `clientMemoryBytes` plus 300 MB. */

import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { Redis } from "ioredis";
import { BinaryClient } from "../binary/binary-client.ts";
import { until } from "../http/served.ts";
import { TestCluster } from "../../process/test-cluster.ts";

const MIB = 1024 * 1024;
const CLIENT_MEMORY_BYTES = 128 * MIB;
const VALUE = Buffer.alloc(8 * MIB, "a long value ");
/** On a busy machine a late garbage collection adds up to 100 MB to the peak. Unbounded reads would add gigabytes. */
const LATE_COLLECTION = { retry: 3 };

describe.skipIf(process.platform !== "linux").each([0, 1])("with %i workers", (workers) => {
  /** The clients use node 0, which follows if `leader` is another. The memory of all nodes is measured. */
  async function started(nodes = 1, leader = 0) {
    const flags = ["--client-memory-bytes", String(CLIENT_MEMORY_BYTES)];
    const cluster = await TestCluster.start({ nodes, shards: nodes === 1 ? 2 : 1, workers, flags });
    await cluster.handOver(leader);
    const clientAddress = `127.0.0.1:${cluster.clientPorts[0]}`;
    const redis = new Redis(clientAddress);
    await redis.call("BUCKET", "CREATE", "b", "HISTORY", "1h", "CHANGES", "1h");
    await redis.call("USE", "b");
    const sockets: { destroy(): void }[] = [];
    const bytesOf = (field: string): number[] =>
      cluster.nodes
        .map((node) => readFileSync(`/proc/${cluster.pid(node)}/status`, "utf8"))
        .map((status) => 1024 * Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)![1]));
    let restingBytes: number[] = [];
    const growth = (): number => Math.max(...bytesOf("VmHWM").map((peak, node) => peak - restingBytes[node]));
    return {
      redis,
      sockets,
      httpAddress: cluster.httpAddressOf(0),
      clientAddress,
      caughtUp: () => cluster.caughtUp(leader),
      /** Connections that read nothing until they are resumed. */
      async open(address: string, count: number): Promise<Socket[]> {
        const opened = Array.from({ length: count }, () => connect(Number(address.split(":")[1]), "127.0.0.1"));
        sockets.push(...opened);
        await Promise.all(
          opened.map((socket) =>
            once(
              socket.pause().on("error", () => undefined),
              "connect",
            ),
          ),
        );
        return opened;
      },
      beginMeasuring(): void {
        // Sets the peak back to the present.
        for (const node of cluster.nodes) writeFileSync(`/proc/${cluster.pid(node)}/clear_refs`, "5");
        restingBytes = bytesOf("VmRSS");
      },
      /** Waits until the peak has stopped rising. */
      async expectBounded(): Promise<void> {
        for (let last = -1; last !== growth(); await Bun.sleep(1000)) last = growth();
        expect(growth()).toBeLessThan(CLIENT_MEMORY_BYTES + 300e6);
      },
      async [Symbol.asyncDispose](): Promise<void> {
        for (const socket of sockets) socket.destroy();
        redis.disconnect();
        await cluster.stop();
      },
    };
  }

  const request = (path: string): string => `GET /v1/buckets/b/${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

  test("300 watchers by server-sent events all get it", async () => {
    await using node = await started();
    const sockets = await node.open(node.httpAddress, 300);
    const byteCounts = sockets.map(() => 0);
    for (const [i, socket] of sockets.entries())
      socket
        .on("data", ({ length }) => (byteCounts[i] += length))
        .resume()
        .write(request("changes"));
    await until(() => byteCounts.every((count) => count > 0));
    for (const socket of sockets) socket.pause();
    node.beginMeasuring();
    await node.redis.set("k", VALUE);
    await node.expectBounded();
    for (const socket of sockets) socket.resume();
    await until(() => byteCounts.every((count) => count > VALUE.length));
    await node.expectBounded();
  });

  test("400 watchers by gRPC stay connected", async () => {
    await using node = await started();
    const headers = { ":method": "POST", ":path": "/envelopedb.v1.Database/Watch", "content-type": "application/grpc" };
    const streams = await Promise.all(
      Array.from({ length: 400 }, async () => {
        const session = connectHttp2(`http://${node.httpAddress}`).on("error", () => undefined);
        node.sockets.push(session);
        const stream = session.request(headers).on("error", () => undefined);
        // An envelope with the field `bucket`.
        await once(stream.end(Buffer.from([0, 0, 0, 0, 3, 0x0a, 1, 0x62])), "data");
        return stream.pause();
      }),
    );
    node.beginMeasuring();
    await node.redis.set("k", VALUE);
    await node.expectBounded();
    let byteCount = 0;
    streams[399].on("data", ({ length }) => (byteCount += length)).resume();
    await until(() => byteCount > VALUE.length);
    expect(streams.filter(({ closed }) => closed)).toEqual([]);
  });

  test.each(["keys", "keys/k/history", "keys/k"])(
    "500 unread replies to GET %s",
    async (path) => {
      await using node = await started();
      await node.redis.set("k", VALUE);
      await node.redis.mset("l", "after", "m", "it");
      const sockets = await node.open(node.httpAddress, 500);
      node.beginMeasuring();
      for (const socket of sockets) socket.write(request(path));
      await node.expectBounded();
      const reply = await fetch(`http://${node.httpAddress}/v1/buckets/b/${path}`);
      expect((await reply.text()).includes(VALUE.toString())).toBe(true);
      await node.expectBounded();
    },
    120_000,
  );

  test(
    "500 unread replies to the command GET",
    async () => {
      await using node = await started();
      await node.redis.set("k", VALUE);
      const sockets = await node.open(node.clientAddress, 500);
      node.beginMeasuring();
      for (const socket of sockets) socket.write("USE b\r\nGET k\r\n");
      await node.expectBounded();
    },
    LATE_COLLECTION,
  );

  test.each([
    ["REST", "the leader", 0],
    ["REST", "a follower", 1],
    ["RESP", "the leader", 0],
    ["RESP", "a follower", 1],
  ])(
    "a first burst of 500 unread %s GETs at %s of three nodes",
    async (protocol, _role, leader) => {
      await using node = await started(3, leader);
      await node.redis.set("k", VALUE);
      await node.caughtUp();
      const sockets = await node.open(protocol === "REST" ? node.httpAddress : node.clientAddress, 500);
      node.beginMeasuring();
      for (const socket of sockets) socket.write(protocol === "REST" ? request("keys/k") : "USE b\r\nGET k\r\n");
      await node.expectBounded();
      // A short answer is not lost among the long ones.
      expect(await node.redis.set("other", "v")).toBe("OK");
      await node.expectBounded();
    },
    LATE_COLLECTION,
  );

  test("300 watchers of the binary protocol that read nothing", async () => {
    await using node = await started();
    const watch = { type: "watch", deadlineMs: 0, bucket: "b", key: Buffer.from("k"), isPrefix: false } as const;
    for (let i = 0; i < 300; i++) {
      const client = await BinaryClient.open(Number(node.clientAddress.split(":")[1]));
      node.sockets.push({ destroy: () => client.raw.close() });
      await client.call({ ...watch, since: null, withPrevious: false, credits: 2 });
      client.raw.pause();
    }
    node.beginMeasuring();
    await node.redis.set("k", VALUE);
    await node.expectBounded();
  });

  test.if(workers === 1)(
    "a script that declares 256 keys of 4 MiB",
    async () => {
      await using node = await started();
      await node.redis.select(0);
      const keys = Array.from({ length: 256 }, (_, i) => `k${i}`);
      for (const key of keys) await node.redis.setrange(key, 4 * MIB - 1, "x");
      node.beginMeasuring();
      expect(await node.redis.eval("return 1", keys.length, ...keys).catch(String)).toContain("a script reads at most");
      await node.expectBounded();
    },
    { ...LATE_COLLECTION, timeout: 120_000 },
  );
});
