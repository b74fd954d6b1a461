/** The transactions and the query of a shop, for any database. A model of their effects checks the data afterwards. */
import type { Continues } from "../support/application-loads.ts";

export const CLIENTS = 32;
export const BRANCHES = 10;
export const PRODUCTS = 1_000;
export const PAGE_ORDERS = 20;
export const FIRST_BALANCE = 1_000;
export const FIRST_STOCK = 1_000_000_000;
export const PRICE = 5;
/** The size of a shop is the number of its accounts, and also of its first orders. It is a multiple of a page. */
export const SHOP_SIZE = 10_000;

export interface Order {
  readonly customer: number;
  /** The order's number, which also stands for its time. */
  readonly at: number;
  readonly product: number;
  readonly price: number;
}

export interface Totals {
  users: number;
  jobs: number;
  orders: number;
  stock: number;
  journalEntries: number;
  branchBalance: number;
  balance: number;
  /** The sum of each balance times its account's number. Unlike the plain sum, it shows a lost transfer. */
  weightedBalance: number;
}

/** Each function that writes is one durable transaction. */
export interface Shop {
  /** Stores a user, whose address has a unique index, and adds a job. */
  signUp(user: number): unknown;
  /** Reads the product, lowers its stock, stores the order with the price that it read, and adds a job. */
  buy(order: Omit<Order, "price">): unknown;
  /** Increments an account and a branch, and stores an entry of the journal. */
  deposit(entry: number, account: number, branch: number): unknown;
  /** Reads two accounts, and moves 1 from the first to the second. */
  transfer(from: number, to: number): unknown;
  /** The customer's latest orders, the newest first. */
  page(customer: number): Order[] | Promise<Order[]>;
  totals(): Promise<Totals>;
}

export const LOAD_NAMES = ["signup", "order", "bank", "sale", "transfer", "page"] as const;
export type LoadName = (typeof LOAD_NAMES)[number];

export function numbersBelow(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

/** The orders with which a shop opens: one page for each customer. */
export function firstOrders(size: number): Order[] {
  return numbersBelow(size).map((at) => ({ customer: at % (size / PAGE_ORDERS), at, product: 1, price: PRICE }));
}

/** All loads of one shop, which nothing else may change. */
export class ShopLoads {
  readonly #shop: Shop;
  readonly #size: number;
  readonly #expected: Totals;
  /** The number of each customer's newest order. */
  readonly #newest: number[];
  /** The next unused number. All have seven digits or more, so that keys sort like the numbers. */
  #serial = 1_000_000;

  constructor(shop: Shop, size = SHOP_SIZE) {
    this.#shop = shop;
    this.#size = size;
    this.#expected = {
      users: 0,
      jobs: 0,
      orders: size,
      stock: PRODUCTS * FIRST_STOCK,
      journalEntries: 0,
      branchBalance: 0,
      balance: size * FIRST_BALANCE,
      weightedBalance: (FIRST_BALANCE * size * (size - 1)) / 2,
    };
    this.#newest = numbersBelow(size).slice(-size / PAGE_ORDERS);
  }

  run(load: LoadName, continues: Continues): Promise<{ count: number; rate: number }> {
    return runClients(() => this[load](), continues);
  }

  /** Throws unless the shop's totals are those of the transactions that have run. */
  async check(): Promise<void> {
    const stored = await this.#shop.totals();
    for (const [name, expected] of Object.entries(this.#expected)) {
      const total = stored[name as keyof Totals];
      if (total !== expected) throw new Error(`the total of ${name} is ${total} instead of ${expected}`);
    }
  }

  signup(): unknown {
    this.#expected.users++;
    this.#expected.jobs++;
    return this.#shop.signUp(this.#serial++);
  }

  order(product = pick(PRODUCTS)): unknown {
    const order = { customer: pick(this.#newest.length), at: this.#serial++, product };
    this.#newest[order.customer] = order.at;
    this.#expected.stock--;
    this.#expected.orders++;
    this.#expected.jobs++;
    return this.#shop.buy(order);
  }

  sale(): unknown {
    return this.order(0);
  }

  bank(): unknown {
    const account = pick(this.#size);
    this.#expected.balance++;
    this.#expected.weightedBalance += account;
    this.#expected.branchBalance++;
    this.#expected.journalEntries++;
    return this.#shop.deposit(this.#serial++, account, pick(BRANCHES));
  }

  /** The lower account comes first, so that a database that locks rows has no deadlocks. */
  transfer(): unknown {
    const from = pick(this.#size - 1);
    const to = from + 1 + pick(this.#size - 1 - from);
    this.#expected.weightedBalance += to - from;
    return this.#shop.transfer(from, to);
  }

  async page(): Promise<void> {
    const customer = pick(this.#newest.length);
    checkPage(await this.#shop.page(customer), customer, this.#newest[customer]);
  }
}

/** Each client awaits one operation after the other. Returns their number and rate, and throws if one fails. */
export async function runClients(
  operation: () => unknown,
  continues: Continues,
): Promise<{ count: number; rate: number }> {
  const startMs = performance.now();
  let count = 0;
  const client = async (): Promise<void> => {
    while (continues(count)) {
      count++;
      await operation();
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return { count, rate: (1000 * count) / (performance.now() - startMs) };
}

/** Throws unless this is a full page of the customer's orders, the newest first. */
export function checkPage(orders: readonly Order[], customer: number, newestAt = orders[0]?.at): void {
  const isInOrder = orders.every(
    (order, i) => order.customer === customer && (i === 0 || order.at < orders[i - 1]!.at),
  );
  if (orders.length !== PAGE_ORDERS || orders[0]!.at !== newestAt || !isInOrder)
    throw new Error(`the page of customer ${customer} is wrong: ${JSON.stringify(orders)}`);
}

export function pick(count: number): number {
  return Math.floor(Math.random() * count);
}
