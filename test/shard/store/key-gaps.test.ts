/** Scans that pass known gaps see what a model sees, and the polls of a queue skip few keys. */
import { expect, spyOn, test } from "bun:test";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { ZERO_STAMP } from "../../../src/core/stamp.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { isVisible } from "../../../src/record/version.ts";
import { VersionWalk } from "../../../src/shard/past/version-walk.ts";
import { ShardIterator } from "../../../src/shard/reads/shard-iterator.ts";
import { GapWalk, KeyGaps } from "../../../src/shard/store/key-gaps.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { BUCKET, command, KIB, put, ShardHarness } from "../shard-harness.ts";

const KEY_COUNT = 300;
const keyOf = (i: number): string => String(i).padStart(6, "0");
const rangeOf = (low: string, high: string) => ({
  bucket: BUCKET,
  prefix: EMPTY_BYTES,
  low: utf8(low),
  high: utf8(high),
});

function iterated(store, range, at, isReverse: boolean, atPause: () => void): string[] {
  using iterator = new ShardIterator(store, range, at, () => undefined, 16);
  const keys: string[] = [];
  isReverse ? iterator.last() : iterator.first();
  while (iterator.hasKey) {
    if (iterator.isPaused) {
      atPause();
      iterator.resume();
    } else {
      keys.push(text(iterator.key));
      isReverse ? iterator.previous() : iterator.next();
    }
  }
  return keys;
}

function walked(store, range, at, isReverse: boolean): string[] {
  using walk = new VersionWalk(store, range, isReverse, at);
  const keys: string[] = [];
  while (walk.nextKey())
    if (walk.descendTo(at.stamp, true) && isVisible(walk.cursor.kind, walk.cursor.expiryMs, at.nowMs))
      keys.push(text(walk.key));
  return keys;
}

test.each(Array.from({ length: scaled(4) }, (_, i) => FIRST_SEED + i))(
  "scans at any snapshot agree with a model, seed %d",
  (seed) => {
    const random = new Random(seed);
    using shard = new ShardHarness({ disk: new MemoryDisk(), directory: "/" });
    const { store } = shard.shard.currentParts!;
    const ends = new Map<string, number>();
    const change = (): void => {
      const first = random.below(KEY_COUNT);
      const keys = Array.from({ length: random.pick([1, 1, 3, 40]) }, (_, i) => keyOf(first + i));
      const expiryMs = random.chance(0.5) ? 0 : shard.clock.nowMs + random.between(1, 500);
      const staysPut = random.chance(0.3);
      shard.run(...keys.map((key) => put(key, "v", { expiryMs })));
      if (!staysPut) shard.run(...keys.map((key) => command(CommandType.delete, key)));
      for (const key of keys) ends.set(key, staysPut ? expiryMs || Number.POSITIVE_INFINITY : 0);
      shard.replies = [];
      shard.settle();
    };
    const snapshots = [];
    let gapCount = 0;
    for (let step = 0; step < 300; step++) {
      if (random.chance(0.6)) change();
      shard.stamps.pass(random.below(100));
      shard.clock.nowMs = shard.stamps.ms;
      if (snapshots.length > 5) snapshots.splice(random.below(6), 1)[0].at.release();
      snapshots.push({ at: store.holdReadPoint(), ends: new Map(ends) });
      for (const { at, ends } of [snapshots.at(-1), random.pick(snapshots)]) {
        const [low, high] = [keyOf(random.below(KEY_COUNT / 2)), keyOf(KEY_COUNT - random.below(KEY_COUNT / 2))];
        const isReverse = random.chance(0.5);
        const keys = random.pick([iterated, walked])(
          store,
          rangeOf(low, high),
          at,
          isReverse,
          () => random.chance(0.1) && change(),
        );
        const visible = [...ends.keys()].filter((key) => key >= low && key < high && ends.get(key) > at.nowMs).sort();
        expect(isReverse ? keys.reverse() : keys).toEqual(visible);
      }
      gapCount = Math.max(gapCount, store.gaps.count);
    }
    expect(gapCount).toBeGreaterThan(3);
  },
);

test.each([false, true])(
  "the poll of a queue stays short for a reader that is a few jobs behind; reverse: %p",
  (isReverse) => {
    using shard = new ShardHarness({ disk: new MemoryDisk(), directory: "/", memtableBytes: 1024 * KIB });
    const { store } = shard.shard.currentParts!;
    const points = [];
    let costMax = 0;
    for (let job = 0; job < 1000; job++) {
      const key = keyOf(isReverse ? 1000 - job : job);
      shard.run(put(key, "job"), command(CommandType.delete, key));
      shard.replies = [];
      points.push(store.holdReadPoint());
      for (const at of [points.at(-1), points[0]]) {
        using walk = new VersionWalk(store, rangeOf("", "z"), isReverse, at);
        let cost = 0;
        while (walk.nextKey()) cost += 1;
        costMax = Math.max(costMax, cost);
      }
      if (points.length > 10) points.shift().release();
    }
    expect(costMax).toBeLessThan(30);
    expect(store.gaps.count).toBeLessThan(30);
  },
);

test("a move that has failed among dead keys leaves no gap over visible ones", () => {
  const gaps = new KeyGaps();
  const at = { stamp: ZERO_STAMP, nowMs: 0 };
  const walk = new GapWalk({ gaps, lastStamp: ZERO_STAMP }, BUCKET, at);
  walk.begin(null, true);
  for (let i = 10; i < 20; i++) walk.pass(utf8(keyOf(i)), true);
  // The cursor has thrown. The next move begins at the start, and finds a visible key at once.
  walk.begin(EMPTY_BYTES, true);
  walk.end();
  expect(gaps.endOf(BUCKET, utf8(keyOf(0)), at, true)).toBeNull();
});

test("a write outside the gaps of its bucket makes no view of its key", () => {
  const gaps = new KeyGaps();
  const at = { stamp: ZERO_STAMP, nowMs: 0 };
  gaps.add(BUCKET, { ...at, low: utf8("c"), high: utf8("e"), worth: 8 });
  const keys = utf8("zbzezd");
  using views = spyOn(keys, "subarray");
  for (const start of [1, 3]) gaps.split(BUCKET, keys, start, start + 1);
  expect([views.mock.calls.length, text(gaps.endOf(BUCKET, utf8("c"), at, true))]).toEqual([0, "e"]);
  gaps.split(BUCKET, keys, 5, 6);
  expect(text(gaps.endOf(BUCKET, utf8("c"), at, true))).toBe("d");
});
