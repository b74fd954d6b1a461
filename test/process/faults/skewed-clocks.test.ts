/**
 * Wall clocks that are wrong, or are put right: what a later leader writes still replaces what an earlier one wrote by a clock
 * that was ahead of its own, and keys live as long as was said. Elections and reads do not look at the time of day.
 */
import { afterEach, expect, test } from "bun:test";
import { type Reply, replyText } from "../../../src/cli/resp/reply.ts";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { RecordedClients } from "../recorded-clients.ts";
import { TestCluster } from "../test-cluster.ts";
import { until } from "../../until.ts";

const AHEAD = 0;
const BEHIND = 1;
const HOUR_MS = 3_600_000;
const WRITES = 60;
const TEN_MINUTES_MS = 600_000;
const LIFE_MS = 1000;
/** For a machine that has much else to do. */
const LATE_MS_MAX = 5000;
const CLOSE_S = 5;

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

test("an hour ahead and an hour behind: newer writes win whoever leads, and all is linearizable", async () => {
  const running = await TestCluster.start({
    nodes: 3,
    shards: 1,
    workers: 0,
    flags: ["--election-ms", "600"],
    clockSkewMs: new Map([
      [AHEAD, HOUR_MS],
      [BEHIND, -HOUR_MS],
    ]),
  });
  cluster = running;
  // The skew is there: a node tells the time as it has it.
  const hours: number[] = [];
  for (const node of running.nodes) hours.push(await hoursOff(running, node));
  expect(hours).toEqual([1, -1, 0]);

  const clients = new RecordedClients(running, {
    clients: 6,
    keyPrefix: "",
    registers: 3,
    counters: 2,
    seed: 1,
    thinkMsMax: 8,
    replyTimeoutMs: 2_000,
    onWritten: () => undefined,
  });
  for (const leader of [AHEAD, BEHIND]) {
    await running.handOver(leader);
    await clients.written(WRITES);
    await running.kill(leader);
    await running.leader();
    await clients.written(WRITES);
    await running.restart(leader);
  }
  const { wrong, undecidedCount } = await clients.verdict();
  expect(wrong).toEqual([]);
  expect(undecidedCount).toBe(0);
});

test("a time to live set through a follower is as long as was said, though the leader's clock is ahead", async () => {
  const running = await startLedBy(AHEAD, 5000);
  const follower = await running.client([BEHIND]);
  // The shard's newest stamp is older than the key is to live: only the leader's clock tells what time it is there.
  await Bun.sleep(LIFE_MS + 500);
  await expectLife(follower, LIFE_MS);
  follower.close();
});

test("when a clock that was an hour ahead is put right, keys live as long as was said, whoever leads", async () => {
  const running = await startLedBy(AHEAD, HOUR_MS);
  const [leader, follower] = [await running.client([AHEAD]), await running.client([BEHIND])];
  expect(await leader.command("SET", "before", "1", "PX", String(TEN_MINUTES_MS))).toMatchObject({ text: "OK" });
  running.setClock(AHEAD, 0);
  await until(async () => (await hoursOff(running, AHEAD)) === 0);

  const end = Math.round((Date.now() + TEN_MINUTES_MS) / 1000);
  for (const [key, client] of [["leader", leader] as const, ["follower", follower] as const]) {
    await expectLife(client, LIFE_MS);
    expect(await client.command("SET", key, "1", "EXAT", String(end))).toMatchObject({ text: "OK" });
  }
  const ends = async (): Promise<readonly number[]> => {
    const keys = ["before", "leader", "follower"];
    return Promise.all(keys.map(async (key) => integer(await follower.command("EXPIRETIME", key)) - end));
  };
  for (const differs of await ends()) expect(Math.abs(differs)).toBeLessThanOrEqual(CLOSE_S);
  leader.close();
  await running.kill(AHEAD);
  await running.leader();
  for (const differs of await ends()) expect(Math.abs(differs)).toBeLessThanOrEqual(CLOSE_S);
  follower.close();
});

test("reports that arrive late are not taken for a wrong clock", async () => {
  const running = await startLedBy(AHEAD, 0);
  const [leader, follower] = [await running.client([AHEAD]), await running.client([BEHIND])];
  const endMs = Date.now() + TEN_MINUTES_MS;
  await leader.command("SET", "k", "1", "PXAT", String(endMs));
  // More than three reports wait in the follower's socket.
  running.signal(BEHIND, "SIGSTOP");
  await Bun.sleep(4500);
  running.signal(BEHIND, "SIGCONT");
  expect(integer(await follower.command("PEXPIRETIME", "k"))).toBe(endMs);
  leader.close();
  follower.close();
  expect((await running.end(BEHIND, "SIGKILL")).errors).not.toContain("wall clock");
});

test("a follower notices that its clock is half a second ahead of the leader's, and shows it", async () => {
  const clockSkewMs = new Map([[2, 500]]);
  const running = await TestCluster.start({ nodes: 3, founders: 2, shards: 1, workers: 0, clockSkewMs });
  cluster = running;
  await running.restart(2);
  const follower = await running.client([2]);
  const behindMs = async () =>
    Number(/clock_behind_ms:(-?\d+)/.exec(replyText(await follower.command("INFO", "all")) ?? "")?.[1]);
  await until(async () => (await behindMs()) !== 0);
  expect(await behindMs()).toBeLessThan(-450);
  follower.close();
});

/** Three nodes, of which one has a clock that is ahead, and leads. */
async function startLedBy(node: number, aheadMs: number): Promise<TestCluster> {
  const clockSkewMs = new Map([[node, aheadMs]]);
  const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, clockSkewMs });
  cluster = running;
  await running.handOver(node);
  return running;
}

/** Sets a key for so long, and sees it live and end. */
async function expectLife(client: RespClient, ms: number): Promise<void> {
  const beganMs = performance.now();
  const [set, left] = await Promise.all([
    client.command("SET", "brief", "1", "PX", String(ms)),
    client.command("PTTL", "brief"),
  ]);
  expect(set).toMatchObject({ text: "OK" });
  expect(integer(left)).toBeWithin(1, ms + 100);
  while ((await client.command("GET", "brief")).kind !== "null") {
    expect(performance.now() - beganMs).toBeLessThan(ms + LATE_MS_MAX);
    await Bun.sleep(20);
  }
  expect(performance.now() - beganMs).toBeGreaterThan(ms - 100);
}

function integer(reply: Reply): number {
  return Number(replyText(reply));
}

async function hoursOff(running: TestCluster, node: number): Promise<number> {
  const client = await running.client([node]);
  const reply: Reply = await client.command("TIME");
  client.close();
  const seconds = reply.kind === "array" ? Number(replyText(reply.items[0]!)) : Number.NaN;
  return Math.round((seconds * 1000 - Date.now()) / HOUR_MS) + 0;
}
