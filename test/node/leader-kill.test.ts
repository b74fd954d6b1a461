/** The real cluster of the quick tests. test/process/faults has the longer runs under load. */
import { expect, onTestFinished, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { TestCluster } from "../process/test-cluster.ts";

test("three processes keep acknowledged writes and accept new ones after their leader is killed", async () => {
  const cluster = await TestCluster.prepare({ nodes: 3, shards: 1, workers: 1 });
  onTestFinished(() => cluster.stop());
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 50_000 });
  const bucket = db.bucket("0");
  const keys = Array.from({ length: 50 }, (_, i) => `key${i}`);
  await Promise.all(keys.map((key) => bucket.put(key, key)));

  await cluster.kill(await cluster.leader());

  await bucket.put("later", "later");
  for (const key of [...keys, "later"]) expect(await bucket.get(key)).toBe(key);
});
