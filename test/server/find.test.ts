/** The functions that all ports call for indexes and queries, on a node with four shards. */
import { expect, spyOn, test } from "bun:test";
import { NodeCoordinator } from "../../src/cluster/node-coordinator.ts";
import { ANYBODY } from "../../src/server/access/principal.ts";
import { checkIndex, createIndex, dropIndex, listIndexes } from "../../src/server/find/indexes.ts";
import { countFound, find } from "../../src/server/find/queries.ts";
import { serve } from "./http/served.ts";

test("an index is built on stored values, answers queries, and is dropped", async () => {
  using keysOf = spyOn(NodeCoordinator.prototype, "keysOf");
  await using database = (await serve()).database;
  await Promise.all(Array.from({ length: 300 }, (_, n) => database.bucket("0").put(`k${n}`, { odd: n % 2 === 1, n })));
  const record = (_, next) => next({ begin() {}, end() {} });
  const actor = { coordinator: keysOf.mock.contexts[0], principal: ANYBODY, pace: null, record, outcomeOf: String };
  const asker = { actor, bucket: "0", isAbandoned: () => false };
  const call = (work, ...given) => new Promise((done) => work(asker, ...given, done));

  await call(createIndex, "by", { fields: { odd: "boolean", n: "number" } });
  while ((await call(listIndexes))[0].state === "building") await Bun.sleep(5);
  expect(await call(checkIndex, "by", "verify")).toMatchObject({ entries: 300, missing: 0, stale: 0 });
  const query = { where: { odd: true, n: { gte: 100 } }, orderBy: "n", limit: 2 };
  const second = await call(find, { ...query, after: (await call(find, query)).cursor });
  expect(second.entries.map(({ key }) => Buffer.from(key).toString())).toEqual(["k105", "k107"]);
  expect(await call(countFound, query)).toEqual({ count: 100, index: "by" });
  await call(dropIndex, "by");
  expect((await call(find, query)).code).toBe("NO_INDEX");
});
