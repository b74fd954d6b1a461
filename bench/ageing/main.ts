/**
 * Steady loads through which 20 times the live data passes. Each prints the second and the last fifth of its run.
 *
 *   bun run bench ageing [--only cache,large,random,queue,overwrite] [--seconds 40] [--scale 1] [--program OTHER/src/main.ts]
 *
 * A key lives for `--seconds`, so a load takes 20 times as long. `--scale` multiplies the live data. The loads run side
 * by side at fixed rates, each on a server of its own, and `cache` also on Kvrocks if that is installed.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { RedisClient } from "bun";
import { processorMicros } from "../support/processes.ts";
import { selectionFrom } from "../support/selection.ts";
import { type Nodes, type Server, startKvrocks, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

const LIFETIMES = 20;
const BATCHES_PER_SECOND = 10;
const MB = 1_000_000;

interface Load {
  readonly liveBytes: number;
  readonly valueBytes: number;
  /** Sent to EnvelopeDB before the load. */
  readonly setUp?: readonly (readonly string[])[];
  /** The commands of operation `i`, while `liveCount` keys are alive. */
  commands(i: number, liveCount: number, value: string): string[][];
}

const text = (value: string) => ({ type: "string", default: value }) as const;
const { values: flags } = parseArgs({
  options: { only: { type: "string" }, seconds: text("40"), scale: text("1"), program: { type: "string" } },
});
const seconds = Number(flags.seconds);
const keyOf = (i: number): string => String(i).padStart(12, "0");
const expiring = (key: string, value: string): string[][] => [["SET", key, value, "EX", flags.seconds]];

const LOADS: Readonly<Record<string, Load>> = {
  cache: {
    liveBytes: 118 * MB,
    valueBytes: 2000,
    setUp: [
      ["CONFIG", "SET", "maxmemory", "256mb"],
      ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"],
    ],
    commands: (_i, _count, value) => expiring(Bun.randomUUIDv7(), value),
  },
  large: { liveBytes: 20 * MB, valueBytes: 50_000, commands: (i, _count, value) => expiring(keyOf(i), value) },
  random: {
    liveBytes: 60 * MB,
    valueBytes: 2000,
    commands: (_i, _count, value) => expiring(crypto.randomUUID(), value),
  },
  queue: {
    liveBytes: 60 * MB,
    valueBytes: 2000,
    commands: (i, count, value) => [
      ["SET", keyOf(i + count), value],
      ["DEL", keyOf(i)],
    ],
  },
  overwrite: {
    liveBytes: 100 * MB,
    valueBytes: 2000,
    commands: (i, count, value) => [["SET", keyOf(i < count ? i : Bun.hash.xxHash32(keyOf(i)) % count), value]],
  },
};

/** Tables and value files, without the log. */
async function storedBytes(server: Server | Nodes): Promise<number> {
  if ("command" in server) {
    const figures = (await server.command(["INFO", "shards"])).matchAll(/\b(?:table|value_file)_bytes=(\d+)/g);
    return figures.reduce((sum, [, byteCount]) => sum + Number(byteCount), 0);
  }
  const directory = `/proc/${server.pids[0]}/cwd/db`;
  const tables = readdirSync(directory).filter((name) => /\.(sst|blob)$/.test(name));
  return tables.reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

function writtenBytes({ pids }: Server): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pids[0]}/io`, "utf8"))![1]);
}

async function measure(name: string, starting: Promise<Server | Nodes>): Promise<void> {
  using server = await starting;
  const { valueBytes, commands, setUp = [] } = LOADS[name]!;
  const batchCount = seconds * BATCHES_PER_SECOND;
  const batchSize = Math.ceil((LOADS[name]!.liveBytes * Number(flags.scale)) / valueBytes / batchCount);
  const liveCount = batchSize * batchCount;
  if ("command" in server) for (const words of setUp) await server.command(words);
  const client = new RedisClient(`redis://127.0.0.1:${server.ports[0]}`);
  const newValue = (): string => crypto.getRandomValues(Buffer.alloc(0.75 * valueBytes)).toString("base64");
  const startMs = performance.now();
  for (let fifth = 1, batch = 0; fifth <= 5; fifth++) {
    const before = { written: writtenBytes(server), micros: processorMicros(server.pids) };
    const ratios: number[] = [];
    for (; batch < (fifth * LIFETIMES * batchCount) / 5; batch++) {
      await Bun.sleep(Math.max(0, startMs + (1000 * batch) / BATCHES_PER_SECOND - performance.now()));
      const all = Array.from({ length: batchSize }, (_, i) => commands(batch * batchSize + i, liveCount, newValue()));
      await Promise.all(all.flat().map(([command, ...words]) => client.send(command!, words)));
      if (batch % BATCHES_PER_SECOND === 0) ratios.push((await storedBytes(server)) / (liveCount * valueBytes));
    }
    if (fifth !== 2 && fifth !== 5) continue;
    const count = (LIFETIMES * liveCount) / 5;
    const disk = [ratios.reduce((sum, ratio) => sum + ratio) / ratios.length, Math.max(...ratios)];
    const written = (writtenBytes(server) - before.written) / (count * valueBytes);
    const micros = (processorMicros(server.pids) - before.micros) / count;
    print(name, server.name, fifth === 2 ? "early" : "late", (liveCount * valueBytes) / MB, ...disk, written, micros);
  }
  client.close();
}

const names = flags.only === undefined ? Object.keys(LOADS) : selectionFrom(Object.keys(LOADS))(flags.only);
const print = printTable(
  "load",
  "server",
  "when",
  "live MB",
  "disk ÷ live",
  "its peak",
  "written ÷ sent",
  "µs an operation",
);
const shape = flags.program === undefined ? {} : { program: flags.program };
const runs = names.map((name) => measure(name, startNodes(shape)));
// Kvrocks would sync each command of the one connection, and could not keep the rate.
if (names.includes("cache") && Bun.which("kvrocks") !== null) runs.push(measure("cache", startKvrocks(false)));
await Promise.all(runs);
