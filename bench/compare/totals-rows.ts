/**
 * The rows of totals: one caller asks about a twelfth of a marketplace's orders, beside SQLite on the same JSON text. A
 * figure is the time of an embedded call. Its remark has the times through the ports of the same database.
 */
import { deepStrictEqual } from "node:assert";
import { Database as Sqlite } from "bun:sqlite";
import { join } from "node:path";
import { Random } from "../../src/core/random.ts";
import { type Bucket, connect, open } from "../../src/embedded.ts";
import { grpcClient } from "../../test/process/ports/grpc-client.ts";
import { TIMEOUT_MS } from "../shop/typed-archive.ts";
import { forSeconds } from "../support/application-loads.ts";
import { scratchDirectory, untilIdle } from "../support/processes.ts";
import { figure } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";
import { type Plan, type Row, type Suite, scaled, steadyTurns } from "./row.ts";

type Order = ReturnType<typeof orderOf>;
type Call = () => unknown;

interface TotalsRow extends Row {
  readonly parts: object;
  /** The columns of one statement for each part. `$name` stands for the field of a document. */
  readonly columns: readonly (readonly [result: string, group?: string])[];
}

const SHOP_COUNT = 12;
const WHERE = { shop: "shop0" };
const BATCH_LENGTH = 1_000;
const YEAR_MS = 365 * 86_400_000;
const WARM_UP_TURNS = 2;
const PORTS = ["client", "REST", "gRPC"];

const QUESTIONS = [
  { name: "sum", work: "one sum", parts: { all: { sum: "price" } }, columns: [["round(total($price), 2)"]] },
  {
    name: "facets",
    work: "a screen of four counts",
    goal: 2,
    parts: {
      all: { count: true },
      byCategory: { count: true, by: "category" },
      byBrand: { count: true, by: "brand" },
      byPrice: { count: true, by: { field: "price", ranges: [10, 50, 100] } },
    },
    columns: [
      ["count(*)"],
      ["count(*)", "$category"],
      ["count(*)", "$brand"],
      ["count(*)", "case when $price < 10 then 0 when $price < 50 then 1 when $price < 100 then 2 else 3 end"],
    ],
  },
  {
    name: "revenue",
    work: "revenue by day",
    parts: { days: { sum: "price", by: { field: "at", unit: "day" } } },
    columns: [["round(total($price), 2)", "date($at)"]],
  },
] as const;

export const TOTALS: readonly Suite[] = [
  suite("", "300,000 orders", (plan) => scaled(300_000, plan)),
  suite("-small", "100 orders", () => 100),
];

function suite(suffix: string, size: string, countOf: (plan: Plan) => number): Suite<TotalsRow> {
  return {
    rows: QUESTIONS.map((one) => ({
      ...one,
      name: `totals-${one.name}${suffix}`,
      work: `${one.work}, a twelfth of ${size}`,
      unit: " µs",
    })),
    async *run(selected, plan) {
      await using started = new AsyncDisposableStack();
      const { path } = started.use(scratchDirectory());
      const db = started.use(await open({ path: join(path, "envelopedb"), timeoutMs: TIMEOUT_MS }));
      const orders = db.bucket<Order>("0");
      const sqlite = plan.peers.has("sqlite") ? started.use(new Sqlite(join(path, "sqlite"))) : null;
      await fill(orders, sqlite, countOf(plan));
      const { client, http } = await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
      const remote = started.use(await connect({ nodes: [client!], timeoutMs: TIMEOUT_MS })).bucket<Order>("0");
      const grpc = started.adopt(grpcClient(http!), (one) => one.close());
      await untilIdle([process.pid]);
      for (const row of selected) {
        const { parts } = row;
        const ask = (bucket: Bucket<Order>) => bucket.find({ where: WHERE }).totals(parts as never);
        const peers = sqlite === null ? [] : [sqliteCall(sqlite, row)];
        for (const peer of peers) deepStrictEqual(peer(), resultsOf(await ask(orders)));
        const calls: Call[] = [
          () => ask(remote),
          () => post(`http://${http}/v1/buckets/0/totals`, { where: WHERE, parts }),
          () => grpc.call("Totals", { bucket: "0", where: JSON.stringify(WHERE), parts: JSON.stringify(parts) }),
          () => ask(orders),
          ...peers,
        ];
        const turn = (call: Call) => microsOfCall(call, plan);
        await takeTurns(calls, WARM_UP_TURNS, turn);
        const times = await steadyTurns(calls, plan, turn);
        const remark = PORTS.map((port, i) => `${port} ${figure(median(times[i]!))} µs`).join(", ");
        const [own, ...others] = times.slice(PORTS.length);
        const theirs = others.map((values) => ({ contestant: "sqlite", values }));
        yield { row, figures: [{ contestant: "EnvelopeDB", values: own!, remark }, ...theirs] };
      }
    },
  };
}

function orderOf(number: number, random: Random) {
  return {
    shop: `shop${number % SHOP_COUNT}`,
    category: `category${random.below(20)}`,
    brand: `brand${random.below(1 + random.below(200))}`,
    price: random.below(20_000) / 100,
    at: new Date(1.7e12 + random.below(1_000_000) * (YEAR_MS / 1_000_000)).toISOString(),
    title: "A folding chair of oiled oak, with two cushions",
    items: [{ sku: `s${random.below(1_000)}`, n: 1 + random.below(3) }],
  };
}

async function fill(orders: Bucket<Order>, sqlite: Sqlite | null, count: number): Promise<void> {
  await orders.indexes.create("byShop", { fields: { shop: "string" } });
  sqlite?.run(`pragma journal_mode = wal; pragma cache_size = -262144;
    create table orders (key text primary key, value text); create index byShop on orders (value->>'shop')`);
  const insert = sqlite?.query("insert into orders values (?, ?)");
  const random = new Random(1);
  for (let first = 0; first < count; first += BATCH_LENGTH) {
    const batch = Array.from({ length: Math.min(BATCH_LENGTH, count - first) }, (_, i): [string, Order] => [
      `${random.below(1e9).toString(36)}-${first + i}`,
      orderOf(first + i, random),
    ]);
    await orders.putMany(batch);
    sqlite?.transaction(() => {
      for (const [key, order] of batch) insert!.run(key, JSON.stringify(order));
    })();
  }
}

/** The results of each part, in the order of its groups. */
function resultsOf(totals: object): unknown[][] {
  return Object.values(totals).map((part) => (part instanceof Map ? [...part.values()] : [part]));
}

function sqliteCall(sqlite: Sqlite, { columns }: TotalsRow): () => unknown[][] {
  const queries = columns.map(([result, group]) => {
    const text = `select ${result} from orders where $shop = ? ${group === undefined ? "" : `group by ${group}`}`;
    return sqlite.query(text.replace(/\$(\w+)/g, "value->>'$1'"));
  });
  return () => queries.map((query) => query.values(WHERE.shop).flat());
}

async function post(url: string, body: object): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const reply = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  if (!reply.ok) throw new Error(`REST answered ${reply.status}: ${await reply.text()}`);
  return reply.json();
}

async function microsOfCall(call: Call, plan: Plan): Promise<number> {
  const continues = forSeconds(plan.seconds);
  const beganMs = performance.now();
  let count = 0;
  for (; continues(count); count++) await call();
  return (1_000 * (performance.now() - beganMs)) / count;
}
