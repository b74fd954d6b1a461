/** Entries and the places of values do not pile up in the memory of a shard. */
import { expect, test } from "bun:test";
import { logIndex } from "../../src/core/ids.ts";
import type { Log } from "../../src/engine/wal/log.ts";
import { PendingEntries } from "../../src/shard/apply/pending-entries.ts";
import { ValuePlaces } from "../../src/shard/store/value-places.ts";
import { Replica } from "./repair/replicas.ts";
import { KIB, put } from "./shard-harness.ts";

test("pending entries beyond the limit are read back from the log", () => {
  const log = { read: () => [new Uint8Array(KIB).fill(2)] } as unknown as Log;
  const pending = new PendingEntries(log, logIndex(1), logIndex(0), 2 * KIB);
  const indexes = [1, 2, 3, 4].map(logIndex);
  for (const index of indexes) pending.append(index, [new Uint8Array(KIB).fill(1)], false);
  const sources = indexes.map((index) => {
    const [source] = pending.peek(index);
    pending.advance();
    return source;
  });
  expect(sources).toEqual([1, 1, 2, 2]);
});

test("the entries of one turn are written in several groups if they exceed the size of one", () => {
  using shard = new Replica({ groupBytesMax: 4 * KIB });
  for (let i = 0; i < 6; i++) shard.append([put(`k${i}`, "v".repeat(2 * KIB))]);
  shard.shard.turn();
  expect(shard.ofType("persisted").map(({ lastIndex }) => lastIndex)).toEqual([2, 4, 6]);
});

test("the places of a memtable's values are dropped when it is in tables", () => {
  const places = new ValuePlaces({} as Log, { thresholdBytes: 0 } as never);
  places.note({ valueStart: 0, valueEnd: 10, stampHigh: 1, stampLow: 1 } as never, 0, 50);
  places.freeze(7);
  expect(places.of(7, 100)).not.toBeNull();
  places.drop(7);
  expect(places.of(7, 100)).toBeNull();
});
