/**
 * The cost of snapshots and history, as ratios to the ordinary calls of the same run: medians of seven alternating rounds.
 *
 *   bun bench/features/snapshots.ts [host:port,…]
 *
 * Without addresses it opens a durable database with four shards inside the process.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const ROUND_MS = 120;
const KEYS = Array.from({ length: 5_000 }, (_, i) => `key:${i}`);
const VALUE = "v".repeat(100);
/** With an option, a call inside the process is a request too. */
const BY_REQUEST = { timeoutMs: 10_000 };

const nodes = process.argv[2]?.split(",");
const path = mkdtempSync(join(tmpdir(), "edb-bench-snapshots-"));
const db = nodes === undefined ? await open({ path, shards: 4 }) : await connect({ nodes });
await db.buckets.create("bench-plain");
await db.buckets.create("bench-kept", { history: "1h" });
const [plain, kept] = [db.bucket("bench-plain"), db.bucket("bench-kept")];
for (const bucket of [plain, kept]) await bucket.putMany(KEYS.map((key) => [key, VALUE]));
const print = printTable("call".padEnd(24), "compared with", "callers", "µs", "its µs", "ratio");

type Call = (key: string) => Promise<unknown>;

async function microsOf(call: Call, callers: number): Promise<number> {
  const startedMs = performance.now();
  let count = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < startedMs + ROUND_MS) await call(KEYS[count++ % KEYS.length]!);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return ((performance.now() - startedMs) * 1_000) / count;
}

async function compare(name: string, call: Call, baseName: string, base: Call, callers: number): Promise<void> {
  const [own = 0, its = 0] = (await takeTurns([call, base], 7, (one) => microsOf(one, callers))).map(median);
  print(name, baseName, callers, own, its, own / its);
}

const put: Call = (key) => plain.put(key, VALUE);
const get: Call = (key) => plain.get(key, BY_REQUEST);
for (const callers of [64, 1])
  await compare("take and close", async () => (await db.snapshot()).close(), "put", put, callers);
const snapshot = await db.snapshot();
const [then, inHistory] = [snapshot.bucket(plain.name), kept.at(snapshot.version)];
await compare("get in a snapshot", (key) => then.get(key), "get", get, 64);
await compare("get in a history", (key) => inHistory.get(key), "get", get, 64);
await snapshot.close();
await compare("put with a history", (key) => kept.put(key, VALUE), "put", put, 64);
for (const { name } of [plain, kept]) await db.buckets.drop(name);
await db.close();
rmSync(path, { recursive: true });
