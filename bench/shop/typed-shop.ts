/** The shop in EnvelopeDB, through the typed client. It takes no lock by itself. */
import type { Bucket, Database } from "../../src/client.ts";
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
} from "./loads.ts";

interface Product {
  readonly stock: number;
  readonly price: number;
}

/** The settings of the shop's buckets. */
export type Placement = { readonly placement?: "single" };

const SINGLE: Placement = { placement: "single" };

/** Creates and fills the shop's buckets. */
export async function openTypedShop(db: Database, placement: Placement = SINGLE, size = SHOP_SIZE): Promise<Shop> {
  await fill(db, placement, size);
  const mail = db.queue<{ at: number }>("mail");
  const orders = db.bucket<Order>("orders");
  return {
    signUp: (user) =>
      db.transaction(async (tx) => {
        await tx.bucket("users").put(`${user}`, { email: `${user}@example.org` });
        await tx.queue(mail).add({ at: user });
      }),
    buy: (order) =>
      db.transaction(async (tx) => {
        const products = tx.bucket<Product>("products");
        const { stock, price } = (await products.get(`${order.product}`))!;
        await products.put(`${order.product}`, { stock: stock - 1, price });
        await tx.bucket(orders).put(`${order.at}`, { ...order, price });
        await tx.queue(mail).add({ at: order.at });
      }),
    deposit: (entry, account, branch) =>
      db.transaction(async (tx) => {
        await tx.bucket("accounts").increment(`${account}`, 1);
        await tx.bucket("branches").increment(`${branch}`, 1);
        await tx.bucket("journal").put(`${entry}`, { account, branch });
      }),
    transfer: (from, to) =>
      db.transaction(async (tx) => {
        const accounts = tx.bucket<number>("accounts");
        const fromBalance = (await accounts.get(`${from}`))!;
        const toBalance = (await accounts.get(`${to}`))!;
        await accounts.put(`${from}`, fromBalance - 1);
        await accounts.put(`${to}`, toBalance + 1);
      }),
    page: (customer) => pageOf(orders, customer),
    totals: async () => ({
      users: await db.bucket("users").count(),
      jobs: (await mail.counts()).waiting,
      orders: await orders.count(),
      stock: await sumOf(db.bucket<Product>("products"), ({ stock }) => stock),
      journalEntries: await db.bucket("journal").count(),
      branchBalance: await sumOf(db.bucket<number>("branches"), (balance) => balance),
      balance: await sumOf(db.bucket<number>("accounts"), (balance) => balance),
      weightedBalance: await sumOf(db.bucket<number>("accounts"), (balance, id) => balance * id),
    }),
  };
}

export async function createOrders(db: Database, placement: Placement = SINGLE): Promise<void> {
  await db.buckets.create("orders", placement);
  await db.bucket("orders").indexes.create("byCustomer", { fields: { customer: "number", at: "number" } });
}

export async function pageOf(orders: Pick<Bucket<Order>, "find">, customer: number): Promise<Order[]> {
  const found = await orders.find({ where: { customer }, orderBy: "at", reverse: true, limit: PAGE_ORDERS });
  return found.entries.map(({ value }) => value);
}

async function fill(db: Database, placement: Placement, size: number): Promise<void> {
  for (const name of ["accounts", "branches", "journal", "products", "users"]) await db.buckets.create(name, placement);
  await db.bucket("users").indexes.create("byEmail", { fields: { email: "string" }, unique: true });
  await createOrders(db, placement);
  const putAll = (name: string, values: readonly unknown[]): Promise<unknown> =>
    db.bucket(name).putMany(values.map((value, id) => [`${id}`, value]));
  await putAll("accounts", numbersBelow(size).fill(FIRST_BALANCE));
  await putAll("branches", numbersBelow(BRANCHES).fill(0));
  await putAll("products", new Array(PRODUCTS).fill({ stock: FIRST_STOCK, price: PRICE }));
  await putAll("orders", firstOrders(size));
}

async function sumOf<T>(bucket: Bucket<T>, term: (value: T, id: number) => number): Promise<number> {
  let sum = 0;
  for await (const { key, value } of bucket.scan()) sum += term(value, Number(key));
  return sum;
}
