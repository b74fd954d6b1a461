/** WATCH of an absent key: what other clients did to it until EXEC counts, whichever node each of them is connected to. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { REDIS_SERVER, startRedis } from "./differential/redis-process.ts";
import { ELECTION_MS, TestCluster } from "./test-cluster.ts";
import { atFullScale } from "../scale.ts";

const TEST_MS_MAX = 180_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 1 });
}, TEST_MS_MAX);
afterAll(() => cluster.stop());

/** Whether EXEC is carried out, and the commands of another client between WATCH and EXEC. `k` is watched and absent. */
type Case = readonly [carriedOut: boolean, ...commands: string[]];

const REDIS_CASES: readonly Case[] = [
  [true],
  [true, "DEL k", "EXPIRE k 10", "SET k 1 XX", "GETDEL k", "SETRANGE k 0 ''", "SET other 1"],
  [false, "SET k 1", "DEL k"],
  [false, "SET k 1 PX 1", "PING"],
  [false, "INCR k", "GETDEL k"],
  [false, "APPEND k x", "UNLINK k"],
  [false, "SETRANGE k 3 x", "DEL k"],
  [false, "SETBIT k 3 1", "DEL k"],
  [false, "BITFIELD k SET u8 0 1", "DEL k"],
  [false, "SET other 1", "BITOP NOT k other", "DEL k"],
  [false, "SET other 1", "RENAME other k", "RENAME k other"],
  [false, "SET other 1", "COPY other k", "DEL k"],
  [false, "MSETNX k 1 another 1", "DEL k another"],
  [false, "MULTI", "SET k 1", "DEL k", "EXEC"],
  [false, "SET k 1", "FLUSHDB"],
  [true, "SET other 1", "FLUSHDB"],
  [false, "SET other 1", "FLUSHDB", "SET k 1", "DEL k"],
];
/** Only Valkey has the commands of the last case. */
const CASES: readonly Case[] = [...REDIS_CASES, [true, "SET k 1 IFEQ 1", "DELIFEQ k 1"]];

async function text(client: RespClient, line: string): Promise<string> {
  const words = line.split(" ").map((word) => (word === "''" ? "" : word));
  const reply = await client.command(...(words as [string, ...string[]]));
  if (reply.kind === "error") throw new Error(`${line}: ${reply.code} ${reply.message}`);
  return reply.kind;
}

/** Whether EXEC is carried out, in each case. */
async function outcomes(cases: readonly Case[], watcher: RespClient, other: RespClient): Promise<readonly boolean[]> {
  const found: boolean[] = [];
  for (const [, ...commands] of cases) {
    await text(other, "DEL k other another");
    await text(watcher, "WATCH k");
    for (const command of commands) await text(other, command);
    await Bun.sleep(2);
    await text(watcher, "MULTI");
    await text(watcher, "SET done 1");
    found.push((await text(watcher, "EXEC")) === "array");
  }
  return found;
}

const expected = (cases: readonly Case[]): boolean[] => cases.map(([carriedOut]) => carriedOut);

test(
  "EXEC answers nil if the key was made since, through the leader and through followers",
  async () => {
    const leader = await cluster.leader();
    const follower = (leader + 1) % 3;
    for (const [watching, writing] of [
      [leader, leader],
      ...atFullScale([follower, leader], [leader, follower]),
      [follower, (leader + 2) % 3],
    ] as const) {
      const [watcher, other] = [await cluster.client([watching]), await cluster.client([writing])];
      const places = `WATCH at n${watching + 1}, writes at n${writing + 1}`;
      expect(await outcomes(CASES, watcher, other), places).toEqual(expected(CASES));
      watcher.close();
      other.close();
    }
  },
  TEST_MS_MAX,
);

test.skipIf(REDIS_SERVER === null)("Redis answers the same", async () => {
  const redis = await startRedis();
  const open = () =>
    RespClient.connect({
      targets: parseTargets(`127.0.0.1:${redis.port}`),
      connectTimeoutMs: 5_000,
      replyTimeoutMs: 5_000,
      protocol: 2,
      bucket: null,
      onPush: () => undefined,
    });
  const [watcher, other] = [await open(), await open()];
  expect(await outcomes(REDIS_CASES, watcher, other)).toEqual(expected(REDIS_CASES));
  watcher.close();
  other.close();
  await redis.stop();
});

test("writes through the binary protocol count, and so does a bucket dropped and created again", async () => {
  const watcher = await cluster.client([0]);
  const database = await connect({ nodes: [`127.0.0.1:${cluster.clientPorts[1]}`] });
  await database.buckets.create("coupons");
  await text(watcher, "USE coupons");
  const changes = [
    async () => {
      await database.bucket("coupons").put("k", "1");
      await database.bucket("coupons").delete("k");
    },
    async () => {
      await database.buckets.drop("coupons");
      await database.buckets.create("coupons");
    },
  ];
  for (const change of changes) {
    await text(watcher, "WATCH k");
    await change();
    await text(watcher, "MULTI");
    await text(watcher, "SET done 1");
    expect(await text(watcher, "EXEC")).not.toBe("array");
  }
  await database.close();
  watcher.close();
});

test(
  "EXEC answers nil if another node leads since",
  async () => {
    const leader = await cluster.leader();
    const watcher = await cluster.client([(leader + 1) % 3]);
    await text(watcher, "WATCH k");
    await cluster.kill(leader);
    await cluster.leader(
      0,
      cluster.nodes.filter((node) => node !== leader),
    );
    await Bun.sleep(ELECTION_MS / 10);
    await text(watcher, "MULTI");
    await text(watcher, "SET done 1");
    expect(await text(watcher, "EXEC")).not.toBe("array");
    watcher.close();
  },
  TEST_MS_MAX,
);
