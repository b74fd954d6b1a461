/**
 * The costs of a shard that must not follow its size. A shard of tiny files imitates a large one: the keys are
 * scattered, so each table points to many value files. It grows tenfold, and the same bounds hold before and after.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { scrubTable } from "../../src/engine/sstable/table-scrub.ts";
import type { DiskFile, OpenMode } from "../../src/env/disk.ts";
import { mappingsMemory, shareMappings } from "../../src/env/disk/mappings.ts";
import { RealDisk } from "../../src/env/disk/real-disk.ts";
import { CommandType } from "../../src/record/command-format.ts";
import { command, KIB, put, ShardHarness, type TestCommand, temporaryDirectory, testOptions } from "./shard-harness.ts";

const TABLE_BYTES = 64 * KIB;
const BLOCK_BYTES = 256;
const SHORT = "s".repeat(100);
const LONG = "l".repeat(1500);
const FIRST_KEY_COUNT = 5000;
const DELETED_COUNT = 160;
const MAPPINGS_BUDGET = 24;

/** Counts descriptors and bytes. It syncs no file, because the test never crashes. */
class CountingDisk extends RealDisk {
  openCount = 0;
  openCountMax = 0;
  /** Of tables, and of the value segments that collections write. */
  readBytes = 0;
  writtenBytes = 0;

  override open(path: string, mode: OpenMode): DiskFile {
    const file = super.open(path, mode === "readDirect" ? "read" : mode);
    const read = file.read.bind(file);
    const write = file.write.bind(file);
    const close = file.close.bind(file);
    const weight = Number(path.endsWith(".sst") || path.endsWith(".values.evp"));
    this.openCountMax = Math.max(this.openCountMax, ++this.openCount);
    file.sync = () => {};
    file.read = (into, position) => {
      this.readBytes += weight * into.length;
      return read(into, position);
    };
    file.write = (bytes, position) => {
      this.writtenBytes += weight * bytes.length;
      write(bytes, position);
    };
    file.close = () => {
      this.openCount -= 1;
      close();
    };
    return file;
  }
}

class GrowingShard extends ShardHarness {
  readonly #disk: CountingDisk;
  #keyCount = 0;

  constructor(directory: string) {
    const disk = new CountingDisk();
    const { tree, log } = testOptions("");
    const values = { thresholdBytes: KIB, collectBelow: 0.5, segmentBytes: 64 * KIB, hotKeyBytes: 0 };
    const sizes = { blockBytes: BLOCK_BYTES, tableBytesMax: TABLE_BYTES, levelBytesBase: 1024 * KIB, level0Tables: 4 };
    const options = {
      tree: { ...tree, ...sizes, values },
      log: { ...log, segmentBytes: 64 * KIB },
      stepBytes: 64 * KIB,
    };
    super({ directory, disk, memtableBytes: 1024 * KIB, options });
    this.#disk = disk;
  }

  /** The last files are filled mostly by a range of keys that can be deleted, and otherwise by scattered ones. */
  growTo(keyCount: number) {
    this.#write(keyCount - this.#keyCount, (i) => this.#scattered(i % 4 === 0 ? LONG : SHORT));
    this.#write(1.25 * DELETED_COUNT, (i) =>
      i % 5 === 4 ? this.#scattered(LONG) : put(deleted(i - Math.floor(i / 5)), LONG),
    );
    this.#write(400, (i) => this.#scattered(i % 4 === 0 ? LONG : SHORT));
    this.maintain("compact");
    this.#pass(1);
    const { tableCount, valueFileCount } = this.stats();
    const startBytes = this.#restart();
    const files = this.#readEverything();
    return { tableCount, valueFileCount, startBytes, ...files, ...this.#deleteRange(), visits: this.#trickle() };
  }

  /** The bytes of tables that a start reads, with its first two minutes. */
  #restart(): number {
    this.stop();
    this.#disk.readBytes = 0;
    this.reopen();
    this.#pass(120);
    return this.#disk.readBytes;
  }

  #readEverything() {
    this.#disk.openCountMax = 0;
    const { liveTables, valueFiles, identity } = this.shard.currentParts!.tree;
    for (const table of liveTables)
      Array.from(scrubTable(this.#disk, table, valueFiles, identity, ({ isInLog }) => !isInLog));
    for (let i = 0; i < this.#keyCount; i += 13) {
      this.replies = [];
      expect([SHORT, LONG]).toContain(this.get(scattered(i)));
    }
    const maps = readFileSync("/proc/self/maps", "latin1").split("\n");
    return {
      descriptors: this.#disk.openCountMax,
      mappings: maps.filter((line) => line.includes(this.directory)).length,
    };
  }

  #deleteRange() {
    const { valueBytesLive } = this.stats();
    this.#disk.writtenBytes = 0;
    this.#write(DELETED_COUNT, (i) => command(CommandType.delete, deleted(i)));
    this.maintain("flush");
    this.#pass(120);
    return { deleteBytes: this.#disk.writtenBytes, droppedBytes: valueBytesLive - this.stats().valueBytesLive };
  }

  /** How often the shard looks at a table in a minute with ten puts and one report a second. */
  #trickle(): number {
    let visitCount = 0;
    for (const table of this.shard.currentParts!.tree.liveTables) {
      for (const name of ["record", "footer", "damage"] as const) {
        const value = table[name];
        const get = (): unknown => {
          visitCount += 1;
          return value;
        };
        Object.defineProperty(table, name, { get });
      }
    }
    for (let second = 0; second < 60; second++) {
      for (let i = 0; i < 10; i++) this.#write(1, () => put("trickle", SHORT));
      this.stats();
      this.#pass(1);
    }
    return visitCount;
  }

  #scattered(value: string): TestCommand {
    return put(scattered(this.#keyCount++), value);
  }

  #write(count: number, commandOf: (i: number) => TestCommand): void {
    for (let first = 0; first < count; first += 20) {
      this.replies = [];
      this.run(...Array.from({ length: Math.min(20, count - first) }, (_, i) => commandOf(first + i)));
      this.release(this.lastIndex + 1);
      this.settle();
    }
  }

  #pass(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.clock.nowMs += 1000;
      this.stamps.pass(1000);
      this.release(this.lastIndex + 1);
      this.shard.turn();
      this.settle();
    }
  }
}

const scattered = (i: number): string => `k${Math.imul(i, 2654435761) >>> 0}`;
const deleted = (i: number): string => `deleted${i}`;

const costs: ReturnType<GrowingShard["growTo"]>[] = [];
const directory = temporaryDirectory();

beforeAll(() => {
  const usual = mappingsMemory();
  const small = new SharedArrayBuffer(usual.byteLength);
  new Int32Array(small).set([0, MAPPINGS_BUDGET]);
  shareMappings(small);
  try {
    using shard = new GrowingShard(directory);
    costs.push(shard.growTo(FIRST_KEY_COUNT), shard.growTo(10 * FIRST_KEY_COUNT));
  } finally {
    shareMappings(usual);
  }
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

test("the shard has grown about tenfold, and has more files than any bound permits", () => {
  expect(costs[1]!.tableCount).toBeGreaterThan(8 * costs[0]!.tableCount);
  expect(costs[1]!.valueFileCount).toBeGreaterThan(10 * MAPPINGS_BUDGET);
});

// A table whose sample is unlucky is read whole, and the small shard has too few tables to average that out.
test("a start reads at most a third of each table: its index, its filter and 32 blocks", () => {
  expect(costs[1]!.startBytes / costs[1]!.tableCount).toBeLessThan(TABLE_BYTES / 3);
});

describe.each([
  ["before it grows", 0],
  ["at ten times the size", 1],
])("%s", (_, size) => {
  test("a scrub and reads hold at most 16 descriptors", () => {
    expect(costs[size]!.descriptors).toBeLessThanOrEqual(16);
  });

  test("reads keep to the budget of mappings", () => {
    expect(costs[size]!.mappings).toBeWithin(1, MAPPINGS_BUDGET + 1);
  });

  test("a small delete writes at most twice the deleted bytes", () => {
    expect(costs[size]!.droppedBytes).toBeGreaterThan(DELETED_COUNT * LONG.length);
    expect(costs[size]!.deleteBytes).toBeLessThan(2 * DELETED_COUNT * LONG.length);
  });

  test("a trickle of puts and reports visits no table", () => {
    expect(costs[size]!.visits).toBe(0);
  });
});
