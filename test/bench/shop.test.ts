/** The shop's loads count only work that the database has done. */
import { Database } from "bun:sqlite";
import { expect, spyOn, test } from "bun:test";
import { ArchiveLoads } from "../../bench/shop/archive.ts";
import { LOAD_NAMES, type Shop, ShopLoads } from "../../bench/shop/loads.ts";
import { createSqliteArchive } from "../../bench/shop/sql-archive.ts";
import { openSqliteShop } from "../../bench/shop/sql-shop.ts";
import { openTypedShop } from "../../bench/shop/typed-shop.ts";
import { open } from "../../src/embedded.ts";

const forty = (begunCount: number): boolean => begunCount < 40;

test("both kinds of shop pass the check after all loads", async () => {
  await using db = await open({ path: ":memory:" });
  using sqlite = new Database(":memory:");
  for (const shop of [await openTypedShop(db), await openSqliteShop(sqlite)]) {
    const loads = new ShopLoads(shop);
    for (const load of LOAD_NAMES) expect(await loads.run(load, forty)).toMatchObject({ count: 40 });
    await loads.check();
  }
});

test.each([
  ["signup", "signUp"],
  ["order", "buy"],
  ["sale", "buy"],
  ["bank", "deposit"],
  ["transfer", "transfer"],
] as const)("the check notices one lost transaction of %s", async (load, method) => {
  using sqlite = new Database(":memory:");
  const shop = await openSqliteShop(sqlite);
  let count = 0;
  const loads = new ShopLoads({ ...shop, [method]: (...values) => ++count === 7 || shop[method](...values) });
  await loads.run(load, forty);
  await expect(loads.check()).rejects.toThrow("instead of");
});

test("the work on an archive notices missing orders, and SQLite counts by its index", async () => {
  using sqlite = new Database(":memory:");
  const loads = new ArchiveLoads(createSqliteArchive(sqlite), { orderCount: 600, ordersOfCustomer: 20 });
  const works = ["page", "report", "loop", "count"] as const;
  await loads.fill((at) => at >= 30);
  await loads.buildIndex();
  for (const work of works) await expect(loads[work]()).rejects.toThrow(/instead of|is wrong/);
  await loads.fill((at) => at < 30);
  using query = spyOn(sqlite, "query");
  for (const work of works) await loads[work]();
  const plan = sqlite.prepare(`explain query plan ${query.mock.lastCall[0]}`).all();
  expect(plan).toMatchObject([{ detail: expect.stringContaining("by_price") }]);
});

test("a page that is short, out of order or another customer's ends the load", async () => {
  using sqlite = new Database(":memory:");
  const shop = await openSqliteShop(sqlite);
  const wrongPages: Shop["page"][] = [
    (customer) => shop.page(customer).slice(0, -1),
    (customer) => shop.page(customer).with(5, shop.page(customer)[9]),
    (customer) => shop.page(customer ^ 1),
  ];
  for (const page of wrongPages)
    await expect(new ShopLoads({ ...shop, page }).run("page", forty)).rejects.toThrow("is wrong");
});
