/**
 * Quorum buckets beside a Raft bucket in one cluster of three nodes.
 *
 *   rates    SET and GET with 50 clients and values of 100 bytes, in medians of alternating rounds. The clients use the
 *            leader of the Raft bucket, and then all nodes.
 *   sweep    the bytes that the nodes send while they sweep equal keys, and their memory as keys and hints grow
 *
 *   bun bench/features/quorum.ts [--only rates,sweep] [--rounds 5] [--keys 1000000]
 */
import { parseArgs } from "node:util";
import { RespPeer } from "../../test/cluster/changes/resp-peer.ts";
import { memoryBytes, outputOf, processorMicros, untilIdle } from "../support/processes.ts";
import { type RedisLoad, redisBenchmark } from "../support/redis-benchmark.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, medians, takeTurns } from "../support/turns.ts";

const VALUE = "v".repeat(100);
const keyOf = (i: number): string => `new:${String(i).padStart(12, "0")}`;
/** The requests of one round, by the depth of the pipelines. */
const REQUESTS = { 1: 20_000, 16: 100_000 };
/** The options of the buckets that the databases 1, 2 and 3 select. */
const BUCKETS = { raft: "", quorum: "CONSISTENCY quorum", one: "CONSISTENCY quorum READ one WRITE one" };
const { values } = parseArgs({
  options: {
    only: { type: "string", default: "rates,sweep" },
    rounds: { type: "string", default: "5" },
    keys: { type: "string", default: "1000000" },
  },
});

/** Divides the clients and requests among the first `nodeCount` nodes. */
async function load(nodes: Nodes, nodeCount: number, work: RedisLoad): Promise<{ rate: number; micros: number }> {
  const share = { ...work, clients: Math.ceil(50 / nodeCount), requests: Math.ceil(work.requests / nodeCount) };
  const before = processorMicros(nodes.pids);
  const parts = await Promise.all(
    nodes.cluster.nodes.slice(0, nodeCount).map((node) => redisBenchmark(nodes, { ...share, node })),
  );
  const micros = (processorMicros(nodes.pids) - before) / work.requests;
  await untilIdle(nodes.pids);
  return { rate: nodeCount * Math.min(...parts.map(({ rate }) => rate)), micros };
}

async function compareRates(nodes: Nodes, nodeCount: number): Promise<void> {
  const title = nodeCount === 1 ? "on the leader" : "on all nodes";
  const printRow = printTable(title.padEnd(14), "Raft /s", "QUORUM", "ONE", "Raft µs", "QUORUM µs", "ONE µs");
  for (const command of ["set", "get"]) {
    for (const [depth, requests] of Object.entries(REQUESTS)) {
      const work = { command, requests: command === "get" ? 2 * requests : requests, depth: Number(depth) };
      const samples = await takeTurns([1, 2, 3], 1 + Number(values.rounds), (database) =>
        load(nodes, nodeCount, { ...work, database }),
      );
      const [raft, ...others] = samples.map((all) => all.slice(1));
      const ratios = others.map((all) => median(all.map(({ rate }, round) => rate / raft![round]!.rate)));
      const micros = [raft!, ...others].map((all) => medians(all).micros);
      printRow(`${command} ${depth} deep`, medians(raft!).rate, ...ratios, ...micros);
    }
  }
}

async function fill(nodes: Nodes, first: number, count: number): Promise<void> {
  using client = new RespPeer(nodes.ports[0]!);
  await client.ask("USE quorum");
  for (let at = first; at < first + count; at += 1000) {
    const reply = await client.ask(
      `MSET ${Array.from({ length: 1000 }, (_, i) => `${keyOf(at + i)} ${VALUE}`).join(" ")}`,
    );
    if (reply !== "OK") throw new Error(reply);
  }
}

/** The bytes of requests and answers that all nodes have sent to replicas. */
async function sentBytesOf({ cluster }: Nodes): Promise<number> {
  const pages = await Promise.all(
    cluster.nodes.map(async (node) => (await fetch(`http://${cluster.httpAddressOf(node)}/metrics`)).text()),
  );
  return pages.reduce((sum, page) => sum + Number(/^envelopedb_quorum_sent_bytes_total\S* (.*)$/m.exec(page)![1]), 0);
}

async function measureSweep(nodes: Nodes): Promise<void> {
  const keyCount = Number(values.keys);
  const printRow = printTable("keys".padEnd(28), "MB of n1");
  const noteMemory = async (what: string): Promise<void> => {
    for (const command of ["FLUSH", "MERGE"]) await nodes.command([command]);
    await untilIdle(nodes.pids);
    printRow(what, memoryBytes(nodes.pids[0]!, "RssAnon") / 1e6);
  };
  for (const half of [0, 1]) {
    await fill(nodes, (half * keyCount) / 2, keyCount / 2);
    await noteMemory(`${((half + 1) * keyCount) / 2}`);
  }
  const repair = () =>
    outputOf([process.execPath, "src/main.ts", "cluster", "repair", "--target", `127.0.0.1:${nodes.ports[0]}`]);
  await repair();
  const before = await sentBytesOf(nodes);
  await repair();
  const sentBytes = (await sentBytesOf(nodes)) - before;
  await noteMemory("after two sweeps");
  await nodes.cluster.kill(2);
  for (const half of [1, 2]) {
    await fill(nodes, (half * keyCount) / 2 + keyCount / 2, keyCount / 2);
    await noteMemory(`and ${(half * keyCount) / 2} with hints`);
  }
  const share = (100 * sentBytes) / (keyCount * (keyOf(0).length + VALUE.length));
  console.log(
    `The sweeps of all nodes sent ${sentBytes} bytes: ${share.toFixed(2)} % of one copy of the keys and values.`,
  );
}

using nodes = await startNodes({ nodes: 3 });
await nodes.cluster.handOver(0);
for (const [place, [name, options]] of Object.entries(BUCKETS).entries()) {
  await nodes.command(`BUCKET CREATE ${name} ${options}`.trim().split(" "));
  await nodes.command(["BUCKET", "NUMBER", name, String(place + 1)]);
}
if (values.only.includes("rates")) for (const nodeCount of [1, 3]) await compareRates(nodes, nodeCount);
if (values.only.includes("sweep")) await measureSweep(nodes);
