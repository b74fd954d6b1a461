/** What clients that reconnect by themselves see of an outage: an EventSource, and the health checks of gRPC. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { Client, credentials, status } from "@grpc/grpc-js";
import { TestCluster } from "../test-cluster.ts";
import { until } from "../../until.ts";

const [SERVING, NOT_SERVING, SERVICE_UNKNOWN] = ["0801", "0802", "0803"];
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 2, shards: 1, workers: 0, flags: ["--request-timeout-ms", "1000"] });
});
afterAll(() => cluster.stop());

test("an EventSource is told to reconnect while other clients get 503, but not after a lasting error", async () => {
  const client = await cluster.client([0]);
  await client.command("BUCKET", "ALTER", "0", "CHANGES", "1h");
  client.close();
  const ask = (bucket: string, accept: string) =>
    fetch(`http://${cluster.httpAddressOf(0)}/v1/buckets/${bucket}/changes`, { headers: { accept } });
  expect((await ask("absent", "text/event-stream")).status).toBe(404);
  await cluster.kill(1);
  const [plain, source] = await Promise.all([ask("0", "*/*"), ask("0", "text/event-stream")]);
  await cluster.restart(1);
  await cluster.leader();
  expect([plain.status, source.status, source.headers.get("content-type")]).toEqual([503, 200, "text/event-stream"]);
  expect(await source.text()).toMatch(/^retry: 1000\nevent: error\ndata: \{"error":\{"code":"UNAVAILABLE".*\n\n$/);
});

test("grpc.health.v1 follows the readiness of a node", async () => {
  const client = new Client(cluster.httpAddressOf(0), credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
  const encode = (name: string) => Buffer.from(name === "" ? "" : `\n${String.fromCharCode(name.length)}${name}`);
  const decode = (bytes: Buffer) => bytes.toString("hex");
  const check = (name: string) =>
    new Promise((resolve) =>
      client.makeUnaryRequest("/grpc.health.v1.Health/Check", encode, decode, name, (error, reply) =>
        resolve(error === null ? reply : status[error.code]),
      ),
    );
  const watch = (name: string) =>
    client.makeServerStreamRequest("/grpc.health.v1.Health/Watch", encode, decode, name).on("error", () => undefined);
  expect(await check("other")).toBe("NOT_FOUND");
  expect(await once(watch("other"), "data")).toEqual([SERVICE_UNKNOWN]);
  await until(async () => (await check("")) === SERVING);
  expect(await check("envelopedb.v1.Database")).toBe(SERVING);
  const changes = watch("")[Symbol.asyncIterator]();
  expect((await changes.next()).value).toBe(SERVING);
  await cluster.kill(1);
  expect([(await changes.next()).value, await check("")]).toEqual([NOT_SERVING, NOT_SERVING]);
  await cluster.restart(1);
  expect((await changes.next()).value).toBe(SERVING);
  expect((await cluster.end(0, "SIGTERM")).code).toBe(0);
  expect((await changes.next()).value).toBe(NOT_SERVING);
  client.close();
});
