/** Reports and settings across three processes. The shard has two replicas, so one node has no copy of the catalog. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../src/cli/resp/reply.ts";
import type { ClusterReport, Reports } from "../../src/core/reports/node-figures.ts";
import { until } from "../server/monitor/served-node.ts";
import { TestCluster } from "./test-cluster.ts";
import { PROGRAM } from "../program.ts";

let cluster: TestCluster;
let leader: number;
let follower: number;
let outsider: number;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 1, flags: ["--replication-factor", "2"] });
  await until(async () => {
    leader = await cluster.leader();
    const { voters = [] } = (await cluster.status(leader))?.shards[0] ?? {};
    outsider = cluster.nodes.findIndex((node) => !voters.includes(`n${node + 1}`));
    follower = 3 - leader - outsider;
    return voters.length === 2 && outsider !== leader;
  });
});
afterAll(() => cluster.stop());

async function say(node: number, ...words: string[]): Promise<string> {
  const client = await cluster.client([node]);
  const reply = await client.command(...words);
  client.close();
  if (reply.kind === "error") throw new Error(reply.message);
  return replyText(reply) ?? "";
}

async function report<Name extends keyof Reports>(node: number, name: Name) {
  return (JSON.parse(await say(node, "REPORT", name)) as ClusterReport<Reports[Name]>).nodes;
}

function untilValues(setting: string, expected: readonly string[]): Promise<void> {
  return until(async () => {
    const nodes = await report(leader, "settings");
    return nodes.every((node, i) => node.report?.find(({ name }) => name === setting)?.value === expected[i]);
  });
}

function config(node: number, ...words: string[]): Promise<string> {
  return Bun.$`${PROGRAM} config ${words} --target 127.0.0.1:${cluster.clientPorts[node]}`.text();
}

test("a shared setting reaches every node, and the audit log has its value", async () => {
  await config(follower, "set", "slowLogMicros", "0");
  await untilValues("slowLogMicros", ["0", "0", "0"]);
  expect(await config(outsider, "get", "slowlog*")).toMatch(/^slowLogMicros +shared( +0 \*){3}$/m);
  expect(readFileSync(join(cluster.dataOf(follower), "audit.log"), "utf8")).toContain("slowLogMicros=0");
});

test("any node reports on all, and a paused follower shows as time in Raft", async () => {
  await say(outsider, "SET", "far", "v");
  cluster.signal(follower, "SIGSTOP");
  const writing = say(leader, "SET", "held", "v");
  const silent = report(outsider, "figures");
  expect((await silent.finally(() => cluster.signal(follower, "SIGCONT")))[follower].problem).toBe("timeout");
  await writing;
  const slow = await report(follower, "slow");
  const entryOf = (node: number, key: string) => slow[node].report.find((entry) => entry.arguments[0] === key);
  expect([entryOf(outsider, "far").forwarded, entryOf(leader, "held").forwarded]).toEqual([true, false]);
  expect(entryOf(leader, "held").stageMicros.raft).toBeGreaterThan(100_000);
  const { shards, threads } = (await report(outsider, "figures"))[leader].report;
  expect(shards[0].lags.map(({ name }) => name)).toEqual([`n${follower + 1}`]);
  expect(shards[0].syncTimes.count).toBeGreaterThan(1);
  expect(threads[0].rings.capacityBytes).toBe(4 * 2 ** 20);
});

test("a module's level changes in the worker too, on one node, and changes survive kill -9", async () => {
  await say(follower, "CONFIG", "SET", "logModules", "storage=debug");
  await say(follower, "FLUSH");
  await say(follower, "INFO", "shards");
  const events = (await report(leader, "events"))[follower].report;
  expect(events.find(({ message }) => message === "shard recovered").module).toBe("storage");
  const { errors } = await cluster.end(follower, "SIGKILL");
  expect(errors).toMatch(/"level":20,.*"module":"storage".*tables of the shard/);
  expect(errors).not.toContain("client connected");
  await until(async () => (await report(leader, "figures"))[follower].problem === "unreachable");
  await cluster.restart(follower);
  await untilValues("logModules", ["", "", ""].with(follower, "storage=debug"));
  await untilValues("slowLogMicros", ["0", "0", "0"]);
});
