/** The level of a request reaches the coordinator from every port, on a node that has lost its majority. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { requester, until } from "../../server/http/served.ts";
import { TestCluster } from "../test-cluster.ts";

test("a new client works at ONE without a majority, and gets the refusal at QUORUM", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0 });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  const nodes = cluster.targets.split(",");
  await cluster.leader();
  await using early = await connect({ nodes });
  await early.buckets.create("q", { consistency: "quorum" });
  await early.bucket("q").put("a", 1, { level: "all" });
  using resp = new RespPeer(Number(nodes[2].split(":")[1]));
  await resp.ask("BUCKET NUMBER q 3", "SELECT 3", "SELECT 0");
  await Promise.all([cluster.kill(0), cluster.kill(1)]);
  await until(async () => (await resp.ask("USE q", "GET a")).includes("can answer"));
  await until(async () => (await cluster.status(2))?.shards.every(({ leader }) => leader === null));

  const refusal = "1 of 3 replicas can answer, and QUORUM needs 2";
  await using late = await connect({ nodes });
  for (const db of [early, late]) {
    const [one, quorum] = [db.bucket("q", { level: "one" }), db.bucket("q")];
    await one.put("b", 2);
    expect([await one.getMany(["a", "b"]), await one.delete("b"), (await Array.fromAsync(one.scan())).length]).toEqual([
      [1, 2],
      true,
      1,
    ]);
    for (const call of [
      () => quorum.put("c", 3),
      () => quorum.get("a"),
      () => quorum.getMany(["a"]),
      () => quorum.scan().next(),
    ])
      await expect(call()).rejects.toMatchObject({ code: "NO_QUORUM", message: expect.stringContaining(refusal) });
  }
  const rest = requester(cluster.httpAddressOf(2));
  for (const [line, body] of [
    ["PUT keys/a?", "1"],
    ["GET keys/a?"],
    ["GET keys/a/ttl?"],
    ["GET keys?"],
    ["GET keys?partition=9&"],
  ]) {
    const path = line.replace(" ", " /v1/buckets/q/");
    expect([(await rest(`${path}level=one`, body)).outcome, (await rest(`${path}level=quorum`, body)).outcome]).toEqual(
      ["200", "503 NO_QUORUM"],
    );
  }
  for (const command of ["SET a 1", "MGET a c", "SCAN 0", "KEYS *", "DBSIZE", "RANDOMKEY"]) {
    expect(await resp.ask("RESET", "SELECT 3", command)).toContain(refusal);
    expect(await resp.ask("READ LEVEL one", "WRITE LEVEL one", command)).toMatch(/^(OK|1 nil|0 a|a|1)$/);
  }
});
