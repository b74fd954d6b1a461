/**
 * Function calls on the main thread for a SET and a GET, on one node with a worker. One client sends a command, or sixteen, and
 * waits for the answers, so the work of a whole turn is counted.
 *
 *   bun bench/ports/calls.ts [--checkout DIR] [--list]        --list: the calls by file and function
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { freePorts } from "../../test/process/free-ports.ts";

const ROUNDS = 3000;
const { values } = parseArgs({ options: { checkout: { type: "string" }, list: { type: "boolean" } } });
const main = resolve(values.checkout ?? join(import.meta.dir, "../.."), "src/main.ts");
const data = mkdtempSync(join(tmpdir(), "envelopedb-calls-"));

type Counts = [name: string, count: number][];
let onCounts: (counts: Counts) => void = () => undefined;
const [address = "", peer = "", http = ""] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
const flags = ["--data", data, "--shards", "1", "--workers", "1", "--log-level", "warn"];
const ports = ["--client", address, "--peer", peer, "--http", http];
const preload = join(import.meta.dir, "calls-preload.ts");
const node = Bun.spawn([process.execPath, "--preload", preload, main, "node", ...flags, ...ports], {
  ipc: (counts) => onCounts(counts),
});

function takeCounts(): Promise<Counts> {
  node.send("counts");
  return new Promise((done) => {
    onCounts = done;
  });
}

function print(title: string, counts: Counts, commandCount: number): void {
  const callsOf = (part: Counts): number => part.reduce((sum, [, count]) => sum + count, 0) / commandCount;
  const frequent = counts.filter(([, count]) => count >= commandCount / 4);
  const files = Map.groupBy(frequent, ([name]) => name.split(" ")[0]!);
  console.log(`${title}: ${callsOf(counts).toFixed(0)} calls in ${files.size} files`);
  if (values.list !== true) return;
  for (const [file, part] of files) {
    const functions = part.map((one) => `${one[0].slice(file.length + 1)} ${Number(callsOf([one]).toFixed(1))}`);
    console.log(`  ${callsOf(part).toFixed(0)} ${file}: ${functions.join(", ")}`);
  }
}

const client = new Bun.RedisClient(`redis://${address}`, { maxRetries: 50, connectionTimeout: 60_000 });
try {
  await client.set("key", "value");
  for (const depth of [1, 16]) {
    for (const [name = "", ...rest] of [
      ["SET", "key", "v".repeat(100)],
      ["GET", "key"],
    ]) {
      await takeCounts();
      for (let i = 0; i < ROUNDS; i++) await Promise.all(Array.from({ length: depth }, () => client.send(name, rest)));
      print(`${name} ${depth} deep`, await takeCounts(), ROUNDS * depth);
    }
  }
} finally {
  client.close();
  node.kill("SIGKILL");
  await node.exited;
  rmSync(data, { recursive: true });
}
