/**
 * How long small commands wait while another client has the node do costly writes: many small changes and copies of large
 * values, or single commands on many keys. One client sends the load as a pipeline; another SETs and GETs 100 bytes, one at a
 * time without a pause, and its longest waits are shown. Both share this process, so a wait at the start of `set`, `mset` or `del`
 * includes the time to encode the load.
 *
 *   bun bench/ports/costly-writes.ts [--only setbit,copy] [--rounds 3] [--workers 1]
 */
import { parseArgs } from "node:util";
import type { TestCluster } from "../../test/process/test-cluster.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

type Client = Awaited<ReturnType<TestCluster["client"]>>;
type Command = readonly string[];

interface Load {
  readonly prepare: (client: Client) => Promise<unknown>;
  /** Sent at once. */
  readonly commands: () => readonly Command[];
}

const MIB = 1024 * 1024;
const LARGE_COUNT = 12;
const MANY_KEYS = 100_000;
const VALUE = "v".repeat(100);

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "3" },
    workers: { type: "string", default: "1" },
    keys: { type: "string", default: "1000000" },
    under: { type: "string" },
  },
});

const LOADS: Readonly<Record<string, Load>> = {
  setbit: onLarge(60, (i) => ["SETBIT", large(i), String(i * 1000), "1"]),
  setbit1: onLarge(1000, (i) => ["SETBIT", large(0), String(i * 1000), "1"]),
  append: onLarge(60, (i) => ["APPEND", large(i), "x"]),
  setrange: onLarge(60, (i) => ["SETRANGE", large(i), String(i * 1000), "x"]),
  bitfield: onLarge(60, (i) => ["BITFIELD", large(i), "SET", "u8", String(i * 1000), "1"]),
  expire: onLarge(60, (i) => ["EXPIRE", large(i), "1000"]),
  getex: onLarge(60, (i) => ["GETEX", large(i), "EX", "1000"]),
  copy: onLarge(100, (i) => ["COPY", large(0), `copy${i % 7}`, "REPLACE"]),
  copies: onLarge(100, (i) => ["COPY", large(i), `copy${i}`, "REPLACE"]),
  rename: onLarge(60, (i) => ["RENAME", i % 2 === 0 ? large(0) : "renamed", i % 2 === 0 ? "renamed" : large(0)]),
  bitop: onLarge(50, (i) => ["BITOP", "OR", `or${i % 5}`, large(i), large(i + 1)]),
  multi: {
    prepare: (client) => client.command("SET", large(0), "v".repeat(15 * MIB)),
    commands: () => [["MULTI"], ...Array.from({ length: 1000 }, () => ["APPEND", large(0), "x"]), ["EXEC"]],
  },
  set: onLarge(50, (i) => ["SET", large(i), "v".repeat(8 * MIB)]),
  mset: {
    prepare: async () => undefined,
    commands: () => [["MSET", ...keysFrom(0, MANY_KEYS).flatMap((key) => [key, VALUE])]],
  },
  del: { prepare: (client) => fill(client, MANY_KEYS), commands: () => [["DEL", ...keysFrom(0, MANY_KEYS)]] },
  flushdb: { prepare: (client) => fill(client, Number(values.keys)), commands: () => [["FLUSHDB"]] },
};

const names = values.only === "" ? Object.keys(LOADS) : values.only.split(",");
const print = printTable("load", "took ms", "small commands", "p99 ms", "longest ms");
for (const name of names) {
  const { under } = values;
  const place = under === undefined ? {} : { under };
  using node = await startNodes({ workers: Number(values.workers), ...place });
  for (let round = 0; round < Number(values.rounds); round++) await measure(node.cluster, name, LOADS[name]!);
}

async function measure(cluster: TestCluster, name: string, load: Load): Promise<void> {
  const [busy, quiet] = [await cluster.client([0]), await cluster.client([0])];
  await busy.command("SELECT", "1");
  await quiet.command("SELECT", "2");
  await load.prepare(busy);
  await Bun.sleep(1000);
  const commands = load.commands();
  let isOver = false;
  const waits: { ms: number; at: number; what: string }[] = [];
  const startedMs = performance.now();
  const small = (async () => {
    for (let i = 0; !isOver; i++) {
      const fromMs = performance.now();
      const what = i % 2 === 0 ? "SET" : "GET";
      await (i % 2 === 0
        ? quiet.command("SET", `quiet${i % 1000}`, VALUE)
        : quiet.command("GET", `quiet${(i - 1) % 1000}`));
      waits.push({ ms: performance.now() - fromMs, at: fromMs - startedMs, what });
    }
  })();
  const replies = await Promise.all(commands.map((command) => busy.command(...command)));
  const tookMs = performance.now() - startedMs;
  await Bun.sleep(1000);
  isOver = true;
  await small;
  waits.sort((a, b) => b.ms - a.ms);
  const longest = waits.slice(0, 5).map(({ ms, at, what }) => `${ms.toFixed(0)} (${what} at ${at.toFixed(0)})`);
  const p99 = waits[Math.floor(waits.length / 100)]?.ms ?? 0;
  print(name, tookMs, waits.length, p99, longest.join(", "));
  const errors = replies.filter((reply) => reply.kind === "error");
  if (errors.length > 0) console.log(`  ${errors.length} errors: ${JSON.stringify(errors[0])}`);
  busy.close();
  quiet.close();
}

function onLarge(count: number, command: (i: number) => Command): Load {
  return {
    prepare: async (client) => {
      for (let i = 0; i < LARGE_COUNT; i++) await client.command("SET", large(i), "v".repeat(8 * MIB));
    },
    commands: () => Array.from({ length: count }, (_, i) => command(i)),
  };
}

function large(i: number): string {
  return `large${i % LARGE_COUNT}`;
}

function keysFrom(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, i) => `key:${String(from + i).padStart(12, "0")}`);
}

async function fill(client: Client, count: number): Promise<void> {
  for (let from = 0; from < count; from += 1000) {
    await client.command("MSET", ...keysFrom(from, from + 1000).flatMap((key) => [key, VALUE]));
  }
}
