/** The shop in PostgreSQL and in SQLite. Each call of the typed shop is one prepared statement here. */
import type { Database } from "bun:sqlite";
import {
  BRANCHES,
  FIRST_BALANCE,
  FIRST_STOCK,
  firstOrders,
  numbersBelow,
  type Order,
  PAGE_ORDERS,
  PRICE,
  PRODUCTS,
  SHOP_SIZE,
  type Shop,
  type Totals,
} from "./loads.ts";

type Statement = readonly [text: string, ...values: (number | string)[]];
type Rows = Record<string, number>[];
/** The statements of a transaction, which gets the rows of each. SQLite can run a generator without a promise. */
type Steps = Generator<Statement, void, Rows>;

interface Driver {
  run(statement: Statement): Rows | Promise<Rows>;
  transact(steps: Steps): unknown;
  /** Ends a query whose rows the transaction will change. */
  readonly forUpdate: string;
}

export const SQLITE_SETTINGS = "pragma journal_mode = wal; pragma synchronous = full; pragma cache_size = -262144";

const SCHEMA = [
  "create table accounts (id integer primary key, balance integer)",
  "create table branches (id integer primary key, balance integer)",
  "create table journal (id integer primary key, account integer, branch integer)",
  "create table products (id integer primary key, stock integer, price integer)",
  "create table orders (id integer primary key, customer integer, at integer, product integer, price integer)",
  "create table users (id integer primary key, email text unique)",
  "create table jobs (id integer primary key, due integer, body text)",
  "create index by_customer on orders (customer, at)",
  "create index by_due on jobs (due)",
];

const TOTALS: Readonly<Record<keyof Totals, string>> = {
  users: "count(*) as total from users",
  jobs: "count(*) as total from jobs",
  orders: "count(*) as total from orders",
  stock: "sum(stock) as total from products",
  journalEntries: "count(*) as total from journal",
  branchBalance: "sum(balance) as total from branches",
  balance: "sum(balance) as total from accounts",
  weightedBalance: "sum(cast(id as bigint) * balance) as total from accounts",
};

const PAGE = `select customer, at, product, price from orders where customer = $1 order by at desc limit ${PAGE_ORDERS}`;

/** Transactions have the default isolation and lock their rows, so none is ever repeated. */
export function openPostgresShop(sql: Bun.SQL, size: number): Promise<Shop> {
  const runOn = (connection: Bun.SQL, [text, ...values]: Statement): Promise<Rows> => connection.unsafe(text, values);
  return openShop(size, {
    run: (statement) => runOn(sql, statement),
    transact: (steps) =>
      sql.begin(async (tx) => {
        for (let step = steps.next(); !step.done; ) step = steps.next(await runOn(tx, step.value));
      }),
    forUpdate: " for update",
  });
}

export function openSqliteShop(db: Database, size = SHOP_SIZE): Promise<Shop> {
  db.run(SQLITE_SETTINGS);
  const run = ([text, ...values]: Statement): Rows => db.query(text).all(...values) as Rows;
  const transact = db.transaction((steps: Steps) => {
    for (let step = steps.next(); !step.done; ) step = steps.next(run(step.value));
  });
  return openShop(size, { run, transact, forUpdate: "" });
}

async function openShop(size: number, { run, transact, forUpdate }: Driver): Promise<Shop> {
  for (const text of [...SCHEMA, ...firstRows(size), "analyze"]) await run([text]);
  const readProduct = `select stock, price from products where id = $1${forUpdate}`;
  const readBalance = `select balance from accounts where id = $1${forUpdate}`;
  return {
    signUp: (user) => transact(signUp(user)),
    buy: (order) => transact(buy(readProduct, order)),
    deposit: (entry, account, branch) => transact(deposit(entry, account, branch)),
    transfer: (from, to) => transact(transfer(readBalance, from, to)),
    page: (customer) => run([PAGE, customer]) as unknown as Order[] | Promise<Order[]>,
    async totals() {
      const totals: Record<string, number> = {};
      for (const [name, query] of Object.entries(TOTALS))
        totals[name] = Number((await run([`select ${query}`]))[0]!.total);
      return totals as unknown as Totals;
    },
  };
}

function firstRows(size: number): string[] {
  const rows = {
    accounts: numbersBelow(size).map((id) => [id, FIRST_BALANCE]),
    branches: numbersBelow(BRANCHES).map((id) => [id, 0]),
    products: numbersBelow(PRODUCTS).map((id) => [id, FIRST_STOCK, PRICE]),
    orders: firstOrders(size).map(({ customer, at, product, price }) => [at, customer, at, product, price]),
  };
  return Object.entries(rows).map(([table, all]) => `insert into ${table} values (${all.join("), (")})`);
}

function* signUp(user: number): Steps {
  yield ["insert into users values ($1, $2)", user, `${user}@example.org`];
  yield addJob(user);
}

function* buy(readProduct: string, { customer, at, product }: Omit<Order, "price">): Steps {
  const { stock, price } = (yield [readProduct, product])[0]!;
  yield ["update products set stock = $1 where id = $2", stock! - 1, product];
  yield ["insert into orders values ($1, $2, $3, $4, $5)", at, customer, at, product, price!];
  yield addJob(at);
}

function* deposit(entry: number, account: number, branch: number): Steps {
  yield ["update accounts set balance = balance + 1 where id = $1 returning balance", account];
  yield ["update branches set balance = balance + 1 where id = $1 returning balance", branch];
  yield ["insert into journal values ($1, $2, $3)", entry, account, branch];
}

function* transfer(readBalance: string, from: number, to: number): Steps {
  const [source] = yield [readBalance, from];
  const [target] = yield [readBalance, to];
  yield ["update accounts set balance = $1 where id = $2", source!.balance! - 1, from];
  yield ["update accounts set balance = $1 where id = $2", target!.balance! + 1, to];
}

function addJob(at: number): Statement {
  return ["insert into jobs values ($1, $2, $3)", at, at, JSON.stringify({ at })];
}
