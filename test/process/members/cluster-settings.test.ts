/** Settings that the whole cluster has in common change node by node while it runs. */
import { afterEach, expect, test } from "bun:test";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { TestCluster } from "../test-cluster.ts";

const KIB = 1024;
const TEST_MS_MAX = 120_000;

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

async function said(client: RespClient, ...command: string[]): Promise<string> {
  const reply = await client.command(...command);
  return reply.kind === "error" ? `${reply.code} ${reply.message}` : (replyText(reply) ?? reply.kind);
}

/** Asks until the answer is as expected: what a change sets off comes a little later. */
async function until(ask: () => Promise<unknown>, expected: unknown): Promise<void> {
  for (let i = 0; i < 300; i++) {
    if (Bun.deepEquals(await ask(), expected)) return;
    await Bun.sleep(100);
  }
  expect(await ask()).toEqual(expected);
}

test(
  "a longer valueBytesMax holds once the last node has it; replicas and restarts come to the same values",
  async () => {
    const limits = new Map([0, 1, 2].map((node) => [node, 64 * KIB]));
    const flagsOf = (node: number) => ["--value-bytes-max", String(limits.get(node))];
    const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flagsOf });
    cluster = running;
    const isAgreed = async () => (await running.status(0))?.features?.every(({ agreed }) => agreed);
    await until(isAgreed, true);
    const half = "x".repeat(40 * KIB);
    for (const node of running.nodes) {
      const client = await running.client([(node + 1) % 3]);
      expect(await said(client, "SET", `before${node}`, half)).toBe("OK");
      expect(await said(client, "APPEND", `before${node}`, half)).toStartWith("ERR string exceeds");
      client.close();
      limits.set(node, 128 * KIB);
      await running.end(node, "SIGTERM");
      await running.restart(node);
      await running.leader();
    }
    const client = await running.client([0]);
    await said(client, "SET", "after", half);
    await until(() => said(client, "APPEND", "after", half), String(80 * KIB));
    for (const node of running.nodes) {
      await running.kill(node);
      await running.restart(node);
      await running.leader();
      const reader = await running.client([node]);
      const lengths = await Promise.all(
        ["before0", "before1", "before2", "after"].map((key) => said(reader, "STRLEN", key)),
      );
      expect(lengths).toEqual([40, 40, 40, 80].map((kib) => String(kib * KIB)));
      reader.close();
    }
    client.close();
  },
  TEST_MS_MAX,
);

test(
  "the number of replicas changes by a command; a node with another setting takes part all the same",
  async () => {
    const factors = new Map([0, 1, 2].map((node) => [node, 3]));
    const flagsOf = (node: number) => ["--replication-factor", String(factors.get(node))];
    const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flagsOf });
    cluster = running;
    const voterCount = async () => (await running.status(await running.leader()))?.shards[0]?.voters.length;
    const client = await running.client([0]);
    expect(await said(client, "MEMBER", "REPLICAS", "0")).toBe("ERR a shard has from 1 to 9 replicas");
    await until(() => said(client, "MEMBER", "REPLICAS", "1"), "OK");
    await until(voterCount, 1);
    client.close();
    factors.set(1, 5);
    await running.end(1, "SIGTERM");
    await running.restart(1);
    const again = await running.client([1]);
    expect(await said(again, "SET", "k", "v")).toBe("OK");
    expect(await voterCount()).toBe(1);
    await until(() => said(again, "MEMBER", "REPLICAS", "3"), "OK");
    await until(voterCount, 3);
    again.close();
  },
  TEST_MS_MAX,
);
