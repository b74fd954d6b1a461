/** BullMQ removes thousands of jobs in one script. bench/memory/main.ts does the same with the default time limits. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { TestCluster } from "../test-cluster.ts";
import { KeptJobs } from "./kept-jobs.ts";
import { scaled } from "../../scale.ts";

const LEADER = 0;
const FOLLOWER = 1;
let cluster: TestCluster;

beforeAll(async () => {
  // The time that a script needs depends on the machine, so this test counts turns instead.
  const flags = ["--script-time-ms", "60000", "--request-timeout-ms", "60000", "--election-ms", "5000"];
  cluster = await TestCluster.start({ nodes: 2, shards: 1, flags });
  await cluster.handOver(LEADER);
});

afterAll(() => cluster.stop());

async function turnsOf(node: number): Promise<number> {
  const client = await cluster.client([node]);
  const info = replyText(await client.command("INFO"));
  client.close();
  return Number(/^turns:(\d+)/m.exec(info)[1]);
}

test.each([
  ["removeOnComplete", scaled(10_000), LEADER],
  ["drain", 1_000, LEADER],
  ["clean", 1_000, FOLLOWER],
] as const)("%s removes %i jobs through node %i, without a wait for each", async (call, jobCount, node) => {
  await using jobs = new KeptJobs(cluster.clientPorts[node], call, jobCount);
  const before = await turnsOf(node);
  await jobs[call]();
  expect((await turnsOf(node)) - before).toBeLessThan(jobCount);
});
