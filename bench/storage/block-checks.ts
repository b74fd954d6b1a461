/**
 * The price of verifying each block that is read: the processor time of embedded reads from mapped tables, for
 * `blockChecks` = `always` and `first`, as medians of alternating rounds.
 *
 *   bun bench/storage/block-checks.ts [DOCUMENTS] [OTHER_CHECKOUT]
 *
 * With another checkout, the second column is `always` of that build instead.
 */
import { resolve } from "node:path";
import { type EmbeddedDatabase, open } from "../../src/embedded.ts";
import { scratchDirectory } from "../support/processes.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const ROUNDS = 51;
const ROUND_MS = 30;
const BATCH = 1000;
const PAGE = 20;
const count = Number(process.argv[2] ?? 500_000);
const other = process.argv[3];

type Documents = ReturnType<EmbeddedDatabase["bucket"]>;

const below = (limit: number): number => Math.floor(Math.random() * limit);
const anyKey = (): string => `user:${below(count)}`;
const READS: Record<string, (documents: Documents) => unknown> = {
  getSync: (documents) => documents.getSync(anyKey()),
  get: (documents) => documents.get(anyKey()),
  "getMany of 32": (documents) => documents.getMany(Array.from({ length: 32 }, anyKey)),
  "scan of 20": (documents) => [...documents.scanSync({ start: anyKey(), limit: PAGE })],
  "find of 20": (documents) => documents.find({ where: { team: below(count / PAGE) } }),
};

async function filled(openDatabase: typeof open, blockChecks: "always" | "first"): Promise<Documents> {
  const db = resources.use(
    await openDatabase({ path: resources.use(scratchDirectory()).path, shards: 1, blockChecks }),
  );
  const documents = db.bucket("users");
  await db.buckets.create("users", { durability: "os" });
  await documents.indexes.create("byTeam", { fields: { team: "number" } });
  const entry = (n: number) => [`user:${n}`, { team: n % (count / PAGE), note: "v".repeat(70) }] as const;
  for (let first = 0; first < count; first += BATCH)
    await documents.putMany(Array.from({ length: BATCH }, (_, at) => entry(first + at)));
  const redis = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
  for (const command of ["FLUSH", "MERGE"]) await redis.send(command, []);
  redis.close();
  // With `first`, only the later reads of a block are cheaper.
  for (let n = 0; n < count; n++) documents.getSync(`user:${n}`);
  return documents;
}

async function micros(read: () => unknown): Promise<number> {
  const start = process.cpuUsage();
  let calls = 0;
  for (const end = performance.now() + ROUND_MS; performance.now() < end; calls += 100)
    for (let i = 0; i < 100; i++) await read();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / calls;
}

await using resources = new AsyncDisposableStack();
const second =
  other === undefined
    ? filled(open, "first")
    : filled((await import(resolve(other, "src/embedded.ts"))).open, "always");
const contestants = [await second, await filled(open, "always")];
const print = printTable("read".padEnd(16), "always, µs", other === undefined ? "first, µs" : "other, µs", "ratio");
for (const [name, read] of Object.entries(READS)) {
  const samples = await takeTurns(contestants, ROUNDS, (documents) => micros(() => read(documents)));
  const [compared, always] = samples as [number[], number[]];
  print(name, median(always), median(compared), median(always.map((micros, round) => micros / compared[round]!)));
}
