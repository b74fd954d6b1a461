/** An observer of a bucket sees every kind of write once, and learns whether the key is new. */
import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { createShardMemory } from "../../../src/bridge/shard-memory.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { recover } from "../../../src/shard/recovery.ts";
import { BlockCache } from "../../../src/engine/sstable/block-cache.ts";
import {
  BUCKET,
  command,
  encodeEntry,
  i64,
  KIB,
  put,
  ShardHarness,
  SILENT,
  START_MS,
  testOptions,
} from "../shard-harness.ts";
import { SHARD_MODULES } from "../../../src/node/shard-modules.ts";

/** A store whose tables contain old=1, with an observer of BUCKET. */
function observed(needsIsNew = true) {
  const harness = new ShardHarness();
  harness.run(put("old", "1"));
  harness.maintain("flush");
  harness.stop();
  const env = {
    disk: new RealDisk(),
    clock: harness.clock,
    log: SILENT,
    blockCache: new BlockCache(64 * KIB),
    modules: SHARD_MODULES,
  };
  const parts = recover(env, testOptions(join(harness.directory, "shard-0000")), createShardMemory(64 * KIB, 3));
  const seen = [];
  parts.store.observe(BUCKET, {
    needsIsNew,
    written(version, isNew) {
      const value = version.copyValue();
      seen.push([text(version.key()), isNew, value && text(value)]);
    },
  });
  return {
    ...parts,
    seen,
    apply(...commands) {
      parts.applier.begin(encodeEntry(++harness.lastIndex, 1, commands, harness.stamps), false);
      return parts.applier.run();
    },
    [Symbol.dispose]() {
      for (const part of [parts.tree, parts.log, parts.hardState]) part.close();
      harness[Symbol.dispose]();
    },
  };
}

test("puts, computed values, expiries, deletes and transactions are observed", () => {
  using shard = observed();
  const long = "x".repeat(KIB);
  const append = command(CommandType.append, "long", { value: utf8(long) });
  const operations = [put("old", "t"), put("new", "u")].map((one) => ({
    kind: "write",
    modifiers: 0,
    expiryMs: 0,
    ...one,
  }));
  shard.apply(
    put("old", "2"),
    command(CommandType.increment, "old", { value: i64(5n) }),
    command(CommandType.expire, "old", { expiryMs: START_MS + 1000 }),
    command(CommandType.delete, "old"),
    append,
    append,
    command(CommandType.transaction, "old", { value: encodeTransaction({ conditions: [], operations }) }),
  );
  expect(shard.seen).toEqual([
    ["old", false, "2"],
    ["old", false, "7"],
    ["old", false, "7"],
    ["old", false, null],
    ["long", true, long],
    ["long", false, long + long],
    ["old", true, "t"],
    ["new", true, "u"],
  ]);
});

test("a write that finds no room is observed only when it is repeated", () => {
  using shard = observed();
  const keys = [..."abcdefgh"];
  expect(shard.apply(...keys.map((key) => put(key, "v".repeat(10 * KIB))))).toBe(false);
  shard.store.rotate();
  expect(shard.applier.run()).toBe(true);
  expect(shard.seen.map(([key]) => key)).toEqual(keys);
});

test("a key that has expired is new again", () => {
  using shard = observed();
  shard.apply(put("old", "2", { expiryMs: 1 }), put("old", "3"));
  expect(shard.seen.map(([, isNew]) => isNew)).toEqual([false, true]);
});

test("a put succeeds although its previous version is damaged", () => {
  using shard = observed();
  shard.tree.quarantine(shard.tree.liveTables[0], new EnvelopeError("CORRUPTION", "damaged"));
  shard.apply(put("old", "2"), put("old", "3"));
  expect(shard.seen).toEqual([
    ["old", false, "2"],
    ["old", false, "3"],
  ]);
});

test.each([true, false])("only an observer that asks for new keys causes a look-up: %p", (needsIsNew) => {
  using shard = observed(needsIsNew);
  const find = spyOn(shard.store, "find");
  shard.apply(put("k", "v", { bucket: BUCKET + 1 }), put("k", "v", { bucket: BUCKET + 32 }), put("k", "v"));
  expect(shard.seen).toHaveLength(1);
  expect(find).toHaveBeenCalledTimes(needsIsNew ? 1 : 0);
});
