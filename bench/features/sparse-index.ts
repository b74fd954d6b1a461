/**
 * The price of an index on a field that few values have: the processor time of a load and of a build, and the size of
 * the tables. The last column has an index without entries for missing values, as FT.CREATE makes it.
 *
 *   bun bench/features/sparse-index.ts [ROWS=100000] [PERCENT=1]
 */
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Random } from "../../src/core/random.ts";
import { open } from "../../src/embedded.ts";
import { printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const ROW_COUNT = Number(process.argv[2] ?? 100_000);
const PERCENT = Number(process.argv[3] ?? 1);
const BATCH = 1000;
const ROUNDS = 3;
const fields = { refundedAt: "number" } as const;
const INDEXES = { "no index": null, "with missing": { fields }, "without missing": { fields, separate: true } };

function order(random: Random, id: number): readonly [string, object] {
  const key = Array.from({ length: 4 }, () => (2 ** 32 + random.below(2 ** 32)).toString(16)).join("");
  const refund = random.chance(PERCENT / 100) ? { refundedAt: 1_700_000_000 + id } : {};
  const items = Array.from({ length: 4 }, () => ({ sku: `sku-${random.below(1e6)}`, quantity: random.below(9) }));
  return [key, { id, email: `user${id}@example.com`, status: "paid", total: random.below(1e4), items, ...refund }];
}

async function microsPerRow(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / ROW_COUNT;
}

async function measure(index: (typeof INDEXES)[keyof typeof INDEXES]): Promise<number[]> {
  const path = mkdtempSync(join(tmpdir(), "envelopedb-sparse-"));
  using _removed = { [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
  await using db = await open({ path, shards: 1 });
  const orders = db.bucket("0");
  const random = new Random(1);
  const rows = Array.from({ length: ROW_COUNT }, (_, id) => order(random, id));
  if (index !== null) await orders.indexes.create("first", index);
  const load = await microsPerRow(async () => {
    for (let at = 0; at < ROW_COUNT; at += BATCH) await orders.putMany(rows.slice(at, at + BATCH));
    await db.compact();
  });
  const tables = readdirSync(path, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".sst"));
  const bytes = tables.reduce((sum, name) => sum + statSync(join(path, name)).size, 0) / ROW_COUNT;
  return [load, index === null ? 0 : await microsPerRow(() => orders.indexes.create("second", index)), bytes];
}

const results = Object.values(INDEXES).map((): number[][] => []);
for (let round = 0; round < ROUNDS; round++)
  for (const [at, index] of Object.values(INDEXES).entries()) results[at]!.push(await measure(index));
const printRow = printTable("for each value            ", ...Object.keys(INDEXES));
for (const [at, name] of ["load and compaction, µs", "build, µs", "bytes in tables"].entries())
  printRow(name, ...results.map((rounds) => median(rounds.map((figures) => figures[at]!))));
