/** A commit after a scan locks the shards of the scanned buckets, and no others. */
import { expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { countProposals } from "../proposal-count.ts";

test.each([
  ["single", 1],
  ["spread", 4],
])("a %s bucket is locked in %d of four shards, and a new key in the range is a conflict", async (placement, count) => {
  await using db = await open({ path: ":memory:", shards: 4, ...LONG_OPEN_TIMEOUTS });
  await db.buckets.create("b", { placement });
  const countKeys = (intrudes: boolean) =>
    db.transaction(async (tx) => {
      const entries = await Array.fromAsync(tx.bucket("b").scan({ prefix: "k" }));
      if (intrudes && entries.length === 0) await tx.outside(() => db.bucket("b").put("k1", 1));
      await tx.bucket("b").put("count", entries.length);
      return entries.length;
    });
  // The first commit in a shard may be repeated to learn its epoch.
  await countKeys(false);
  using locks = countProposals();
  await countKeys(false);
  expect(locks.count).toBe(count);
  expect(await countKeys(true)).toBe(1);
});
