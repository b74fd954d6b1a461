/** Tables in the page cache, without syncs: one run with all keys, and three above it with a tenth of them each. */
import { createShardMemory } from "../../src/bridge/shard-memory.ts";
import { SharedState } from "../../src/engine/memtable/shared-state.ts";
import { EMPTY_BYTES } from "../../src/core/bytes/bytes.ts";
import { logIndex, shardId, term } from "../../src/core/ids.ts";
import { murmur3 } from "../../src/core/bytes/murmur3.ts";
import { Random } from "../../src/core/random.ts";
import { MAX_STAMP } from "../../src/core/stamp.ts";
import { RealClock } from "../../src/env/real-clock.ts";
import { NO_CONFIGURATION } from "../../src/record/logged-configuration.ts";
import { keyRange } from "../../src/shard/store/key-range.ts";
import { ShardIterator } from "../../src/shard/reads/shard-iterator.ts";
import { VersionStore } from "../../src/shard/store/version-store.ts";
import { BlockCache } from "../../src/engine/sstable/block-cache.ts";
import type { Job } from "../../src/engine/lsm/compaction/job.ts";
import { LookUpBatch } from "../../src/engine/lsm/look-up-batch.ts";
import { Tree } from "../../src/engine/lsm/tree.ts";
import { KEEP_ALL } from "../../test/engine/support/versions.ts";
import { benchDisk } from "../engine/envelope-settings.ts";
import { scratchDirectory } from "../support/processes.ts";
import { BenchMemtable, walk } from "./bridge.ts";
import { BUCKET, type Cases, type Context, keyOf, MIB, repeated, type Work } from "./case.ts";

const STEP_BYTES = 128 * 1024;
const BATCH = 32;
const OPTIONS = {
  blockBytes: 4096,
  bloomBitsPerKey: 10,
  compaction: "leveled",
  compressionLevel: 1,
  prefixFilterBytes: 0,
  blockChecks: "always",
  levelBytesBase: 256 * MIB,
  level0Tables: 4,
  tableBytesMax: 16 * MIB,
} as const;

class BenchTables {
  readonly tree: Tree;
  readonly memtable: BenchMemtable;
  readonly nextKey: () => number;
  readonly #keyCount: number;
  #sequence = 0;

  constructor({ resources, keyCount, compression, tableIo }: Context) {
    const { path } = resources.use(scratchDirectory());
    const identity = { clusterId: new Uint8Array(16), shard: shardId(0) };
    const options = { ...OPTIONS, compression, tableIo };
    this.tree = Tree.look(benchDisk(false), path, options, identity, new BlockCache(256 * MIB)).start();
    resources.defer(() => this.tree.close());
    const random = new Random(1);
    this.nextKey = () => random.below(keyCount);
    this.#keyCount = keyCount;
    this.memtable = new BenchMemtable(keyCount).refill(keyCount);
    this.flush();
    this.rebuildRuns();
  }

  rebuildRuns(): void {
    this.compact();
    for (let run = 0; run < 3; run++) {
      this.memtable.writer.reset();
      this.memtable.insert(this.#keyCount / 10, this.nextKey);
      this.flush();
    }
  }

  /** Returns the number of versions written. */
  flush(): number {
    const before = this.tree.stats().tableEntries;
    const sequence = ++this.#sequence;
    const stamp = { stampHigh: 1, stampLow: this.memtable.stamp };
    const position = { sequence, index: logIndex(sequence), term: term(1), ...stamp, configuration: NO_CONFIGURATION };
    finish(this.tree.beginFlush(this.memtable.reader.cursor(), position, KEEP_ALL));
    return this.tree.stats().tableEntries - before;
  }

  /** Returns the number of versions read. */
  compact(): number {
    const { tableEntries } = this.tree.stats();
    finish(this.tree.compactAll(KEEP_ALL));
    return tableEntries;
  }
}

function finish(job: Job): void {
  while (job.step(STEP_BYTES));
}

/** The newest version of each key, as a scan sees them. */
function iterate(context: Context, begin: "first" | "last", step: "next" | "previous"): Work {
  const { tree } = new BenchTables(context);
  const memory = createShardMemory(MIB, 3);
  const limits = { snapshotsMax: 1, snapshotAgeMs: 0 };
  const store = new VersionStore(tree, { memory, state: new SharedState(memory.state) }, null, new RealClock(), limits);
  const range = keyRange(BUCKET, EMPTY_BYTES, null, null);
  const run = (): number => {
    using iterator = new ShardIterator(store, range, { stamp: MAX_STAMP, nowMs: 0 }, () => undefined);
    let count = 0;
    for (iterator[begin](); iterator.valid; iterator[step]()) if (iterator.key.length > 0) count += 1;
    return count;
  };
  return { run };
}

export const TABLES: Cases = {
  "tables-find"(context) {
    const { tree, nextKey } = new BenchTables(context);
    return repeated(() => {
      const key = keyOf(nextKey());
      return tree.find(BUCKET, key, 0, key.length, murmur3(key, 0, key.length, BUCKET), MAX_STAMP) !== null;
    });
  },
  "tables-find-32"(context) {
    const { tree, nextKey } = new BenchTables(context);
    const batch = new LookUpBatch();
    const keys = [];
    const batches = repeated(() => {
      batch.clear();
      for (let i = 0; i < BATCH; i++) {
        const key = keyOf(nextKey());
        keys[i] = batch.add(BUCKET, key, 0, key.length, murmur3(key, 0, key.length, BUCKET));
      }
      tree.findMany(batch);
      return keys.every(({ lookUp }) => lookUp.found !== null);
    });
    return { run: () => batches.run() * BATCH };
  },
  "tables-walk"(context) {
    const { tree } = new BenchTables(context);
    const run = (): number => {
      using cursor = tree.cursor();
      return walk(cursor);
    };
    return { run };
  },
  "tables-forward": (context) => iterate(context, "first", "next"),
  "tables-backward": (context) => iterate(context, "last", "previous"),
  "tables-flush"(context) {
    const tables = new BenchTables(context);
    const reset = (): void => {
      tables.compact();
      tables.memtable.refill(context.keyCount);
    };
    return { reset, run: () => tables.flush() };
  },
  "tables-compact"(context) {
    const tables = new BenchTables(context);
    return { reset: () => tables.rebuildRuns(), run: () => tables.compact() };
  },
};
