/** Health, status and log of a node that is cut off, or whose peers are gone. */
import { afterEach, expect, test } from "bun:test";
import { replyText } from "../../src/cli/resp/reply.ts";
import { TestCluster } from "./test-cluster.ts";
import { until } from "../until.ts";

const NODES = [0, 1, 2];

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

interface Service {
  readonly shards: readonly { readonly leader: string | null; readonly role: string; readonly readable: boolean }[];
  readonly members: readonly { readonly unreachableSince: string | null }[];
}

/** The source of /health (test/cli/http-port.test.ts). */
async function serviceOf(running: TestCluster, node: number): Promise<Service | null> {
  return (await running.status(node)) as unknown as Service | null;
}

async function isServed(running: TestCluster, node: number): Promise<boolean> {
  return (await serviceOf(running, node))?.shards.every(({ readable }) => readable) === true;
}

test("a follower that is cut off is not healthy, names no leader, and says whom it cannot reach and since when", async () => {
  const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, linked: true });
  cluster = running;
  const isHealthy = (node: number): Promise<boolean> => isServed(running, node);
  for (const node of NODES) await until(() => isHealthy(node));
  const leader = await running.leader();
  const [cutOff = 0, other = 0] = NODES.filter((node) => node !== leader);
  const beforeMs = Date.now();
  for (const link of running.links.around(cutOff)) link.cut();
  await until(async () => !(await isHealthy(cutOff)));
  // It follows until its patience is over.
  await until(async () => (await running.status(cutOff))?.shards[0]?.role === "preCandidate");
  expect((await running.status(cutOff))?.shards[0]).toMatchObject({ leader: null, readable: false, writable: false });
  expect([await isHealthy(leader), await isHealthy(other)]).toEqual([true, true]);

  const sinceOf = async (node: number): Promise<(string | null)[]> =>
    (await serviceOf(running, node))?.members.map(({ unreachableSince }) => unreachableSince) ?? [];
  await until(async () => (await sinceOf(cutOff)).filter((since) => since !== null).length === 2);
  for (const since of await sinceOf(cutOff)) {
    if (since !== null) expect(Date.parse(since)).toBeGreaterThanOrEqual(beforeMs);
  }
  const client = await running.client([cutOff]);
  expect(replyText(await client.command("INFO", "envelopedb"))).toMatch(/name=n\d,.*unreachable_since=\d{4}-/);
  client.close();
  // Long enough for the log.
  await Bun.sleep(6_500);
  running.links.heal();
  await until(() => isHealthy(cutOff));
  await until(async () => (await sinceOf(cutOff)).every((since) => since === null));
  const { errors } = await running.end(cutOff, "SIGTERM");
  const lines = errors.split("\n").filter((line) => line.includes("a member cannot be reached"));
  expect(lines.map((line) => (JSON.parse(line) as { peer: string }).peer).sort()).toEqual(
    [leader, other].map((node) => `n${node + 1}`).sort(),
  );
});

test("a leader that is dead is named by nobody, not even by a node without a replica of its shard", async () => {
  const flags = ["--replication-factor", "1"];
  const running = await TestCluster.start({ nodes: 2, shards: 1, workers: 0, flags });
  cluster = running;
  const votersOf = async (node: number): Promise<readonly string[]> =>
    (await running.status(node))?.shards[0]?.voters ?? [];
  for (const node of running.nodes) await until(async () => (await votersOf(node)).length === 1);
  const leader = await running.leader();
  const others = running.nodes.filter((node) => node !== leader);
  for (const node of others) await until(() => isServed(running, node));
  expect((await running.status(others[0] ?? 0))?.shards[0]?.leader).toBe(`n${leader + 1}`);
  await running.kill(leader);
  for (const node of others) {
    await until(async () => !(await isServed(running, node)));
    expect((await running.status(node))?.shards[0]).toMatchObject({ leader: null, readable: false });
  }
});
