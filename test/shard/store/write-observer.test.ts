/** An observer of a bucket sees every kind of write once, with the version that it replaces. */
import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { createShardMemory } from "../../../src/bridge/shard-memory.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { recover } from "../../../src/shard/recovery.ts";
import { BlockCache } from "../../../src/storage/table/block-cache.ts";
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

/** A store whose tables contain old=1, with an observer of BUCKET. */
function observed(needsPrevious = true) {
  const harness = new ShardHarness();
  harness.run(put("old", "1"));
  harness.maintain("flush");
  harness.stop();
  const env = { disk: new RealDisk(), clock: harness.clock, log: SILENT, blockCache: new BlockCache(64 * KIB) };
  const parts = recover(env, testOptions(join(harness.directory, "shard-0000")), createShardMemory(64 * KIB, 3));
  const seen = [];
  parts.store.observe(BUCKET, {
    needsPrevious,
    written(version, previous) {
      const value = version.copyValue();
      const before = previous instanceof EnvelopeError ? previous.code : previous && text(previous.value);
      seen.push([text(version.key()), before, value && text(value)]);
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
    ["old", "1", "2"],
    ["old", "2", "7"],
    ["old", "7", "7"],
    ["old", "7", null],
    ["long", null, long],
    ["long", long, long + long],
    ["old", null, "t"],
    ["new", null, "u"],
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

test("a put succeeds although its previous version is damaged", () => {
  using shard = observed();
  shard.tree.quarantine(shard.tree.liveTables[0], new EnvelopeError("CORRUPTION", "damaged"));
  shard.apply(put("old", "2"), put("old", "3"));
  expect(shard.seen).toEqual([
    ["old", "CORRUPTION", "2"],
    ["old", "2", "3"],
  ]);
});

test.each([true, false])("only an observer that needs the previous version causes a look-up: %p", (needsPrevious) => {
  using shard = observed(needsPrevious);
  const find = spyOn(shard.store, "find");
  shard.apply(put("k", "v", { bucket: BUCKET + 1 }), put("k", "v", { bucket: BUCKET + 32 }), put("k", "v"));
  expect(shard.seen).toHaveLength(1);
  expect(find).toHaveBeenCalledTimes(needsPrevious ? 1 : 0);
});
