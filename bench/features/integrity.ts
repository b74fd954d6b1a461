/**
 * A ledger and a state bucket, each beside a plain bucket on a second node or cluster. Rates are medians of alternating
 * rounds with 50 clients and values of 100 bytes.
 *
 *   ledger    SET NX of new keys
 *   disk      the tables of records of 1 KB, after a flush and a compaction
 *   state     SET of existing keys
 *   memory    the memory of a key before and after overwrites, and the size of proofs
 *   restart   the time from the start of the process to the first GET, and to the first PROVE
 *
 *   bun bench/features/integrity.ts [--only ledger,state] [--keys 1000000] [--overwrites 10000000] [--rounds 5] [--nodes 1]
 */
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";
import { RespPeer } from "../../test/cluster/changes/resp-peer.ts";
import { memoryBytes, untilIdle } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, medians, takeTurns } from "../support/turns.ts";

const VALUE = "v".repeat(100);
const DISK_RECORDS = 100_000;
const PROOF_COUNT = 1000;
/** The requests of one round, by the depth of the pipelines. */
const REQUESTS = { 1: 30_000, 16: 150_000 };
const { values } = parseArgs({
  options: {
    only: { type: "string", default: "ledger,disk,state,memory,restart" },
    keys: { type: "string", default: "1000000" },
    overwrites: { type: "string", default: "10000000" },
    rounds: { type: "string", default: "5" },
    nodes: { type: "string", default: "1" },
  },
});
const keyCount = Number(values.keys);
const rounds = Number(values.rounds);
const wants = (part: string): boolean => values.only.split(",").includes(part);
/** The keys of redis-benchmark. */
const keyOf = (i: number): string => `key:${String(i).padStart(12, "0")}`;

/** The first node leads, and its database 1 is the bucket. */
async function startWith(integrity: string): Promise<Nodes> {
  const nodes = await startNodes({ nodes: Number(values.nodes) });
  if (nodes.ports.length > 1) await nodes.cluster.handOver(0);
  await nodes.command(["BUCKET", "CREATE", "measured", "INTEGRITY", integrity]);
  await nodes.command(["BUCKET", "NUMBER", "measured", "1"]);
  return nodes;
}

async function connect({ ports }: Nodes): Promise<RespPeer> {
  const client = new RespPeer(ports[0]!);
  await client.ask("SELECT 1");
  return client;
}

async function fill(nodes: Nodes, count: number, nextValue: () => string): Promise<void> {
  using client = await connect(nodes);
  for (let first = 0; first < count; first += 1000) {
    const pairs = Array.from({ length: Math.min(1000, count - first) }, (_, i) => `${keyOf(first + i)} ${nextValue()}`);
    const reply = await client.ask(`MSET ${pairs.join(" ")}`);
    if (reply !== "OK") throw new Error(reply);
  }
}

async function shardFigure(nodes: Nodes, name: string): Promise<number> {
  return Number(new RegExp(`\\b${name}=(\\d+)`).exec(await nodes.command(["INFO", "shards"]))![1]);
}

async function compareRates(name: string, pair: readonly Nodes[], command: string, keys: number): Promise<void> {
  const printRow = printTable(name.padEnd(16), "plain /s", "with it /s", "ratio", "plain µs", "with it µs");
  for (const [depth, requests] of Object.entries(REQUESTS)) {
    const samples = await takeTurns(pair, 1 + rounds, async (nodes) => {
      const figures = await redisBenchmark(nodes, { command, requests, depth: Number(depth), keys, database: 1 });
      await untilIdle(nodes.pids);
      return figures;
    });
    const [plain, hashed] = samples.map((all) => medians(all.slice(1)));
    const ratio = median(samples[1]!.map(({ rate }, round) => rate / samples[0]![round]!.rate).slice(1));
    printRow(`${depth} deep`, plain!.rate, hashed!.rate, ratio, plain!.micros, hashed!.micros);
  }
}

async function measureDisk(pair: readonly Nodes[]): Promise<void> {
  const bytes: number[] = [];
  for (const nodes of pair) {
    await fill(nodes, DISK_RECORDS, () => randomBytes(768).toString("base64"));
    for (const command of ["FLUSH", "MERGE"]) await nodes.command([command]);
    bytes.push((await shardFigure(nodes, "table_bytes")) / DISK_RECORDS);
  }
  printTable("disk of a record", "plain bytes", "ledger bytes", "ratio")("1 KB", ...bytes, bytes[1]! / bytes[0]!);
}

async function measureMemory(state: Nodes): Promise<void> {
  const printRow = printTable("memory of a key         ", "trie bytes", "process MB");
  const print = async (when: string): Promise<void> => {
    await untilIdle(state.pids);
    printRow(when, (await shardFigure(state, "state_bytes")) / keyCount, memoryBytes(state.pids[0]!, "RssAnon") / 1e6);
  };
  await print("before overwrites");
  for (const half of ["half of them", "all of them"]) {
    const requests = Number(values.overwrites) / 2;
    await redisBenchmark(state, { command: "set", requests, depth: 16, keys: keyCount, database: 1 });
    await print(`after ${half}`);
  }
  using client = await connect(state);
  const printSize = printTable("path of a proof ", "mean bytes", "most bytes", "mean as JSON", "most as JSON");
  for (const [name, first] of Object.entries({ present: 0, absent: keyCount })) {
    const sizes: number[][] = [[], []];
    for (let i = first; i < first + PROOF_COUNT; i++) {
      const { path } = JSON.parse(await client.ask(`PROVE ${keyOf(i)}`));
      sizes[0]!.push(32 * path.length);
      sizes[1]!.push(JSON.stringify(path).length);
    }
    printSize(name, ...sizes.flatMap((all) => [all.reduce((a, b) => a + b) / all.length, Math.max(...all)]));
  }
}

/** `last` is repeated until it succeeds. */
async function restart(nodes: Nodes, last: string): Promise<Record<"getMs" | "lastMs" | "megabytes", number>> {
  await Promise.all(nodes.cluster.nodes.map((node) => nodes.cluster.end(node, "SIGTERM")));
  const beganMs = performance.now();
  await Promise.all(nodes.cluster.nodes.map((node) => nodes.cluster.restart(node)));
  using client = await connect(nodes);
  const timeOf = async (command: string): Promise<number> => {
    for (let attempt = 0; attempt < 20; attempt++)
      if (!/^[A-Z]+ /.test(await client.ask(`${command} ${keyOf(1)}`))) return performance.now() - beganMs;
    throw new Error(`${command} fails after a restart`);
  };
  const times = { getMs: await timeOf("GET"), lastMs: await timeOf(last) };
  await untilIdle(nodes.pids);
  return { ...times, megabytes: memoryBytes(nodes.pids[0]!, "RssAnon") / 1e6 };
}

async function measureRestarts(plain: Nodes, state: Nodes): Promise<void> {
  const printRow = printTable("restart            ", "plain GET ms", "state GET ms", "PROVE ms", "ratio", "more MB");
  for (const when of ["with a log", "after a flush"]) {
    if (when === "after a flush") for (const nodes of [plain, state]) await nodes.command(["FLUSH"]);
    const samples = await takeTurns([plain, state], rounds, (nodes) =>
      restart(nodes, nodes === state ? "PROVE" : "GET"),
    );
    const [before, after] = samples.map((all) => medians(all));
    const ratio = after!.lastMs / before!.getMs;
    printRow(when, before!.getMs, after!.getMs, after!.lastMs, ratio, after!.megabytes - before!.megabytes);
  }
}

for (const part of ["ledger", "disk"].filter(wants)) {
  using plain = await startWith("none");
  using ledger = await startWith("ledger");
  if (part === "disk") await measureDisk([plain, ledger]);
  else await compareRates("ledger, SET NX", [plain, ledger], `SET key:__rand_int__ ${VALUE} NX`, 2 ** 31 - 1);
}
if (["state", "memory", "restart"].some(wants)) {
  using plain = await startWith("none");
  using state = await startWith("state");
  for (const nodes of [plain, state]) await fill(nodes, keyCount, () => VALUE);
  await untilIdle([...plain.pids, ...state.pids]);
  if (wants("state")) await compareRates("state, SET", [plain, state], "set", keyCount);
  if (wants("restart")) await measureRestarts(plain, state);
  if (wants("memory")) await measureMemory(state);
}
