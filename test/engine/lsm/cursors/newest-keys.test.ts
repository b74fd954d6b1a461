/** A walk over a memtable and runs gives the newest version of each key in a range, in both directions. */
import { expect, test } from "bun:test";
import { compareBytes } from "../../../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../../../src/core/bytes/murmur3.ts";
import { corruption } from "../../../../src/core/errors.ts";
import { isInRange } from "../../../../src/core/key-bounds.ts";
import { Random } from "../../../../src/core/random.ts";
import { MAX_STAMP } from "../../../../src/core/stamp.ts";
import { Tree } from "../../../../src/engine/lsm/tree.ts";
import { MemtableWriter } from "../../../../src/engine/memtable/memtable.ts";
import { MemtableReader } from "../../../../src/engine/memtable/memtable-reader.ts";
import { NewVersion } from "../../../../src/engine/memtable/new-version.ts";
import { VersionKind } from "../../../../src/record/version.ts";
import { MemoryDisk } from "../../support/memory-disk.ts";
import { newestOfEach, randomKey, randomVersions, versionsOfLongKeys } from "../../support/random-versions.ts";
import { flush, IDENTITY, inOrder, KEEP_ALL, put, SMALL } from "../../support/versions.ts";
import { scaled } from "../../../scale.ts";
import { newSeed } from "../../../seed.ts";

const KEEP_HISTORY = { ...KEEP_ALL, retention: { readPoints: [], from: { high: 0, low: 0 } } };

function memtableOf(versions) {
  const arena = new SharedArrayBuffer(1024 * 1024);
  const writer = new MemtableWriter(arena);
  writer.keepThrough(MAX_STAMP);
  for (const { bucket, key, stampHigh, stampLow, origin, kind, value, expiryMs } of inOrder(versions).reverse()) {
    const version = new NewVersion().setKey(bucket, key, 0, key.length, murmur3(key, 0, key.length, bucket));
    version.setStamp(stampHigh, stampLow, origin);
    writer.insert(
      kind === VersionKind.tombstone ? version.setTombstone() : version.setValue(value, 0, value.length, expiryMs),
    );
  }
  writer.link();
  return new MemtableReader(arena).cursor();
}

function shown({ key, kind, stampHigh, stampLow, expiryMs, value }): string {
  return `${key.toHex()} ${kind} ${stampHigh}.${stampLow} ${kind === VersionKind.value ? expiryMs : 0} ${value.toHex()}`;
}

function* visit(row) {
  for (; row.valid; row.next())
    yield shown({
      ...row,
      key: row.keyMemory.slice(row.keyStart, row.keyEnd),
      value: row.bytes.slice(row.start, row.end),
    });
}

function checkWalks(seed: number): number {
  const random = new Random(seed);
  const options = { ...SMALL, blockBytes: random.pick([256, 4096]), tableBytesMax: random.pick([1024, 1 << 20]) };
  const packing = random.pick([{}, { compression: "zstd" }, { tableIo: "direct" }]);
  const tree = Tree.look(new MemoryDisk(), "d", { ...options, ...packing }, IDENTITY).start();
  const rounds = [1, 2, 3, 4].map((round) =>
    randomVersions(random, random.between(1, 600)).map((version) => ({
      ...version,
      bucket: 1 + (version.bucket % 3),
      stampHigh: 3 * round + version.stampHigh,
    })),
  );
  for (const [at, versions] of rounds.slice(0, 3).entries()) flush(tree, versions, at + 1, KEEP_HISTORY);
  const newest = newestOfEach(inOrder(rounds.flat()));
  const memtable = memtableOf(rounds[3]);
  let keyCount = 0;
  for (let walk = 0; walk < 20; walk++) {
    const bound = () => (random.chance(0.5) ? random.pick(newest).key : randomKey(random));
    const [low, high] = [random.chance(0.3) ? new Uint8Array(0) : bound(), bound()].sort(compareBytes);
    const range = { low, high: random.chance(0.3) ? null : high };
    const bucket = random.between(1, 3);
    const expected = newest.filter((one) => one.bucket === bucket && isInRange(one.key, range)).map(shown);
    using cursor = tree.cursor([memtable]);
    expect([...visit(cursor.newestIn(bucket, range, false))], `seed ${seed}`).toEqual(expected);
    expect([...visit(cursor.newestIn(bucket, range, true))], `seed ${seed}`).toEqual(expected.toReversed());
    keyCount += expected.length;
  }
  tree.close();
  return keyCount;
}

test("a walk gives the newest version of each key in its range", () => {
  const first = newSeed();
  for (let seed = first; seed < first + scaled(60); seed++) expect(checkWalks(seed)).toBeGreaterThan(0);
});

test("new cursors walk in both directions from each key of a table, also among keys of over 256 bytes", () => {
  const seed = newSeed();
  const tree = Tree.look(new MemoryDisk(), "d", { ...SMALL, blockBytes: 4096 }, IDENTITY).start();
  const versions = versionsOfLongKeys(new Random(seed), 60);
  flush(tree, versions, 1, KEEP_HISTORY);
  const newest = newestOfEach(versions);
  const walked = (range, isReverse: boolean): string[] => {
    using cursor = tree.cursor([]);
    return [...visit(cursor.newestIn(1, range, isReverse))];
  };
  const expected = newest.map(shown);
  for (const [at, { key }] of newest.entries()) {
    expect(walked({ low: new Uint8Array(0), high: key }, true), `seed ${seed}`).toEqual(
      expected.slice(0, at).reverse(),
    );
    expect(walked({ low: key, high: null }, false), `seed ${seed}`).toEqual(expected.slice(at));
  }
  tree.close();
});

test.each([
  [false, "a"],
  [true, "z"],
])("a damaged table hides every version of its keys, also its last (backwards: %p)", (isReverse, readable) => {
  const tree = Tree.look(new MemoryDisk(), "d", SMALL, IDENTITY).start();
  flush(tree, [put("h", 1, "older"), put("m", 2, "older")], 1);
  flush(tree, [put("h", 3, "lost"), put("m", 4, "lost")], 2);
  const [[damaged]] = tree.layout.runs;
  tree.quarantine(damaged, corruption(damaged.path, 0, "planned"));
  using cursor = tree.cursor([memtableOf([put("a", 5, "a"), put("z", 6, "z")])]);
  const row = cursor.newestIn(1, { low: new Uint8Array(0), high: null }, isReverse);
  expect(String.fromCharCode(...row.key)).toBe(readable);
  expect(() => row.next()).toThrow("planned");
});
