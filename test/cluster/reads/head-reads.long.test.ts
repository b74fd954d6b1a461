/** Repeated reads of collections in tables need no trip to the shard, and still see every write. */
import { expect, test } from "bun:test";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";

test("the row cache keeps the heads and pages of collections", async () => {
  using place = temporaryDirectory();
  {
    await using first = await serve({ path: place.path, shards: 1 });
    await first.ask("HSET", "small", "a", "old");
    await first.ask("HSET", "large", ...Array.from({ length: 2_000 }, (_, i) => [`f${i}`, "old"]).flat());
    await first.ask("FLUSH");
  }
  await using server = await serve({ path: place.path, shards: 1 });
  const read = async () => [
    await server.ask("HGET", "small", "a"),
    await server.ask("HGET", "large", "f1"),
    await server.ask("HGET", "large", "f2"),
  ];
  const tripCount = async () => /reads_from_shard:(\d+)/.exec(`${await server.ask("INFO", "everything")}`)[1];
  for (let i = 0; i < 6; i++) await read();
  const before = await tripCount();
  expect(Number(before)).toBeGreaterThan(0);
  expect(await read()).toEqual(["old", "old", "old"]);
  expect([await server.ask("TYPE", "small"), await server.ask("GET", "small")]).toEqual([
    "hash",
    expect.stringContaining("WRONGTYPE"),
  ]);
  expect(await tripCount()).toBe(before);

  await server.ask("HSET", "large", "f1", "new");
  await server.ask("SET", "small", "text");
  for (let round = 0; round < 8; round++) {
    expect(await read()).toEqual([expect.stringContaining("WRONGTYPE"), "new", "old"]);
    await server.ask("SET", "other", `${round}`);
    await server.ask("FLUSH");
  }
});
