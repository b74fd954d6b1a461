/** The rows of a shop's transactions and pages: a server beside PostgreSQL, and the embedded database beside SQLite. */
import { Database as Sqlite } from "bun:sqlite";
import { join } from "node:path";
import { connect, open } from "../../src/embedded.ts";
import type { ClusterShape } from "../../test/process/test-cluster.ts";
import { CLIENTS, LOAD_NAMES, type LoadName, SHOP_SIZE, ShopLoads } from "../shop/loads.ts";
import { openPostgresShop, openSqliteShop } from "../shop/sql-shop.ts";
import { openTypedShop } from "../shop/typed-shop.ts";
import { forSeconds } from "../support/application-loads.ts";
import { startPostgres } from "../support/postgres.ts";
import { processorMicros, scratchDirectory, untilIdle } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import type { Turn } from "../support/turns.ts";
import { measureRates } from "./rates.ts";
import { type Plan, type Row, type Suite, scaled } from "./row.ts";

interface ShopRow extends Row {
  readonly load: LoadName;
  readonly start: (plan: Plan, started: AsyncDisposableStack) => Promise<Side[]>;
}

interface Side {
  readonly name: string;
  readonly pids: readonly number[];
  readonly loads: ShopLoads;
}

const TIMEOUT_MS = 60_000;
const LOADS: Readonly<Record<LoadName, Pick<Row, "work" | "goal">>> = {
  signup: { work: "a unique user and a job", goal: 3 },
  order: { work: "stock, an order and a job", goal: 3 },
  bank: { work: "deposits on ten hot keys", goal: 3 },
  sale: { work: "orders of one product", goal: 6 },
  transfer: { work: "two of 10,000 accounts", goal: 3 },
  page: { work: "20 orders by an index", goal: 1 },
};

/** On these layouts the buckets are created without options, as in the guide. */
const LAYOUTS: readonly (readonly [name: string, work: string, shape: Partial<ClusterShape>])[] = [
  ["cores", "a default node with `--cores 8`", { shards: 4, choosesShards: true, flags: ["--cores", "8"] }],
  ["cluster", "three nodes", { nodes: 3 }],
];

export const SHOP: Suite<ShopRow> = {
  rows: [
    ...LOAD_NAMES.map((load): ShopRow => ({ name: load, ...LOADS[load], unit: "/s", load, start: startServers })),
    ...LAYOUTS.flatMap(([layout, work, shape]) =>
      (["order", "page"] as const).map(
        (load): ShopRow => ({
          name: `${load}-${layout}`,
          work: `\`${load}\`, ${work}`,
          unit: "/s",
          goal: LOADS[load].goal,
          load,
          start: (plan, started) => startServers(plan, started, shape),
        }),
      ),
    ),
    ...LOAD_NAMES.map(
      (load): ShopRow => ({
        name: `${load}-embedded`,
        work: `\`${load}\`, embedded`,
        unit: "/s",
        goal: 1,
        load,
        start: openEmbedded,
      }),
    ),
  ],
  async *run(selected, plan) {
    for (const row of selected) {
      await using started = new AsyncDisposableStack();
      const sides = await row.start(plan, started);
      const result = await measureRates(row, sides, plan, (side) => takeTurn(side, row.load, plan));
      for (const { name, loads } of sides)
        await loads.check().catch((cause: Error) => {
          throw new Error(`${name}: ${cause.message}`, { cause });
        });
      yield result;
    }
  },
};

/** PostgreSQL gets as many servers as the cluster has nodes. */
async function startServers(plan: Plan, started: AsyncDisposableStack, shape?: Partial<ClusterShape>): Promise<Side[]> {
  const nodes = started.use(await startNodes({ ...shape, flags: [...(shape?.flags ?? []), ...plan.nodeFlags] }));
  const addresses = nodes.ports.map((port) => `127.0.0.1:${port}`);
  const db = started.use(await connect({ nodes: addresses, timeoutMs: TIMEOUT_MS }));
  const size = scaled(SHOP_SIZE, plan);
  const loads = new ShopLoads(await openTypedShop(db, shape && {}, size), size);
  const own = { name: nodes.name, pids: nodes.pids, loads };
  if (!plan.peers.has("postgres")) return [own];
  const { name, pids, sql } = started.use(await startPostgres(CLIENTS, addresses.length - 1));
  return [own, { name, pids, loads: new ShopLoads(await openPostgresShop(sql, size), size) }];
}

async function openEmbedded(plan: Plan, started: AsyncDisposableStack): Promise<Side[]> {
  const { path } = started.use(scratchDirectory());
  const pids = [process.pid];
  const db = started.use(await open({ path: join(path, "envelopedb"), timeoutMs: TIMEOUT_MS }));
  const size = scaled(SHOP_SIZE, plan);
  const own = { name: "EnvelopeDB", pids, loads: new ShopLoads(await openTypedShop(db, undefined, size), size) };
  if (!plan.peers.has("sqlite")) return [own];
  const sqlite = started.use(new Sqlite(join(path, "sqlite")));
  return [own, { name: "sqlite", pids, loads: new ShopLoads(await openSqliteShop(sqlite, size), size) }];
}

/** The turn ends after the background work of its load, which would otherwise slow down the other side. */
async function takeTurn({ pids, loads }: Side, load: LoadName, plan: Plan): Promise<Turn> {
  const microsBefore = processorMicros(pids);
  const { count, rate } = await loads.run(load, forSeconds(plan.seconds));
  await untilIdle(pids);
  return { rate, micros: (processorMicros(pids) - microsBefore) / count };
}
