/** Quotas hold in shards whose leaders have no replica of the catalog, and have never been asked for the bucket. */
import { expect, test } from "bun:test";
import { replyText } from "../../src/cli/resp/reply.ts";
import { TestCluster } from "./test-cluster.ts";
import { until } from "../until.ts";

test("a leader without the catalog learns of a quota", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3, workers: 0, flags: ["--replication-factor", "1"] });
  try {
    await until(async () => (await cluster.status(0))?.shards.every(({ voters }) => voters.length === 1));
    const client = await cluster.client([await cluster.leader()]);
    expect(replyText(await client.command("BUCKET", "CREATE", "small", "KEYS", "60"))).toBe("OK");
    // A node reads the whole catalog at once. A leader that refuses writes to a later bucket thus knows this one too.
    await client.command("BUCKET", "CREATE", "tiny", "KEYS", "3");
    await client.command("USE", "tiny");
    let keyCount = 0;
    await until(async () => {
      const replies = await Promise.all(Array.from({ length: 60 }, () => client.command("SET", `k${keyCount++}`, "v")));
      return replies.every((reply) => reply.kind === "error" && reply.code === "QUOTA");
    });
    await client.command("USE", "small");
    for (let i = 0; i < 300; i++) await client.command("SET", `k${i}`, "v");
    expect(Number(replyText(await client.command("DBSIZE")))).toBeWithin(60, 76);
    client.close();
  } finally {
    await cluster.stop();
  }
});
