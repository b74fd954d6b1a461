/** A reader turns pages forward and back while a writer changes the rows, and each page equals a model. */
import { expect } from "bun:test";
import { is } from "../../../src/client.ts";
import type { Random } from "../../../src/core/random.ts";
import { comparison, sortedKeys } from "./order-model.ts";

const ROW_COUNT = 120;

function randomRow(random: Random) {
  const seldom = (usual, ...others) => (random.chance(0.75) ? usual : random.pick([undefined, null, [], ...others]));
  return {
    team: random.pick(["x", "x", "y"]),
    priority: seldom(random.below(3), "high", [0, 2]),
    due: seldom(`2027-01-${10 + random.below(15)}`, 7, ["2026", "2028"]),
  };
}

/** Each order ends with the last field of its index, so its ties are sorted by key. */
function randomQuery(random: Random) {
  const field = (name) => (random.chance(0.5) ? name : { field: name, reverse: true });
  return {
    ...random.pick([
      { where: { team: "x" }, orderBy: [field("priority"), field("due")] },
      { where: { team: is({ in: ["x", "y"] }) }, orderBy: [field("priority"), field("due")] },
      { where: { team: "x", priority: 1 }, orderBy: "due" },
      { where: {}, orderBy: [field("due"), field("priority")] },
      { where: {}, orderBy: "due" },
    ]),
    reverse: random.chance(0.5),
    includeMissing: random.pick([undefined, undefined, false]),
    limit: random.pick([1, 7, 40]),
  };
}

export async function walkPages(database, placement: string, random: Random, queryCount: number): Promise<void> {
  const name = `rows${random.below(1e9)}`;
  await database.buckets.create(name, { placement });
  const bucket = database.bucket(name);
  await bucket.indexes.create("byTeam", { fields: { team: "string", priority: "number", due: "string" } });
  await bucket.indexes.create("byDue", { fields: { due: "string" } });
  const rows = new Map(Array.from({ length: ROW_COUNT }, (_, n) => [`k${n}`, randomRow(random)]));
  await bucket.putMany(rows);
  for (let left = queryCount; left > 0; left--) {
    const query = randomQuery(random);
    const { compareRows } = comparison(query);
    // The row at which the cursor was taken, as it was then.
    let from = { cursor: { offset: random.below(30) }, row: null, sign: 1 };
    for (let turn = 0; turn < 8; turn++) {
      const { cursor, row, sign } = from;
      const all = sortedKeys(rows, query).keys;
      const beyond = all
        .filter((key) => row === null || sign * compareRows([key, rows.get(key)], row) > 0)
        .slice(cursor.offset);
      const wanted = sign > 0 ? beyond.slice(0, query.limit) : beyond.slice(-query.limit);
      const page = await bucket.find({ ...query, ...cursor });
      const message = JSON.stringify([query, cursor, turn]);
      expect(
        page.entries.map(({ key }) => key),
        message,
      ).toEqual(wanted);
      expect((sign > 0 ? page.cursor : page.previous) !== null, message).toBe(beyond.length > query.limit);
      const isForward = page.previous === null || (page.cursor !== null && random.chance(0.6));
      if (wanted.length === 0 || (isForward && page.cursor === null)) break;
      const key = wanted.at(isForward ? -1 : 0);
      from = {
        cursor: isForward ? { after: page.cursor } : { before: page.previous },
        row: [key, rows.get(key)],
        sign: isForward ? 1 : -1,
      };
      const changed = random.chance(0.3) ? key : `k${random.below(ROW_COUNT)}`;
      if (random.chance(0.3)) rows.delete(changed);
      else rows.set(changed, randomRow(random));
      await (rows.has(changed) ? bucket.put(changed, rows.get(changed)) : bucket.delete(changed));
    }
    expect(await bucket.find(query).count()).toBe(sortedKeys(rows, query).keys.length);
  }
}
