/**
 * The vector graph beside hnswlib: one thread, the same vectors and M, and for each the smallest ef with a recall@10 of
 * 0.95. DIRECTORY holds base.fvecs and query.fvecs, in which a row is an i32 count and that many f32. The Python needs
 * `pip install hnswlib numpy`.
 *
 *   bun bench/features/vectors.ts DIRECTORY [--python python3] [--count N] [--rounds 7]
 *     [--parts graph,nearest,changes,memory]
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { parseArgs } from "node:util";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { open } from "../../src/embedded.ts";
import { exactDistance } from "../../src/modules/query/vectors/kernel.ts";
import { VectorSet } from "../../src/modules/query/vectors/vector-set.ts";
import { readerOf, UNLIMITED } from "../../test/modules/query/vectors/samples.ts";
import { memoryBytes, scratchDirectory, untilIdle } from "../support/processes.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const K = 10;
const RECALL = 0.95;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    python: { type: "string", default: "python3" },
    count: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "7" },
    parts: { type: "string", default: "graph,nearest,changes,memory" },
  },
});
const directory = positionals[0]!;
const parts = values.parts.split(",");

function rowsOf(name: string): Float32Array[] {
  const { buffer } = readFileSync(join(directory, name));
  const width = new Int32Array(buffer)[0]!;
  const count = buffer.byteLength / 4 / (width + 1);
  return Array.from({ length: count }, (_, i) => new Float32Array(buffer, (i * (width + 1) + 1) * 4, width));
}

const base = rowsOf("base.fvecs").slice(0, Number(values.count));
const queries = rowsOf("query.fvecs");
const shape = { dimensions: base[0]!.length, metric: "cosine", m: 16, efConstruction: 100 } as const;
const keyOf = (i: number): string => `doc:${100_000 + i}`;
function numberOf(key: Uint8Array): number {
  let number = 0;
  for (let at = 4; at < key.length; at++) number = number * 10 + key[at]! - 48;
  return number - 100_000;
}

/** One pass of all queries. */
type Pass = (ef: number) => Promise<{ seconds: number; found: number[][] }>;

function secondsOf(work: () => void): number {
  const beganMs = performance.now();
  work();
  return (performance.now() - beganMs) / 1000;
}

function filled(m: number, vectors: readonly Float32Array[]): VectorSet {
  const set = new VectorSet({ ...shape, m }, UNLIMITED);
  for (const [i, vector] of vectors.entries()) set.put(utf8(keyOf(i)), vector);
  while (set.step());
  return set;
}

/** The search includes ranking the candidates by their exact values. */
function passOver(set: VectorSet, vectors: readonly Float32Array[], among?: (key: Uint8Array) => boolean): Pass {
  return async (ef) => {
    const found: number[][] = [];
    const seconds = secondsOf(() => {
      for (const query of queries) {
        const numbers = set.search(query, { k: K, ef, among }).keys.map(numberOf);
        const hits = numbers.map((i) => ({ i, distance: exactDistance("cosine", query, vectors[i]!) }));
        hits.sort((a, b) => a.distance - b.distance);
        found.push(hits.slice(0, K).map(({ i }) => i));
      }
    });
    return { seconds, found };
  };
}

function recallOf(found: readonly number[][], truth: readonly number[][]): number {
  return found.flatMap((hits, i) => hits.filter((hit) => truth[i]!.includes(hit))).length / (found.length * K);
}

/** A flat set is exact, which test/modules/query/vectors/vector-set.long.test.ts checks. */
async function truthOf(vectors: readonly Float32Array[], among?: (key: Uint8Array) => boolean): Promise<number[][]> {
  return (await passOver(filled(0, vectors), vectors, among)(0)).found;
}

async function startPeer(): Promise<{ buildSeconds: number; pass: Pass } & Disposable> {
  const script = join(import.meta.dir, "vectors-hnswlib.py");
  const args = [directory, base.length, shape.m, shape.efConstruction].map(String);
  const child = Bun.spawn([values.python, script, ...args], { stdin: "pipe" });
  const lines = createInterface({ input: Readable.fromWeb(child.stdout) })[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value);
  const pass: Pass = (ef) => {
    child.stdin.write(`${ef}\n`);
    child.stdin.flush();
    return next();
  };
  return { buildSeconds: (await next()).seconds, pass, [Symbol.dispose]: () => child.kill() };
}

async function compareQueries(name: string, ours: Pass, theirs: Pass): Promise<void> {
  const tuned: { pass: Pass; ef: number; recall: number }[] = [];
  for (const pass of [ours, theirs]) {
    let ef = 18;
    while (recallOf((await pass(ef)).found, truth) < RECALL) ef += 1;
    tuned.push({ pass, ef, recall: recallOf((await pass(ef)).found, truth) });
  }
  const samples = await takeTurns(tuned, Number(values.rounds), async ({ pass, ef }) => (await pass(ef)).seconds);
  const [own, peer] = samples.map((seconds) => queries.length / median(seconds));
  printRow(`${name}: queries/s`, own!, peer!, own! / peer!);
  printRow("  ef, recall@10", ...tuned.map(({ ef, recall }) => `${ef}, ${recall.toFixed(3)}`));
}

async function settledBytes(): Promise<number> {
  Bun.gc(true);
  // The allocator returns free pages to the system after a delay.
  await Bun.sleep(2000);
  return memoryBytes(process.pid, "RssAnon");
}

const printRow = printTable(
  `${base.length} vectors of ${shape.dimensions}`.padEnd(44),
  "EnvelopeDB",
  "hnswlib",
  "ratio",
);
let set!: VectorSet;
const buildSeconds = secondsOf(() => {
  if (values.parts !== "nearest") set = filled(shape.m, base);
});
const truth = await truthOf(base);

using peer = parts.includes("graph") || parts.includes("nearest") ? await startPeer() : null;

if (peer !== null && parts.includes("graph")) {
  printRow(
    "graph: vectors built/s",
    base.length / buildSeconds,
    base.length / peer.buildSeconds,
    peer.buildSeconds / buildSeconds,
  );
  await compareQueries("graph", passOver(set, base), peer.pass);
}

if (peer !== null && parts.includes("nearest")) {
  using scratch = scratchDirectory();
  await using database = await open({ path: scratch.path });
  const bucket = database.bucket("0");
  await bucket.indexes.create("near", { fields: { v: { type: "vector", dimensions: shape.dimensions } } });
  for (let first = 0; first < base.length; first += 500)
    await bucket.putMany(base.slice(first, first + 500).map((v, i) => [keyOf(first + i), { v: [...v] }]));
  await untilIdle([process.pid]);
  for (const callers of [1, 8]) {
    await compareQueries(
      `nearest, ${callers} at a time`,
      async (efSearch) => {
        const found: number[][] = [];
        const beganMs = performance.now();
        const pending = queries.entries();
        const call = async (): Promise<void> => {
          for (const [i, query] of pending) {
            const hits = await bucket.nearest("v", query, { k: K, efSearch, keysOnly: true });
            found[i] = hits.map(({ key }) => Number(key.slice(4)) - 100_000);
          }
        };
        await Promise.all(Array.from({ length: callers }, call));
        return { seconds: (performance.now() - beganMs) / 1000, found };
      },
      peer.pass,
    );
  }
}

if (parts.includes("memory")) {
  // This is a second graph: the first also paid some megabytes for the compilers and the heap of the runtime.
  const bytesBefore = await settledBytes();
  const second = filled(shape.m, base);
  printRow("anonymous bytes a vector", ((await settledBytes()) - bytesBefore) / base.length);
  printRow("reserved bytes a vector", second.reservedBytes / base.length);
}

if (parts.includes("changes")) {
  using scratch = scratchDirectory();
  const path = join(scratch.path, "graph");
  writeFileSync(path, Buffer.concat(set.save()));
  const loadSeconds = secondsOf(() => VectorSet.load(shape, UNLIMITED, readerOf(readFileSync(path))));
  printRow("loading, times as fast as building", buildSeconds / loadSeconds);
  const isRare = (key: Uint8Array): boolean => text(key).endsWith("00");
  queries.length = 200;
  printRow(
    "recall@10, a filter that 1 % pass",
    recallOf((await passOver(set, base, isRare)(32)).found, await truthOf(base, isRare)),
  );
  // A graph of two thirds of the vectors, half of which are then replaced by the last third.
  const third = Math.floor(base.length / 3);
  const current = base.slice(0, 2 * third);
  const changed = filled(shape.m, current);
  for (let i = 0; i < third; i++) {
    current[2 * i] = base[2 * third + i]!;
    changed.put(utf8(keyOf(2 * i)), current[2 * i]!);
    while (changed.step());
  }
  printRow(
    "recall@10, half of the vectors replaced",
    recallOf((await passOver(changed, current)(32)).found, await truthOf(current)),
  );
}
