/**
 * The cost of idle connections: the memory of thousands of them in one node's process, the duration of a PING on one of them, and
 * the throughput of a thousand active ones with and without them.
 *
 *   ulimit -n 20000; bun bench/ports/connections.ts [--idle 10000] [--active 1000] [--shards 1] [--workers 0]
 *                                             [--requests 200000] [--rounds 3]
 *
 * The active ones are redis-benchmark's (Debian: redis-tools): SETs and GETs of 100 bytes, one at a time. This process holds the
 * idle ones and pings one at a time. Memory is that of the process (VmRSS) and of its heap (INFO), after all work has ended,
 * without the kernel's memory for sockets.
 */
import { parseArgs } from "node:util";
import { build } from "hdr-histogram-js";
import { memoryBytes } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

const OPENED_AT_ONCE = 200;
const REST_MS = 5_000;
const PING_PAUSE_MS = 2;
const PING = "*1\r\n$4\r\nPING\r\n";

const { values } = parseArgs({
  options: {
    idle: { type: "string", default: "10000" },
    active: { type: "string", default: "1000" },
    shards: { type: "string", default: "1" },
    workers: { type: "string", default: "0" },
    requests: { type: "string", default: "200000" },
    rounds: { type: "string", default: "3" },
  },
});
const idleCount = Number(values.idle);
const flags = ["--connections-max", String(idleCount + Number(values.active) + 100), "--compactors", "0"];
const shape = { shards: Number(values.shards), workers: Number(values.workers), flags };

interface Idle {
  readonly socket: Bun.Socket<undefined>;
  answered: (() => void) | null;
}

using node = await startNodes(shape);
const port = node.ports[0]!;
await costs();
await load();
const print = printTable("idle", "SET/s", "p50 ms", "p99 ms", "GET/s", "p50 ms", "p99 ms", "PING p50 ms", "p99 ms");
for (let round = 0; round < Number(values.rounds); round++) {
  await measure([]);
  const idle = await open();
  await measure(idle);
  close(idle);
}

/** Memory of an idle connection, before and after its first SET and GET, in a node without other work. */
async function costs(): Promise<void> {
  await Bun.sleep(REST_MS);
  const before = await memory();
  const idle = await open();
  await Bun.sleep(REST_MS);
  const unused = await memory();
  for (const one of idle) await ask(one, `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100\r\n${"v".repeat(100)}\r\n`);
  for (const one of idle) await ask(one, "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
  await Bun.sleep(REST_MS);
  const used = await memory();
  const each = (now: number, then: number): string => `${((now - then) / idleCount / 1024).toFixed(1)} KiB`;
  for (const [what, now] of [
    ["unused", unused],
    ["used once", used],
  ] as const) {
    console.log(
      `an idle connection, ${what}: ${each(now.rss, before.rss)}, of its heap ${each(now.heap, before.heap)}`,
    );
  }
  close(idle);
}

/** Prints one line: the throughput of the active connections, and the duration of a PING on an idle one meanwhile. */
async function measure(idle: readonly Idle[]): Promise<void> {
  const histogram = build();
  let isLoaded = true;
  const loaded = load().finally(() => {
    isLoaded = false;
  });
  for (let i = 0; isLoaded && idle.length > 0; i = (i + 7919) % idle.length) {
    const startedMs = performance.now();
    await ask(idle[i]!, PING);
    histogram.recordValue(Math.round((performance.now() - startedMs) * 1000));
    await Bun.sleep(PING_PAUSE_MS);
  }
  const pings = idle.length === 0 ? [] : [50, 99].map((share) => histogram.getValueAtPercentile(share) / 1000);
  print(idle.length, ...(await loaded), ...pings);
}

/** Rate, p50 and p99 of SETs, then of GETs. */
async function load(): Promise<number[]> {
  const sizes = { clients: Number(values.active), requests: Number(values.requests), depth: 1 };
  const set = await redisBenchmark(node, { ...sizes, command: "set" });
  const get = await redisBenchmark(node, { ...sizes, command: "get" });
  return [set, get].flatMap(({ rate, p50Ms, p99Ms }) => [rate, p50Ms, p99Ms]);
}

async function open(): Promise<Idle[]> {
  const idle: Idle[] = [];
  while (idle.length < idleCount) {
    const count = Math.min(OPENED_AT_ONCE, idleCount - idle.length);
    idle.push(...(await Promise.all(Array.from({ length: count }, openOne))));
  }
  // An answered connection has been accepted.
  await ask(idle.at(-1)!, PING);
  return idle;
}

async function openOne(): Promise<Idle> {
  const slot: { idle: Idle | null } = { idle: null };
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: { data: () => slot.idle?.answered?.(), error: (_socket, error) => console.error(error.message) },
  });
  slot.idle = { socket, answered: null };
  return slot.idle;
}

function close(idle: readonly Idle[]): void {
  for (const { socket } of idle) socket.terminate();
}

/** Sends a request whose answer arrives in one chunk. */
function ask(idle: Idle, request: string): Promise<void> {
  return new Promise((resolve) => {
    idle.answered = resolve;
    idle.socket.write(request);
  });
}

async function memory(): Promise<{ rss: number; heap: number }> {
  const text = await node.command(["INFO", "memory"]);
  return {
    rss: memoryBytes(node.pids[0]!, "VmRSS"),
    heap: Number(/used_memory_heap:(\d+)/.exec(text)?.[1]),
  };
}
