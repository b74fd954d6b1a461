/** REST, events and gRPC on three nodes, while one is killed and after the majority is lost. */
import { expect, test } from "bun:test";
import { requester, eventsOf, until } from "../../server/http/served.ts";
import { grpcClient } from "./grpc-client.ts";
import { TestCluster } from "../test-cluster.ts";

test("answers stay true through a failover, a watch resumes on another node, and readiness gives its reason", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: ["--election-ms", "700"] });
  try {
    const leader = await cluster.leader();
    const [kept, other] = cluster.nodes.filter((node) => node !== leader);
    const addresses = await Promise.all(cluster.nodes.map(async (node) => (await cluster.status(node)).addresses.http));
    const ask = requester(addresses[kept]);
    await until(async () => [201, 409].includes((await ask("PUT /v1/buckets/b", { changes: true })).status));
    const events = await eventsOf(`http://${addresses[leader]}/v1/buckets/b/changes`);
    const { id } = await events.next("progress");
    events.close();

    const grpc = grpcClient(addresses[other]);
    const byRest = async () => (await ask("POST /v1/buckets/b/keys/n/increment")).json.error?.retry ?? "done";
    const byGrpc = async () =>
      (await grpc.call("Increment", { bucket: "b", key: Buffer.from("n") })).split?.(" ")[2] ?? "done";
    const counts = { done: 0, safe: 0, unknown: 0 };
    const writers = [byRest, byRest, byGrpc, byGrpc].map(async (increment) => {
      while (counts.done < 100) {
        const outcome = await increment();
        counts[outcome] += 1;
        if (outcome === "done" && counts.done === 50) await cluster.kill(leader);
      }
    });
    await Promise.all(writers).finally(grpc.close);
    const total = Number((await ask("GET /v1/buckets/b/keys/n")).text);
    expect(total).toBeWithin(counts.done, counts.done + counts.unknown + 1);
    const resumed = await eventsOf(`http://${addresses[kept]}/v1/buckets/b/changes`, { "last-event-id": id });
    for (let n = 1; n <= total; n++) expect((await resumed.next()).data.value).toBe(String(n));
    expect((await ask("GET /health/ready")).status).toBe(200);

    await cluster.kill(other);
    const [write, read] = await Promise.all(
      ["PUT", "GET"].map((method) => ask(`${method} /v1/buckets/b/keys/k?timeoutMs=100`)),
    );
    expect([write.status, write.json.error.retry, read.json.error.retry]).toEqual([504, "unknown", "safe"]);
    await until(async () => (await ask("GET /health/ready")).status === 503);
    expect((await ask("GET /health/ready")).json.reason).toContain("shard 0");
    expect((await ask("GET /health/live")).status).toBe(200);
    const ended = cluster.end(kept, "SIGTERM");
    expect((await resumed.next("error")).data.error.code).toBe("SHUTTING_DOWN");
    expect((await ended).code).toBe(0);
  } finally {
    await cluster.stop();
  }
});
