/**
 * The size of a million keys: the files of one node and the memory of its process, after writes in random order, after a complete
 * compaction (MERGE), and after a restart.
 *
 *   bun bench/storage/sizing.ts [--keys 1000000] [--value-bytes 100] [--compression none]
 *
 * Keys have 16 bytes. Half of each value is random, so that it can be compressed. "Anonymous" is memory that the system cannot
 * reclaim; the rest of "resident" is mapped files. Sizes on disk are allocated blocks.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bytes, connect } from "../../src/client.ts";
import { memoryBytes } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";

const MIB = 1024 * 1024;
const BLOCK_BYTES = 512;
const WRITES_AT_ONCE = 4_096;
/** Coprime to every number of keys that is no multiple of it: visits every key once, in another order. */
const STRIDE = 7_919;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    "value-bytes": { type: "string", default: "100" },
    compression: { type: "string", default: "none" },
  },
});
const keyCount = Number(values.keys);
const valueBytes = Number(values["value-bytes"]);

const flags = ["--compression", values.compression];
using node = await startNodes({ workers: 1, flags });
const { cluster } = node;
const print = printTable("", "log MiB", "tables MiB", "resident MiB", "anonymous MiB");
report("started");
await load();
report("written");
await node.command(["FLUSH"]);
await node.command(["MERGE"]);
report("compacted");
await cluster.end(0, "SIGTERM");
await cluster.restart(0);
report("restarted");

async function load(): Promise<void> {
  const database = await connect({ nodes: [cluster.targets] });
  const bucket = database.bucket("0", { codec: bytes });
  for (let first = 0; first < keyCount; first += WRITES_AT_ONCE) {
    const count = Math.min(WRITES_AT_ONCE, keyCount - first);
    const numbers = Array.from({ length: count }, (_, i) => ((first + i) * STRIDE) % keyCount);
    await Promise.all(numbers.map((number) => bucket.put(`key:${String(number).padStart(12, "0")}`, value())));
  }
  await database.close();
}

function value(): Uint8Array {
  const made = new Uint8Array(valueBytes);
  crypto.getRandomValues(made.subarray(0, Math.min(valueBytes / 2, 65_536)));
  return made;
}

function report(when: string): void {
  const files = filesUnder(cluster.dataOf(0));
  const log = sizeOf(files.filter((path) => /\.(evp|hint)$/.test(path)));
  const tables = sizeOf(files.filter((path) => path.endsWith(".sst")));
  const memory = [memoryBytes(cluster.pid(0), "VmRSS"), memoryBytes(cluster.pid(0), "RssAnon")];
  print(when, ...[log, tables, ...memory].map((size) => size / MIB));
}

function filesUnder(directory: string): string[] {
  return (readdirSync(directory, { recursive: true }) as string[]).map((name) => join(directory, name));
}

function sizeOf(paths: readonly string[]): number {
  return paths.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * BLOCK_BYTES, 0);
}
