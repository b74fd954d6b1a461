import { expect, test } from "bun:test";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { Random } from "../../../src/core/random.ts";
import { BlockCache } from "../../../src/engine/sstable/block-cache.ts";
import { LookUpBatch } from "../../../src/engine/lsm/look-up-batch.ts";
import { Tree } from "../../../src/engine/lsm/tree.ts";
import { MemoryDisk } from "../support/memory-disk.ts";
import { randomKey, randomVersions } from "../support/random-versions.ts";
import { findIn, flush, IDENTITY, KEEP_ALL, type PlainVersion, run, SMALL, sameVersion } from "../support/versions.ts";
import { newSeed } from "../../seed.ts";
import { scaled } from "../../scale.ts";

function foundBy({ found }): Omit<PlainVersion, "bucket" | "key"> | null {
  if (found === null) return null;
  const { stampHigh, stampLow, origin, kind, expiryMs, value } = found;
  return { stampHigh, stampLow, origin, kind, expiryMs, value };
}

function checkBatches(seed: number): void {
  const random = new Random(seed);
  const tableIo = random.chance(0.8) ? "mmap" : "direct";
  const cache = new BlockCache(random.below(20_000));
  const tree = Tree.look(new MemoryDisk(), "d", { ...SMALL, tableIo }, IDENTITY, cache).start();
  const seen: PlainVersion[] = [];
  const batch = new LookUpBatch();
  for (let index = 1; index <= 4; index++) {
    // Keys of earlier rounds come again, with stamps above and below.
    const versions = randomVersions(random, random.between(1, 120));
    const again = seen.slice(0, random.below(20)).map((version, i) => ({ ...version, stampHigh: index, stampLow: i }));
    const fresh = new Map(
      [...versions, ...again].map((version) => [`${version.stampHigh}.${version.stampLow}`, version]),
    );
    flush(tree, [...fresh.values()], index);
    seen.push(...fresh.values());
    if (random.chance(0.3)) run(tree.compactAll(KEEP_ALL));
    for (let round = 0; round < 10; round++) {
      const wanted = Array.from({ length: random.between(0, 40) }, () => {
        const known = seen[random.below(seen.length)];
        return known === undefined || random.chance(0.3) ? { bucket: 1, key: randomKey(random) } : known;
      });
      batch.clear();
      const added = wanted.map(({ bucket, key }) =>
        batch.add(bucket, key, 0, key.length, murmur3(key, 0, key.length, bucket)),
      );
      tree.findMany(batch);
      for (const [i, { bucket, key }] of wanted.entries()) {
        if (tableIo === "direct" && !added[i].isComplete) continue;
        const alone = findIn(tree, bucket, key);
        const together = foundBy(added[i].lookUp);
        const isSame =
          alone === null || together === null ? alone === together : sameVersion({ bucket, key, ...together }, alone);
        expect(isSame, `seed ${seed}`).toBe(true);
      }
    }
  }
  tree.close();
}

test("keys looked up together come to the same as each by itself", () => {
  const first = newSeed();
  for (let seed = first; seed < first + scaled(25); seed++) checkBatches(seed);
});
