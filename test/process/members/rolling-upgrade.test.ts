/**
 * A cluster of an earlier build is replaced node by node, and its clients notice nothing. Nodes of either build lead for a
 * while, with followers of the other. No node leads when it is ended: the earlier build drops what it still owes to others.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { cli } from "../../cli/import/served-database.ts";
import { isInHistory, type OldBuild, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";
import { UpgradeLoad } from "./upgrade-load.ts";
import { until } from "../../until.ts";

/** The first release that promises rolling upgrades. */
const RELEASE = "eb7339e";
/** Of all clients together, in each state of the cluster. */
const CALLS = 150;
const TEST_MS_MAX = 180_000;

const hasRelease = isInHistory(RELEASE);
const reason = hasRelease ? "" : ` (skipped: commit ${RELEASE} is not in the history of this checkout)`;

let build: OldBuild | null = null;
let cluster: TestCluster | null = null;

beforeAll(() => {
  if (hasRelease) build = unpackBuild(RELEASE);
});

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

afterAll(() => build?.[Symbol.dispose]());

test.skipIf(!hasRelease)(
  `three nodes are replaced one by one under load${reason}`,
  async () => {
    const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 1, program: build?.main ?? "" });
    cluster = running;
    for (const tool of ["backup", "export"]) {
      const { err } = await cli(tool, `${running.directory}/${tool}`, "--target", running.targets);
      expect(err).toContain("a newer build on every member");
    }
    const load = await UpgradeLoad.start(running);
    await load.pass(CALLS);
    for (const node of running.nodes) {
      await running.handOver((node + 1) % running.nodes.length);
      await load.pass(CALLS);
      await load.drain(node);
      await running.replace(node, MAIN);
      load.restored(node);
      await running.handOver(node);
      if (node === 0) await expectOldNeighbours(running);
      await load.pass(CALLS);
    }
    await agreed(running);
    await load.pass(CALLS);
    await load.finish();
  },
  TEST_MS_MAX,
);

test.skipIf(!hasRelease)(
  `an old node installs and reads a snapshot whose large values lie outside the tables${reason}`,
  async () => {
    const flags = ["--segment-bytes", "256KiB", "--log-retain-bytes", "0"];
    const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, program: build?.main ?? "", flags });
    cluster = running;
    await running.replace(0, MAIN);
    await running.handOver(0);
    await running.kill(2);
    const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
    const values = keys.map((key) => key.padEnd(20_000, key));
    const writer = await running.client([0]);
    for (const [i, key] of keys.entries()) await writer.command("SET", key, values[i]!);
    await writer.command("FLUSH");
    writer.close();
    const shardOf = (node: number): string => join(running.dataOf(node), "shard-0000");
    const hasKept = (path: string) => readdirSync(path, { recursive: true }).some((name) => name.includes(".kept."));
    await until(() => hasKept(shardOf(0)));
    await running.restart(2);
    await running.caughtUp(0);
    expect(hasKept(shardOf(2))).toBe(true);
    await running.handOver(2);
    const reader = await running.client([2]);
    expect((await Promise.all(keys.map((key) => reader.command("GET", key)))).map(replyText)).toEqual(values);
    reader.close();
  },
  TEST_MS_MAX,
);

/** The first node is new. It names the others as old, and takes a shared setting without sending them what they do not know. */
async function expectOldNeighbours(running: TestCluster): Promise<void> {
  const client = await running.client([0]);
  expect(replyText(await client.command("CONFIG", "SET", "rateDelayMs", "900"))).toBe("OK");
  let problems: (string | null)[];
  do problems = JSON.parse(replyText(await client.command("REPORT", "FIGURES"))).nodes.map(({ problem }) => problem);
  while (problems.includes("unreachable"));
  expect(problems).toEqual([null, "outdated", "outdated"]);
  client.close();
}

/** Waits until every node says that all features are agreed. */
async function agreed(running: TestCluster): Promise<void> {
  for (const node of running.nodes) {
    await until(async () => {
      const { features = [] } = (await running.status(node)) ?? {};
      return features.length > 0 && features.every((feature) => feature.agreed);
    });
  }
}
