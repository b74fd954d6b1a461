/** Interactive transactions on three real nodes with four shards, while a leader is killed. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type Transaction } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { textClient, until } from "../../cluster/interactive/text-client.ts";
import { newSeed } from "../../seed.ts";
import { TestCluster } from "../test-cluster.ts";
import { scaled } from "../../scale.ts";

const TRANSFERS = scaled(5_000);
const CLIENTS = 64;
const AUDITS_MIN = 4;
const ACCOUNTS = Array.from({ length: 1_000 }, (_, i) => `account:${i}`);
const BALANCE = 100;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 4, workers: 0 });
});
afterAll(() => cluster.stop());

async function total(tx: Transaction): Promise<number> {
  let sum = 0;
  for await (const { value } of tx.bucket<number>("0").scan({ prefix: "account:" })) sum += value;
  return sum;
}

test(`a failover during ${TRANSFERS} transfers: each is done once, every sum is right, no lock is left`, async () => {
  const random = new Random(newSeed());
  const nodes = cluster.targets.split(",");
  await using db = await connect({ nodes, timeoutMs: 60_000 });
  const expected = new Map(ACCOUNTS.map((key) => [key, BALANCE]));
  await db.bucket("0").putMany(expected);
  const sums: number[] = [];
  let ended = 0;
  let isKilled = false;
  // On any machine, the transfers last until the kill and the audits have happened among them.
  const isOver = (): boolean => ended >= TRANSFERS && isKilled && sums.length >= AUDITS_MIN;
  const transfers = async (): Promise<void> => {
    for (; !isOver(); ended++) {
      const first = random.below(ACCOUNTS.length);
      const [from, to] = [ACCOUNTS[first]!, ACCOUNTS[(first + random.between(1, 50)) % ACCOUNTS.length]!];
      const [amount, isLocking] = [random.between(1, 9), random.chance(0.2)];
      await db.transaction(async (tx) => {
        const accounts = tx.bucket<number>("0");
        if (isLocking) await tx.lock([from, to]);
        const [a, b] = await accounts.getMany([from, to]);
        await Promise.all([accounts.put(from, a! - amount), accounts.put(to, b! + amount)]);
      });
      expected.set(from, expected.get(from)! - amount).set(to, expected.get(to)! + amount);
    }
  };
  const audits = async (): Promise<void> => {
    for (; !isOver(); await Bun.sleep(50)) await db.transaction(async (tx) => sums.push(await total(tx)));
  };
  const failover = async (): Promise<number> => {
    await until(() => ended > TRANSFERS / 4);
    const leader = await cluster.leader();
    // Only their leases can end these locks in the shards of the other leaders.
    using abandoned = textClient(nodes[leader]!);
    await abandoned("BEGIN TIMEOUT 600000");
    expect(await abandoned("LOCK EXCLUSIVE a b c d e f g h i j k l")).toBe("OK");
    await cluster.kill(leader);
    isKilled = true;
    return leader;
  };
  const [killed] = await Promise.all([failover(), audits(), ...Array.from({ length: CLIENTS }, transfers)]);

  expect(new Set(sums)).toEqual(new Set([ACCOUNTS.length * BALANCE]));
  expect(await db.bucket("0").getMany(ACCOUNTS)).toEqual([...expected.values()]);
  using survivor = textClient(nodes[(killed + 1) % nodes.length]!);
  await until(async () => (await survivor.locks()).length === 0);
});
