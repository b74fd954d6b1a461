/**
 * A cluster begins once, with all of its first members. Directories that are new later on never pass for an empty database, and
 * a survivor's data stays reachable.
 */
import { afterEach, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { runMain } from "../../cli/run-main.ts";
import { TestCluster } from "../test-cluster.ts";
import { until } from "../../until.ts";

const FLAGS = ["--election-ms", "600", "--request-timeout-ms", "1500"];
const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

/** The reply of one node to one command; an error by its first word. */
async function ask(node: number, ...command: string[]): Promise<string | null> {
  const client = await cluster!.client([node]);
  const reply = await client.command(...command);
  client.close();
  return reply.kind === "error" ? reply.code : replyText(reply);
}

test("two wiped disks of three give no empty database", async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: FLAGS });
  for (const key of KEYS) expect(await ask(0, "SET", key, "kept")).toBe("OK");
  for (const node of [1, 2]) await cluster.kill(node);
  for (const node of [1, 2]) rmSync(cluster.dataOf(node), { recursive: true });
  await Promise.all([1, 2].map((node) => cluster!.restart(node)));
  // Longer than an election takes.
  for (let round = 0; round < 3; round++) {
    const asked = [1, 2].flatMap((node) => [ask(node, "GET", KEYS[0]!), ask(node, "SET", "new", "1")]);
    expect(await Promise.all(asked)).toEqual(Array(4).fill("TRYAGAIN"));
  }
  for (const node of [1, 2]) {
    const { problem } = Object.fromEntries(Object.entries((await cluster.status(node)) ?? {}));
    expect(problem).toMatch(/^this data directory is new, and n1 refuses it: .* run "cluster remove n[23]" and start/);
  }
});

test("what the survivor of a lost majority holds is served again after a recovery, and the others join it anew", async () => {
  const joining = new Map<number, string[]>();
  const flagsOf = (node: number) => joining.get(node) ?? [];
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, flags: FLAGS, flagsOf });
  for (const key of KEYS) expect(await ask(0, "SET", key, "kept")).toBe("OK");
  await cluster.caughtUp(0);
  for (const node of [1, 2]) await cluster.kill(node);
  for (const node of [1, 2]) rmSync(cluster.dataOf(node), { recursive: true });
  // The two are started as before. It does no harm.
  await Promise.all([1, 2].map((node) => cluster!.restart(node)));
  await cluster.kill(0);
  const looked = await runMain(["cluster", "recover", "n1", cluster.dataOf(0), "--dry-run"]);
  expect([looked.code, looked.out.endsWith("nothing was changed\n")]).toEqual([0, true]);
  const recovered = await runMain(["cluster", "recover", "n1", cluster.dataOf(0)]);
  expect([recovered.code, recovered.err]).toEqual([0, ""]);
  expect(recovered.out).toContain("n1 is the only member of a cluster of its own now");
  await cluster.restart(0);
  for (const key of KEYS) expect(await ask(0, "GET", key)).toBe("kept");
  // Those that never took part may join with the directories that they have made meanwhile.
  for (const node of [1, 2]) {
    await cluster.kill(node);
    joining.set(node, ["--join", cluster.peerAddressOf(0)]);
    await cluster.restart(node);
  }
  // With replicas of their own they continue without the survivor.
  const voterCounts = async () => (await cluster!.status(0))?.shards.map(({ voters }) => voters.length).join();
  await until(async () => (await voterCounts()) === "3,3");
  await cluster.kill(0);
  for (const shard of [0, 1]) await cluster.leader(shard, [1, 2]);
  for (const key of KEYS) expect(await ask(2, "GET", key)).toBe("kept");
});
