/** The count of the values that a migration takes out of a unique index. */
import { expect, test } from "bun:test";
import { isIn } from "../../src/client/find/index-membership.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { open } from "../../src/embedded.ts";
import { parseDefinition, showDefinition } from "../../src/indexing/definition.ts";
import { documentOf } from "../../src/indexing/json-document.ts";
import { scaled } from "../scale.ts";
import { FIRST_SEED } from "../seed.ts";

test("a migration counts the values that have left a unique index", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  await db.buckets.create("users");
  const users = db.bucket("users");
  const stored = {
    "u:retyped": { id: 1 },
    "u:removed": { id: 2 },
    "u:kept": { id: 3 },
    "u:never": {},
    other: { id: 5 },
  };
  await users.putMany(Object.entries(stored));
  expect(await users.migrate(() => undefined)).toEqual({ scanned: 5, changed: 0, cursor: null });
  await users.indexes.create("byId", { fields: { id: "number" }, unique: true, prefix: "u:" });
  await users.indexes.create("byText", { fields: { id: "string" }, unique: true, prefix: "u:" });
  const change = ({ id }, key) => ({ "u:removed": {}, "u:kept": { id: 30 } })[key] ?? { id: String(id) };
  expect(await users.migrate(change)).toEqual({ scanned: 5, changed: 5, leftUniqueIndex: 2, cursor: null });
});

test("a bucket that can have no index is still migrated", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  await db.buckets.create("far", { consistency: "quorum", replicas: 1 });
  expect(await db.bucket("far").migrate(() => undefined)).toMatchObject({ scanned: 0 });
});

test("the client and the shard agree on whether a value has the field of an index", () => {
  const random = new Random(FIRST_SEED);
  const randomValue = (depth: number): unknown => {
    const kind = depth === 0 ? 0 : random.below(4);
    if (kind === 0) return random.pick([1, "", true, false, null]);
    const children = Array.from({ length: random.below(3) }, () => randomValue(depth - 1));
    return kind === 1
      ? children
      : Object.fromEntries(children.map((child) => [random.pick(["a", "0", "length"]), child]));
  };
  let foundCount = 0;
  for (let round = 0; round < scaled(40_000); round++) {
    const path = random.pick(["a", "a.a", "a[0]", "a[0].a", "a.length", '["0"]', "a[*].a"]);
    const index = parseDefinition("i", {
      fields: [{ name: "f", path, type: random.pick(["string", "number", "boolean"]) }],
    });
    const value = utf8(JSON.stringify(randomValue(4)));
    const hasField = documentOf(value).fewValuesOf(index.fields[0], 1000).length > 0;
    const { fields, prefix } = showDefinition(index);
    expect(isIn({ fields, prefixes: prefix }, utf8("k"), value), `seed ${FIRST_SEED}, round ${round}`).toBe(hasField);
    if (hasField) foundCount += 1;
  }
  expect(foundCount).toBeGreaterThan(0);
});
