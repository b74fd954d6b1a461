/**
 * A shop with three buckets. It has products that are found by a query, carts that take writes even without a
 * majority, and a checkout that changes the stock and stores the order in one transaction.
 *
 *   bun shop.ts                              in this process, with its files in ./shop-data
 *   ENVELOPEDB=127.0.0.1:9001 bun shop.ts    on a server or cluster
 */
import { connect, type Database, is, open } from "envelopedb";

interface Product {
  name: string;
  category: string;
  cents: number;
  stock: number;
}

interface Order {
  customer: string;
  cents: number;
}

class SoldOut extends Error {}

const address = process.env["ENVELOPEDB"];
await using db: Database = address ? await connect({ nodes: [address] }) : await open({ path: "./shop-data" });

// The buckets of a group share a shard, so a transaction over them takes one sync with any number of shards.
await db.buckets.create("products", { ifAbsent: true, group: "shop" });
await db.buckets.create("orders", { ifAbsent: true, group: "shop" });
await db.buckets.create("carts", { ifAbsent: true, consistency: "quorum" });
const products = db.bucket<Product>("products");
const carts = db.bucket<number>("carts");

// The server enforces the schema for every client, so no program can sell more than there is.
// Adding it at every start would undo a newer version.
if ((await products.schemas.get()) === undefined)
  await products.schemas.add({ required: ["name", "stock"], properties: { stock: { type: "integer", minimum: 0 } } });
await products.indexes.create("byCategory", { fields: { category: "string", cents: "number" } });
await products.putMany([
  ["sencha", { name: "Sencha", category: "tea", cents: 650, stock: 10 }],
  ["assam", { name: "Assam", category: "tea", cents: 480, stock: 1 }],
  ["matcha", { name: "Matcha", category: "tea", cents: 2400, stock: 3 }],
  ["pot", { name: "Teapot", category: "ware", cents: 3200, stock: 2 }],
]);

for await (const { value } of products.find({
  where: { category: "tea", cents: is({ lt: 1000 }) },
  orderBy: "cents",
})) {
  console.log(`${value.name} costs ${value.cents} cents`);
}

/** Each item has its own key, so two devices of one customer do not overwrite each other. */
async function addToCart(customer: string, product: string, count: number): Promise<void> {
  await carts.put(`${customer}:${product}`, count, { ttlMs: 86_400_000 });
}

async function checkOut(customer: string): Promise<Order> {
  // A quorum bucket takes no part in transactions, so the cart is read before and emptied afterwards.
  const items = await Array.fromAsync(carts.scan({ prefix: `${customer}:` }));
  const id = crypto.randomUUID();
  const order = await db.transaction(async (tx) => {
    const order: Order = { customer, cents: 0 };
    for (const { key, value: count } of items) {
      const sku = key.slice(customer.length + 1);
      const product = await tx.bucket(products).get(sku);
      if (product === undefined || product.stock < count) throw new SoldOut(`${sku} is sold out`);
      await tx.bucket(products).put(sku, { ...product, stock: product.stock - count });
      order.cents += count * product.cents;
    }
    await tx.bucket<Order>("orders").put(id, order);
    return order;
  });
  await carts.deleteMany(items.map(({ key }) => key));
  return order;
}

// Two customers want the last Assam at the same time. One of them gets it, and the other is not charged.
const purchases = ["ann", "bob"].map(async (customer) => {
  await addToCart(customer, "sencha", 2);
  await addToCart(customer, "assam", 1);
  try {
    return `An order of ${(await checkOut(customer)).cents} cents is stored`;
  } catch (error) {
    if (error instanceof SoldOut) return `An order is refused: ${error.message}`;
    throw error;
  }
});
for (const outcome of (await Promise.all(purchases)).sort()) console.log(outcome);
console.log(`${(await products.get("sencha"))?.stock} Sencha left`);
