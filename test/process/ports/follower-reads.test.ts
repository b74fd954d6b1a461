/** The setting `followerReads` makes followers answer the reads of clients that choose no mode. */
import { expect, test } from "bun:test";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { TestCluster } from "../test-cluster.ts";

test("a follower with the setting answers itself and sees every acknowledged write", async () => {
  await using cleanUp = new AsyncDisposableStack();
  const flagsOf = (node: number) => (node === 1 ? ["--follower-reads", "true"] : []);
  const cluster = cleanUp.adopt(await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flagsOf }), (one) =>
    one.stop(),
  );
  await cluster.handOver(0);
  const [leader, ...followers] = await Promise.all(
    cluster.nodes.map(async (node) => cleanUp.use(await cluster.client([node]))),
  );
  for (let i = 0; i < 50; i++) {
    await leader.command("SET", "k", String(i));
    for (const follower of followers) expect(replyText(await follower.command("GET", "k"))).toBe(String(i));
  }
  const texts = await Promise.all(followers.map((follower) => follower.command("INFO", "envelopedb")));
  expect(texts.map((info) => !replyText(info).includes("reads_by_follower:0\r"))).toEqual([true, false]);
});
