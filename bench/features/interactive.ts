/**
 * What a transfer between two accounts costs in each kind of transaction, as a multiple of one put. One client, one node with four
 * shards, the median of seven alternating rounds.
 *
 *   bun bench/features/interactive.ts
 */
import { connect, type Transaction } from "../../src/client.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const ROUNDS = 7;
const CALLS = 200;

type Pair = readonly [from: string, to: string];

using node = await startNodes({ shards: 4 });
await using db = await connect({ nodes: [node.cluster.targets] });
const accounts = db.bucket<number>("0");

async function transfer(tx: Transaction, [from, to]: Pair): Promise<void> {
  const own = tx.bucket(accounts);
  const [a = 0, b = 0] = await own.getMany([from, to]);
  await Promise.all([own.put(from, a - 1), own.put(to, b + 1)]);
}

const ways: Readonly<Record<string, (keys: Pair) => PromiseLike<unknown>>> = {
  put: ([key]) => accounts.put(key, 1),
  "atomic batch": ([from, to]) => accounts.batch().increment(from, -1).increment(to).commit({ atomic: true }),
  "interactive, reads only": (keys) => db.transaction((tx) => tx.bucket(accounts).getMany(keys)),
  "interactive, one shard": ([from, to]) => db.transaction((tx) => transfer(tx, [`{t}${from}`, `{t}${to}`])),
  interactive: (keys) => db.transaction((tx) => transfer(tx, keys)),
  "interactive, tx.lock": (keys) =>
    db.transaction((tx) => tx.lock(keys, { bucket: accounts }).then(() => transfer(tx, keys))),
};

const samples = await takeTurns(Object.values(ways), ROUNDS, async (way) => {
  const startMs = performance.now();
  for (let i = 0; i < CALLS; i++) await way([`from${i}`, `to${i}`]);
  return (performance.now() - startMs) / CALLS;
});
const times = samples.map(median);
const printRow = printTable("way".padEnd(24), "ms", "× put");
for (const [i, name] of Object.keys(ways).entries()) printRow(name, times[i]!, times[i]! / times[0]!);
