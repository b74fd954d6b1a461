/** State buckets in a whole database: every way to write, emptying, the limit of memory, and the default. */
import { expect, test } from "bun:test";
import { open, text } from "../../src/embedded.ts";
import { verifyHead, verifyProof } from "../../src/proofs/verifier.ts";
import { SLOT_BYTES } from "../../src/modules/integrity/shard/trie-slots.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { StateModel } from "../modules/integrity/state-model.ts";
import { longTest } from "../scale.ts";
import { until } from "../until.ts";

async function stateIn(db, name: string, options = {}) {
  await db.buckets.create(name, { integrity: "state", ...options });
  return db.bucket(name, { codec: text });
}

async function expectRootOf(db, bucket, content: Record<string, string>): Promise<void> {
  const model = new StateModel(Object.entries(content).map(([key, value]) => [key, { value, expiryMs: 0 }]));
  expect((await verifyHead(await bucket.root(), await db.trust())).root).toBe(model.root().toBase64());
}

const codesOf = async (writes) => (await Promise.allSettled(writes)).map(({ reason }) => reason?.code ?? "OK");

test.each([{}, { changes: "1h", history: "1h" }])("the root follows every way to write, with %j", async (options) => {
  await using db = await open({ path: ":memory:", shards: 2 });
  const [state, other] = [await stateIn(db, "state", options), await stateIn(db, "other")];
  await state.batch().put("a", "1").put("b", "1").put("a", "2").put("c", "1").delete("c").increment("b").commit();
  const long = "x".repeat(100_000);
  await Promise.all([state.put("long", long), state.append("long", "1"), state.append("long", "2")]);
  await db.transaction(async (transaction) => {
    await transaction.bucket("state", { codec: text }).put("both", "here");
    await transaction.bucket("other", { codec: text }).put("both", "there");
  });
  await expectRootOf(db, state, { a: "2", b: "2", long: `${long}12`, both: "here" });
  await expectRootOf(db, other, { both: "there" });
  await db.buckets.empty("state");
  await expectRootOf(db, state, {});
  await state.put("new", "1");
  await expectRootOf(db, state, { new: "1" });
});

longTest("after a start the paths are as before", async () => {
  using place = temporaryDirectory();
  const entries = Array.from({ length: 5000 }, (_, i) => [`k${i}`, "v"]);
  const before = await open({ path: place.path });
  await (await stateIn(before, "state")).putMany(entries);
  const { path } = await before.bucket("state").prove("k1");
  await before.close();
  await using db = await open({ path: place.path });
  const state = db.bucket("state", { codec: text });
  await state.put("k1", "new");
  expect(await state.prove("k1")).toMatchObject({ value: btoa("new"), path });
});

longTest("a proof waits while thousands of expired keys are removed", async () => {
  await using db = await open({ path: ":memory:" });
  const state = await stateIn(db, "state");
  await state.root();
  const entries = Array.from({ length: 4000 }, (_, i) => [`k${i}`, "v"]);
  await state.putMany(entries, { ttlMs: 300 });
  await Bun.sleep(320);
  await expectRootOf(db, state, {});
});

longTest("proofs that are asked together share their heads, also with long values", async () => {
  await using db = await open({ path: ":memory:" });
  const state = await stateIn(db, "state");
  const entries = Array.from({ length: 100 }, (_, i) => [`k${i}`, `${i}`.repeat(i < 8 ? 100_000 : 1)]);
  await state.putMany(entries);
  const trust = await db.trust();
  const proofs = await Promise.all(entries.map(([key]) => state.prove(key)));
  for (const [i, [key, value]] of entries.entries())
    expect(Buffer.from((await verifyProof(proofs[i], trust, { key })).value).toString()).toBe(value);
  expect(new Set(proofs.map(({ note }) => note)).size).toBeWithin(3, 12);
});

test("the state buckets of a shard together stop at stateBytes, and deletes and expiry make room", async () => {
  await using db = await open({ path: ":memory:", shards: 2, stateBytes: 100 * SLOT_BYTES });
  const [first, elsewhere, second] = [await stateIn(db, "a"), await stateIn(db, "b"), await stateIn(db, "c")];
  const codes = await codesOf(Array.from({ length: 300 }, (_, i) => [first, second][i % 2].put(`k${i}`, "v")));
  expect(codes).toEqual(codes.map((_, i) => (i < 100 ? "OK" : "QUOTA_EXCEEDED")));
  const acrossShards = () =>
    db.transaction(async (transaction) => {
      for (const name of ["a", "b"]) await transaction.bucket(name, { codec: text }).put("both", "v");
    });
  await expect(acrossShards()).rejects.toThrow("stateBytes");
  expect(await elsewhere.has("both")).toBe(false);
  await Promise.all([elsewhere.put("k", "v"), db.bucket("0", { codec: text }).put("k", "v")]);

  await first.deleteMany(["k0", "k2"]);
  // Overwrites need room only until they are applied.
  expect(new Set(await codesOf(Array.from({ length: 50 }, () => first.put("k4", "again"))))).toEqual(new Set(["OK"]));
  await acrossShards();
  await second.put("last", "v");
  await second.expire("last", 20);
  await until(async () => (await codesOf([second.put("next", "v")]))[0] === "OK");
  expect(await codesOf([second.put("more", "v")])).toEqual(["QUOTA_EXCEEDED"]);
  await db.buckets.drop("a");
  await second.put("more", "v");
});

test("defaultIntegrity applies unless the request chooses otherwise", async () => {
  await using db = await open({ path: ":memory:", defaultIntegrity: "state" });
  const options = { a: {}, b: { integrity: "none" }, c: { integrity: "ledger" }, d: { placement: "spread" } };
  for (const [name, given] of Object.entries(options)) await db.buckets.create(name, given);
  const integrities = Object.fromEntries(
    (await db.buckets.list()).map(({ name, integrity = "none" }) => [name, integrity]),
  );
  expect(integrities).toMatchObject({ 0: "none", a: "state", b: "none", c: "ledger", d: "none" });
});
