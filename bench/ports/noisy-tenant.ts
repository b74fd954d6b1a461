/**
 * The effect of a tenant on another one on the same node. A quiet tenant sets and gets 100 bytes in its own bucket, one at a time
 * with pauses. A noisy one has 64 connections with pipelines 64 deep, or moves values of 1 MB, or lists all keys of a large
 * bucket repeatedly. The measurements alternate in several rounds: the quiet tenant alone, with the noise on its node, and with
 * the noise on another node, which shows the effect of the shared machine.
 *
 *   bun bench/ports/noisy-tenant.ts [--seconds 3] [--rounds 3] [--workers 0] [--shards 1] [--keys 100000]
 *
 * Noise is redis-benchmark's (Debian: redis-tools). Figures are medians over the rounds.
 */
import { parseArgs } from "node:util";
import { build } from "hdr-histogram-js";
import { cleanedUp } from "../support/processes.ts";
import { type Nodes, startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const PAUSE_MS = 1;
/** After this time the noise has begun. */
const BEGIN_MS = 1_000;
const VALUE = "v".repeat(100);

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "3" },
    rounds: { type: "string", default: "3" },
    workers: { type: "string", default: "0" },
    shards: { type: "string", default: "1" },
    keys: { type: "string", default: "100000" },
  },
});
const NOISES: readonly (readonly [string, readonly string[]])[] = [
  ["64 × 64 SETs of 100 bytes", ["-c", "64", "-P", "64", "-d", "100", "-t", "set"]],
  ["64 × 64 GETs of 100 bytes", ["-c", "64", "-P", "64", "-d", "100", "-t", "get"]],
  ["16 × 4 GETs of 1 MB", ["-c", "16", "-P", "4", "get", "large"]],
  ["16 × KEYS of a large bucket", ["-c", "16", "keys", "*0"]],
];

const shape = {
  shards: Number(values.shards),
  workers: Number(values.workers),
  flags: ["--compactors", "0"],
};
using own = await startNodes(shape);
using other = await startNodes(shape);
for (const node of [own, other]) await fill(node);
const print = printTable("noise".padEnd(27), "alone: p50 ms", "p99", "same node: p50", "p99", "other node: p50", "p99");
for (const [name, noise] of NOISES) {
  const samples = await takeTurns([null, own, other], Number(values.rounds), (noisy) =>
    noisy === null ? quiet() : during(noisy, noise),
  );
  print(name, ...samples.map(medians).flatMap(({ p50, p99 }) => [p50, p99]));
}

interface Figures {
  readonly p50: number;
  readonly p99: number;
}

async function during(noisy: Nodes, noise: readonly string[]): Promise<Figures> {
  const command = ["redis-benchmark", "-p", String(noisy.ports[0]), "--dbnum", "1", "-l", ...noise];
  const child = Bun.spawn(command, { stdout: "ignore", stderr: "ignore" });
  using _ = cleanedUp(() => child.kill());
  await Bun.sleep(BEGIN_MS);
  return await quiet();
}

/** Alternating SETs and GETs. Returns their durations. */
async function quiet(): Promise<Figures> {
  const client = await own.cluster.client([0]);
  await client.command("SELECT", "2");
  const histogram = build();
  const endMs = performance.now() + Number(values.seconds) * 1000;
  for (let i = 0; performance.now() < endMs; i++) {
    const key = `quiet${i % 1000}`;
    const startedMs = performance.now();
    await (i % 2 === 0 ? client.command("SET", key, VALUE) : client.command("GET", key));
    histogram.recordValue(Math.round((performance.now() - startedMs) * 1000));
    await Bun.sleep(PAUSE_MS);
  }
  client.close();
  return { p50: histogram.getValueAtPercentile(50) / 1000, p99: histogram.getValueAtPercentile(99) / 1000 };
}

async function fill(one: Nodes): Promise<void> {
  const client = await one.cluster.client([0]);
  await client.command("SELECT", "1");
  await client.command("SET", "large", "v".repeat(1_000_000));
  for (let from = 0; from < Number(values.keys); from += 500) {
    const pairs = Array.from({ length: 500 }, (_, i) => [`key:${String(from + i).padStart(12, "0")}`, VALUE]);
    await client.command("MSET", ...pairs.flat());
  }
  client.close();
}
