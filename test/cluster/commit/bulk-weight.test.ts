/** A long MSET whose documents get many index entries goes through its shard in small steps. */
import { expect, spyOn, test } from "bun:test";
import { Attempt } from "../../../src/cluster/commit/attempt.ts";
import { portionKeys } from "../../../src/cluster/commit/bulk-steps.ts";
import { versionsPerKey } from "../../../src/cluster/commit/bulk-weight.ts";
import { wavesOf } from "../../../src/cluster/commit/steps.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { plain, respClient, serve } from "../../cli/import/served-database.ts";
import { longTest } from "../../scale.ts";

const FIELDS = { a: "number", b: "number" };
const SIXTEEN = Array.from({ length: 16 }, (_, i) => i);

test.each([
  ["scalars", { a: 1, b: 2 }, 2],
  ["arrays", { a: [1, 2, 3], b: [4, 5] }, 7],
  ["other fields", { c: [1, 2, 3] }, 1],
])("a document with %s makes the versions of its entries too", (_, document, expected) => {
  const operationAt = (place) => ({ kind: "write", key: utf8(`k${place}`), value: utf8(JSON.stringify(document)) });
  const bulk = { count: 2000, operationAt };
  expect(versionsPerKey({ indexes: [parseDefinition("by", { fields: FIELDS })] }, bulk)).toBe(expected);
  expect(versionsPerKey({ indexes: [] }, bulk)).toBe(1);
});

test("portions shrink with the weight of their keys, but not to any number", () => {
  expect([portionKeys(5000, 2), portionKeys(5000, 256), portionKeys(32_000, 256)]).toEqual([900, 128, 500]);
});

test("a wave has one part of each shard, and at most eight", () => {
  const shardsOf = (shards) => wavesOf(shards.map((shard) => ({ shard }))).map((wave) => wave.map((r) => r.shard));
  expect(shardsOf([0, 0, 0, 1, 1, 2])).toEqual([[0, 1, 2], [0, 1], [0]]);
  expect(shardsOf(SIXTEEN).map(({ length }) => length)).toEqual([8, 8]);
});

longTest("two such commands take their locks one after the other", async () => {
  await using server = await serve({ shards: 1 });
  await server.database.bucket("0").indexes.create("by", { fields: FIELDS });
  using lock = spyOn(Attempt.prototype, "lock");
  const json = JSON.stringify({ a: SIXTEEN, b: SIXTEEN });
  const mset = async (name) => {
    using client = await respClient(server.address);
    return plain(await client.command("MSET", ...Array.from({ length: 1100 }, (_, i) => [name + i, json]).flat()));
  };
  expect(await Promise.all([mset("a"), mset("b")])).toEqual(["OK", "OK"]);
  const attempts = lock.mock.contexts;
  expect(attempts.length).toBeGreaterThan(15);
  expect(attempts.filter((attempt, i) => attempt !== attempts[i - 1]).length).toBe(new Set(attempts).size);
});
