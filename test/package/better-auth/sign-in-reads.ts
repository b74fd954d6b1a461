/** Prints how many rows the shard reads for a sign-in, and for a query without an index, with few and many users. */
import { betterAuth } from "better-auth";
import { open } from "envelopedb";
import { JsonDocument } from "../node_modules/envelopedb/src/indexing/json-document.ts";
import { KeyBatch } from "../node_modules/envelopedb/src/indexing/key-batch.ts";
import { createTables, envelopeAdapter } from "./adapter.ts";

// A query looks up the rows that an index names, and parses those that it has to test.
let readCount = 0;
for (const [prototype, name] of [
  [KeyBatch.prototype, "add"],
  [JsonDocument.prototype, "parse"],
]) {
  const method = prototype[name];
  prototype[name] = function (...args) {
    readCount += 1;
    return method.apply(this, args);
  };
}

async function readsOf(work) {
  const before = readCount;
  await work();
  return readCount - before;
}

await using db = await open({ path: ":memory:", shards: 1, workers: 0 });
const password = { hash: async (text) => text, verify: async ({ hash, password }) => hash === password };
const options = { baseURL: "http://127.0.0.1", emailAndPassword: { enabled: true, password } };
await createTables(db, options);
const auth = betterAuth({ ...options, database: envelopeAdapter(db) });
const { adapter } = await auth.$context;

const createdAt = new Date(0).toISOString();
const ROWS = {
  user: (id) => ({ name: id, email: `${id}@example.com`, emailVerified: true }),
  account: (id) => ({ userId: id, accountId: id, providerId: "credential", password: "correct horse" }),
};
const counts = [];
for (const [from, to] of [
  [0, 1000],
  [1000, 50_000],
]) {
  const ids = Array.from({ length: to - from }, (_, i) => `u${from + i}`);
  for (const [model, rowOf] of Object.entries(ROWS))
    await db.bucket(`auth-${model}`).putMany(ids.map((id) => [id, { id, createdAt, ...rowOf(id) }]));
  const body = { email: `${ids.at(-1)}@example.com`, password: "correct horse" };
  const signIn = await readsOf(() => auth.api.signInEmail({ body }));
  const scan = await readsOf(() => adapter.findOne({ model: "user", where: [{ field: "name", value: "nobody" }] }));
  counts.push({ signIn, scan });
}
console.log(JSON.stringify(counts));
