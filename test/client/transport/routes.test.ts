/** A client finds the shard of a key on the ring that the cluster was born with. */
import { expect, test } from "bun:test";
import { Routes } from "../../../src/client/transport/routes.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { TokenTable } from "../../../src/core/token-table.ts";

const PLACE = { seed: 1, shard: null, width: 8 };
const KEYS = Array.from({ length: 200 }, (_, i) => utf8(`key${i}`));

async function shardsOn(shardCount: number, pointsPerShard: number): Promise<(number | null)[]> {
  const routes = new Routes(() => Promise.resolve(PLACE));
  routes.learn({ version: 1, shardCount, pointsPerShard, members: [], leaders: [], ring: { epoch: 0, buckets: [] } });
  routes.shardOf("b", utf8("asks for the seed"));
  await Promise.resolve();
  return KEYS.map((key) => routes.shardOf("b", key));
}

test("keys lie where the cluster's number of points puts them", async () => {
  for (const points of [64, 100]) {
    const table = new TokenTable(points);
    expect(await shardsOn(8, points)).toEqual(KEYS.map((key) => table.shardOf(PLACE, key, 0, key.length)));
  }
  expect(await shardsOn(8, 64)).not.toEqual(await shardsOn(8, 100));
});

test("a ring of no points, or of too many to be drawn, leaves the shard open", async () => {
  for (const points of [0, 4_000_000_000]) expect(new Set(await shardsOn(8, points))).toEqual(new Set([null]));
});

test("a client asks for a place again after a move, and routes by its width and slots", async () => {
  let place = { seed: 1, shard: null, width: 1, hasSlots: false };
  const routes = new Routes(() => Promise.resolve(place));
  const shardAfter = async (news: object): Promise<number | null> => {
    routes.learn({
      version: 1,
      shardCount: 8,
      pointsPerShard: 64,
      members: [],
      leaders: [],
      ring: { epoch: 0, buckets: [] },
      ...news,
    });
    routes.shardOf("0", utf8("foo"));
    await Promise.resolve();
    return routes.shardOf("0", utf8("foo"));
  };
  expect(await shardAfter({})).toBe(0);
  place = { ...place, width: 4, hasSlots: true };
  expect(await shardAfter({})).toBe(0);
  // The slot is 12182.
  expect(await shardAfter({ moveCount: 1 })).toBe(2);
  place = { ...place, width: 9 };
  expect(await shardAfter({ moveCount: 2 })).toBeNull();
});
