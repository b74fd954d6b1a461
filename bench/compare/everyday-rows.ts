/**
 * The rows of everyday queries: one embedded caller on orders under three indexes, beside SQLite on the same JSON text.
 * A figure is the processor time of a call, with that of the compiler and the collector.
 */
import { deepStrictEqual } from "node:assert";
import { Database as Sqlite } from "bun:sqlite";
import { join } from "node:path";
import { type Bucket, is, open } from "../../src/embedded.ts";
import { TIMEOUT_MS } from "../shop/typed-archive.ts";
import { forSeconds } from "../support/application-loads.ts";
import { scratchDirectory, untilIdle } from "../support/processes.ts";
import { takeTurns } from "../support/turns.ts";
import { type Plan, type Row, type Suite, scaled, steadyTurns } from "./row.ts";

type Order = ReturnType<typeof orderOf>;
type Pair = [key: string, order: Order];
type Orders = Bucket<Order>;

/** What a call asks for. Each row takes the fields that it needs. */
interface Draw {
  readonly tenant: string;
  readonly emails: readonly string[];
  /** A quarter of all dates. */
  readonly dates: { readonly gte: string; readonly lt: string };
  /** The places after the tenant's newest orders, and shortly before the last email. */
  readonly passed: Place;
  readonly nearEnd: Place;
}

/** A position in an order, as a cursor and as the value of its field. */
interface Place {
  readonly cursor: string | null;
  readonly value: string;
}

interface EverydayRow extends Row {
  readonly ask: (orders: Orders, draw: Draw) => PromiseLike<unknown>;
  /** `$name` stands for the field of a document. */
  readonly sql: string;
  readonly bound: (draw: Draw) => readonly string[];
}

const ORDER_COUNT = 100_000;
const TENANT_COUNT = 50;
const DRAW_COUNT = 1_000;
const PASSED_COUNT = 300;
/** After the load, one order in so many is added, and one is changed. */
const RECENT_EVERY = 100;
const WARM_UP_TURNS = 2;
const STATUSES = ["open", "paid", "sent", "done"];
const PAGE = "select key, value from orders where";
const OF_TENANT = "from orders where $tenant = ?";

const ofTenant = (orders: Orders, { tenant }: Draw) => orders.find({ where: { tenant } });
const newest = (tenant: string) => ({ where: { tenant }, orderBy: "at", reverse: true, limit: 20 }) as const;

/** These are also measured with an index that holds `total`. */
const COVERABLE: readonly EverydayRow[] = [
  row("filter", "20 orders of a tenant with a high total", undefined, {
    ask: (orders, { tenant }) => orders.find({ where: { tenant, total: is({ gt: 95 }) }, orderBy: "at", limit: 20 }),
    sql: `${PAGE} $tenant = ? and $total > 95 order by $at limit 20`,
  }),
  row("sorted", "the 20 lowest totals of a tenant", undefined, {
    ask: (orders, { tenant }) => orders.find({ where: { tenant }, orderBy: "total", limit: 20 }),
    sql: `${PAGE} $tenant = ? order by $total, key limit 20`,
  }),
  row("sum", "the sum of a tenant's totals", undefined, {
    ask: (orders, draw) => ofTenant(orders, draw).sum("total"),
    sql: `select round(total($total), 2) ${OF_TENANT}`,
  }),
];

const OTHERS: readonly EverydayRow[] = [
  row("unique", "one of 100,000 orders by a unique field", 0.7, {
    ask: (orders, { emails }) => orders.find({ where: { email: emails[0]! } }),
    sql: `${PAGE} $email = ?`,
    bound: ({ emails }) => [emails[0]!],
  }),
  row("in20", "20 of them by `in`", 0.7, {
    ask: (orders, { emails }) => orders.find({ where: { email: is({ in: emails }) }, orderBy: "email" }),
    sql: `${PAGE} $email in (${Array(20).fill("?")}) order by $email`,
    bound: ({ emails }) => emails,
  }),
  row("page", "the newest 20 orders of a tenant", 0.7, {
    ask: (orders, { tenant }) => orders.find(newest(tenant)),
    sql: `${PAGE} $tenant = ? order by $at desc limit 20`,
  }),
  row("cursor", "the same after a cursor", 0.7, {
    ask: (orders, { tenant, passed }) => orders.find({ ...newest(tenant), after: passed.cursor }),
    sql: `${PAGE} $tenant = ? and $at < ? order by $at desc limit 20`,
    bound: ({ tenant, passed }) => [tenant, passed.value],
  }),
  row("offset", "20 orders after an offset of 500", 1, {
    ask: (orders, { tenant }) => orders.find({ where: { tenant }, orderBy: "at", offset: 500, limit: 20 }),
    sql: `${PAGE} $tenant = ? order by $at limit 20 offset 500`,
  }),
  row("last-page", "the last page of all orders by a field", 0.5, {
    ask: (orders, { nearEnd }) => orders.find({ orderBy: "email", after: nearEnd.cursor, limit: 20 }),
    sql: `${PAGE} $email > ? order by $email limit 20`,
    bound: ({ nearEnd }) => [nearEnd.value],
  }),
  row("max", "the latest date of a tenant", 0.5, {
    ask: (orders, draw) => ofTenant(orders, draw).max("at"),
    sql: `select max($at) ${OF_TENANT}`,
  }),
  row("count", "repeated counts of a tenant", 4, {
    ask: (orders, draw) => ofTenant(orders, draw).count(),
    sql: `select count(*) ${OF_TENANT}`,
  }),
  row("count-by", "the same by status", 4, {
    ask: (orders, draw) => ofTenant(orders, draw).countBy("status"),
    sql: `select $status, count(*) ${OF_TENANT} group by 1`,
  }),
  row("count-dates", "the same in a range of dates", 1, {
    ask: (orders, { tenant, dates }) => orders.find({ where: { tenant, at: is(dates) } }).count(),
    sql: `select count(*) ${OF_TENANT} and $at >= ? and $at < ?`,
    bound: ({ tenant, dates }) => [tenant, dates.gte, dates.lt],
  }),
  row("count-all", "repeated counts of all orders", 2, {
    ask: (orders) => orders.find({}).count(),
    sql: "select count(*) from orders",
    bound: () => [],
  }),
];

export const EVERYDAY: readonly Suite[] = [
  suite([...OTHERS, ...COVERABLE], ["tenant", "at"]),
  suite(
    COVERABLE.map((one) => ({ ...one, name: `${one.name}-covered`, work: `${one.work}, by a covering index` })),
    ["tenant", "at", "total"],
  ),
];

function row(
  name: string,
  work: string,
  goal: number | undefined,
  calls: Pick<EverydayRow, "ask" | "sql"> & Partial<EverydayRow>,
): EverydayRow {
  return { name: `everyday-${name}`, work, unit: " µs", goal, bound: ({ tenant }) => [tenant], ...calls };
}

function suite(rows: readonly EverydayRow[], firstIndex: readonly string[]): Suite<EverydayRow> {
  return {
    rows,
    async *run(selected, plan) {
      await using started = new AsyncDisposableStack();
      const { path } = started.use(scratchDirectory());
      const count = scaled(ORDER_COUNT, plan);
      const indexes = [firstIndex, ["tenant", "status", "at"], ["email"]];
      const db = started.use(await open({ path: join(path, "envelopedb"), timeoutMs: TIMEOUT_MS }));
      await db.buckets.create("orders");
      const orders = db.bucket<Order>("orders");
      await fillOrders(orders, indexes, count);
      const sqlite = plan.peers.has("sqlite") ? started.use(new Sqlite(join(path, "sqlite"))) : null;
      if (sqlite !== null) fillSqlite(sqlite, indexes, count);
      const draws = await drawsOf(orders, count);
      await untilIdle([process.pid]);
      for (const row of selected) {
        const own = (draw: Draw) => row.ask(orders, draw);
        const calls = sqlite === null ? [own] : [own, sqliteCall(sqlite, row)];
        for (const call of calls) deepStrictEqual(comparable(await call(draws[0]!)), comparable(await own(draws[0]!)));
        const turn = (call: (draw: Draw) => unknown) => microsOfCall(call, draws, plan);
        await takeTurns(calls, WARM_UP_TURNS, turn);
        const times = await steadyTurns(calls, plan, turn);
        yield { row, figures: times.map((values, i) => ({ contestant: i === 0 ? "EnvelopeDB" : "sqlite", values })) };
      }
    },
  };
}

function orderOf(number: number) {
  return {
    tenant: `t${number % TENANT_COUNT}`,
    status: STATUSES[((7 * number) % 11) % STATUSES.length]!,
    email: `user${number}@example.com`,
    total: ((37 * number) % 10_000) / 100,
    at: new Date(1.7e12 + 60_000 * number).toISOString(),
    note: "Ring twice, and leave the parcel at the back door if it rains.",
    items: [{ sku: `s${number % 997}`, n: 1 + (number % 3) }],
  };
}

/** Consecutive numbers give scattered ones. */
function scattered(number: number): number {
  return Math.imul(number + 1, 0x9e3779b1) >>> 0;
}

/** The keys are as long and as scattered as UUIDs. */
function* batchesOf(count: number): Generator<Pair[]> {
  const batch = (length: number, numberAt: (i: number) => number, change = {}): Pair[] =>
    Array.from({ length }, (_, i) => numberAt(i)).map((number) => [
      `${scattered(number).toString(16).padStart(8, "0")}-0000-4000-8000-${`${number}`.padStart(12, "0")}`,
      { ...orderOf(number), ...change },
    ]);
  for (let first = 0; first < count; first += 1_000) yield batch(1_000, (i) => first + i);
  yield batch(count / RECENT_EVERY, (i) => count + i);
  yield batch(count / RECENT_EVERY, (i) => i * (RECENT_EVERY - 3), { status: "done" });
}

async function fillOrders(orders: Orders, indexes: readonly (readonly string[])[], count: number): Promise<void> {
  for (const names of indexes) {
    const fields = Object.fromEntries(names.map((name) => [name, name === "total" ? "number" : "string"] as const));
    await orders.indexes.create(names.join("_"), { fields, unique: names[0] === "email" });
  }
  for (const batch of batchesOf(count)) await orders.putMany(batch);
}

function fillSqlite(sqlite: Sqlite, indexes: readonly (readonly string[])[], count: number): void {
  sqlite.run("pragma journal_mode = wal; pragma cache_size = -262144");
  sqlite.run("create table orders (key text primary key, value text)");
  for (const names of indexes) {
    const kind = names[0] === "email" ? "unique index" : "index";
    sqlite.run(withFields(`create ${kind} ${names.join("_")} on orders (${names.map((name) => `$${name}`)})`));
  }
  const put = sqlite.query("replace into orders values (?, ?)");
  const putMany = sqlite.transaction((batch: Pair[]) => {
    for (const [key, order] of batch) put.run(key, JSON.stringify(order));
  });
  for (const batch of batchesOf(count)) putMany(batch);
}

function withFields(sql: string): string {
  return sql.replace(/\$(\w+)/g, "value->>'$1'");
}

/** Gives results of the same form as EnvelopeDB, so it parses the documents of a page. */
function sqliteCall(sqlite: Sqlite, { sql, bound }: EverydayRow): (draw: Draw) => unknown {
  const query = sqlite.query(withFields(sql));
  const rowsOf = (draw: Draw) => query.values(...bound(draw)) as [string, string][];
  if (sql.startsWith(PAGE))
    return (draw) => ({ entries: rowsOf(draw).map(([key, text]) => ({ key, value: JSON.parse(text) })) });
  return query.columnNames.length === 1 ? (draw) => rowsOf(draw)[0]![0] : (draw) => new Map(rowsOf(draw));
}

function comparable(result: unknown): unknown {
  if (result instanceof Map) return [...result];
  const { entries } = result as { entries?: { key: string; value: Order }[] };
  return entries?.map(({ key, value }) => [key, value]) ?? result;
}

async function drawsOf(orders: Orders, count: number): Promise<Draw[]> {
  const passed: Place[] = [];
  for (let i = 0; i < TENANT_COUNT; i++) {
    const limit = Math.ceil((PASSED_COUNT * count) / ORDER_COUNT);
    const { cursor, entries } = await orders.find({ ...newest(`t${i}`), limit });
    passed.push({ cursor, value: entries.at(-1)!.value.at });
  }
  const last = await orders.find({ orderBy: "email", offset: count + count / RECENT_EVERY - 11, limit: 1 });
  const nearEnd = { cursor: last.cursor, value: last.entries[0]!.value.email };
  return Array.from({ length: DRAW_COUNT }, (_, i) => {
    const first = scattered(i) % (0.75 * count);
    return {
      tenant: `t${i % TENANT_COUNT}`,
      emails: Array.from({ length: 20 }, (_, j) => orderOf(scattered(20 * i + j) % count).email),
      dates: { gte: orderOf(first).at, lt: orderOf(first + count / 4).at },
      passed: passed[i % TENANT_COUNT]!,
      nearEnd,
    };
  });
}

async function microsOfCall(call: (draw: Draw) => unknown, draws: readonly Draw[], plan: Plan): Promise<number> {
  const continues = forSeconds(plan.seconds);
  const before = process.cpuUsage();
  let count = 0;
  while (continues(count)) await call(draws[count++ % draws.length]!);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}
