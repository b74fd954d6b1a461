/**
 * Single commands on many members, beside Valkey, with default settings: medians of alternating rounds.
 *
 * A shard does nothing else during a command, so the time to its answer bounds the time for which it holds the shard.
 * The processor time is that of all threads, until the answer.
 *
 *   bun bench/features/large-collections.ts [--rounds 3] [--only zunionstore,zremrange]
 */
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { threadTimes, untilIdle } from "../support/processes.ts";
import { type Server, startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const PART_MEMBERS = 5_000;
/** A trim needs a fresh collection in each round, so it has fewer rounds than a STORE. */
const STORE_ROUNDS_FACTOR = 3;

interface Load {
  readonly type: keyof typeof ADDING;
  readonly memberCount: number;
  /** They run in this order on one key. */
  readonly commands: readonly string[];
}

const memberOf = (n: number): string => `member:${String(n).padStart(8, "0")}`;

const ADDING = {
  zset: (numbers: number[]) => [["zadd", "key", ...numbers.flatMap((n) => [n, memberOf(n)])]],
  set: (numbers: number[]) => [["sadd", "key", ...numbers.map(memberOf)]],
  list: (numbers: number[]) => [["rpush", "key", ...numbers.map(memberOf)]],
  stream: (numbers: number[]) => numbers.map((n) => ["xadd", "key", `${n + 1}-0`, "field", memberOf(n)]),
};

const LOADS: Record<string, Load> = {
  zunionstore: { type: "zset", memberCount: 100_000, commands: ["zunionstore target 1 key"] },
  sunionstore: { type: "set", memberCount: 100_000, commands: ["sunionstore target key"] },
  zremrange: {
    type: "zset",
    memberCount: 1_000_000,
    commands: ["zremrangebyrank key 0 1899", "zremrangebyscore key 100000 179999", "zremrangebyrank key 0 -1001"],
  },
  ltrim: { type: "list", memberCount: 1_000_000, commands: ["ltrim key 80000 -1", "ltrim key -1000 -1"] },
  xtrim: { type: "stream", memberCount: 200_000, commands: ["xtrim key minid 80001", "xtrim key maxlen 1000"] },
};

const { values } = parseArgs({ options: { rounds: { type: "string" }, only: { type: "string" } } });
const rounds = Number(values.rounds ?? 3);

using node = await startNodes();
using valkey = await startRedis(Bun.which("valkey-server") ? "valkey-server" : "redis-server", true);
const clients = new Map([node, valkey].map((server) => [server, new Redis({ port: server.ports[0] })]));

async function fill(server: Server, { type, memberCount }: Load): Promise<void> {
  const client = clients.get(server)!;
  await client.del("key");
  for (let first = 0; first < memberCount; first += PART_MEMBERS) {
    const numbers = Array.from({ length: PART_MEMBERS }, (_, i) => first + i);
    await Promise.all(ADDING[type](numbers).map(([name, ...args]) => client.call(String(name), args)));
  }
}

async function measure(server: Server, command: string): Promise<{ answerMs: number; processorMs: number }> {
  const [name, ...args] = command.split(" ");
  await clients.get(server)!.del("target");
  await untilIdle(server.pids);
  const before = threadTimes(server);
  const beganMs = performance.now();
  await clients.get(server)!.call(name!, args);
  const answerMs = performance.now() - beganMs;
  let micros = 0;
  for (const [thread, total] of threadTimes(server)) micros += total - (before.get(thread) ?? 0);
  return { answerMs, processorMs: micros / 1000 };
}

const print = printTable("command".padEnd(36), "members", "answer, ms", "processor, ms", `${valkey.name}, ms`, "ratio");
for (const [name, load] of Object.entries(LOADS)) {
  if (values.only?.split(",").includes(name) === false) continue;
  const isStore = name.endsWith("store");
  if (isStore) for (const server of clients.keys()) await fill(server, load);
  const turn = async (server: Server) => {
    if (!isStore) await fill(server, load);
    const figures = [];
    for (const command of load.commands) figures.push(await measure(server, command));
    return figures;
  };
  const turns = await takeTurns([node, valkey], isStore ? STORE_ROUNDS_FACTOR * rounds : rounds, turn);
  for (const [i, command] of load.commands.entries()) {
    const [ours, theirs] = turns.map((ofServer) => medians(ofServer.map((figures) => figures[i])));
    const ratio = ours.processorMs / theirs.processorMs;
    print(command, load.memberCount, ours.answerMs, ours.processorMs, theirs.processorMs, ratio);
  }
}
for (const client of clients.values()) client.disconnect();
